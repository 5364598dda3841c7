package partition

import (
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/config"
)

// valued makes a batch of producer 7 with one record.
func valued(sequence int32, value string, options ...func(*recordbatch.Options)) recordbatch.Batch {
	o := recordbatch.Options{Producer: &recordbatch.Producer{ID: 7, BaseSequence: sequence}}
	for _, option := range options {
		option(&o)
	}
	b := recordbatch.NewBuilder(o)
	b.Add(0, []byte("k"), []byte(value))
	return b.Build()
}

func requireStoredAt(t *testing.T, p *Partition, offset cluster.Offset, b recordbatch.Batch) {
	t.Helper()
	requireAnswer(t, p, b, offset, false)
}

func requireDuplicateOf(t *testing.T, p *Partition, offset cluster.Offset, b recordbatch.Batch) {
	t.Helper()
	requireAnswer(t, p, b, offset, true)
}

func requireAnswer(t *testing.T, p *Partition, b recordbatch.Batch, offset cluster.Offset, duplicate bool) {
	t.Helper()
	result, _, err := p.Append(AppendRequest{Records: b, CurrentLeaderEpoch: cluster.NoLeaderEpoch, RequiredAcks: 1})
	require.NoError(t, err)
	require.Equal(t, offset, result.BaseOffset)
	require.Equal(t, duplicate, result.Duplicate)
}

// onReads calls hook before each read of the fixture's disk.
func (f *fixture) onReads(hook func() error) {
	f.fs.SetInjector(func(op disktest.Op) error {
		if op.Kind != disktest.OpReadAt {
			return nil
		}
		return hook()
	})
}

// P27.
func TestOnlyTheSameRecordsAreADuplicate(t *testing.T) {
	gzipped := func(o *recordbatch.Options) { o.Codec = recordbatch.Gzip }
	for name, change := range map[string]func(*config.Topic){
		"as produced":  func(*config.Topic) {},
		"stamped":      func(s *config.Topic) { s.TimestampType = config.LogAppendTime },
		"recompressed": func(s *config.Topic) { s.CompressionType = "snappy" },
	} {
		t.Run(name, func(t *testing.T) {
			settings := testSettings()
			change(&settings)
			f := leadAlone(t, settings)
			requireStoredAt(t, f.p, 0, valued(0, "a"))
			requireStoredAt(t, f.p, 1, valued(0, "b"))
			f.pass(time.Second)
			requireDuplicateOf(t, f.p, 0, valued(0, "a", gzipped))
			requireDuplicateOf(t, f.p, 1, valued(0, "b"))
			requireStoredAt(t, f.p, 2, valued(1, "c"))
			require.ErrorIs(t, errOf(f.try(valued(0, "d"), 1)), ErrOutOfOrderSequence)
			requireDuplicateOf(t, f.p, 0, valued(0, "a"))
		})
	}
}

func TestOtherRecordsCanOpenATransactionButNotJoinOne(t *testing.T) {
	f := leadAlone(t, testSettings())
	requireStoredAt(t, f.p, 0, valued(0, "aborted", inTxn))
	require.ErrorIs(t, errOf(f.try(valued(0, "next", inTxn), 1)), ErrSequenceReused)
	mustMark(t, f.p, Marker{ProducerID: 7})

	f.p.SetConfig(verifying())
	require.ErrorIs(t, errOf(f.try(valued(0, "next", inTxn), 1)), ErrUnverified, "P12")
	f.p.SetConfig(testSettings())
	requireStoredAt(t, f.p, 2, valued(0, "next", inTxn))
	requireDuplicateOf(t, f.p, 2, valued(0, "next", inTxn))
	require.ErrorIs(t, errOf(f.try(valued(0, "aborted", inTxn), 1)), ErrSequenceReused)
}

func TestWhereTheLogCannotTellTheSequenceDecides(t *testing.T) {
	for name, lose := range map[string]func(f *fixture){
		"damaged header":  func(f *fixture) { f.spoil(20, 0) },
		"damaged records": func(f *fixture) { f.spoil(20, 70) },
		"deleted":         func(f *fixture) { require.NoError(f.t, errOf(f.p.DeleteRecords(f.t.Context(), 30))) },
		"only in the tier": func(f *fixture) {
			for _, s := range f.p.log.Segments()[:3] {
				f.remote.publish(f.t, f.p, s)
			}
			require.NoError(f.t, errOfPair(f.p.TrimLocal(f.t.Context(), 30)))
			require.EqualValues(f.t, 30, f.p.LocalLogStartOffset())
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := tieredLog(t, 1, 1, 1)
			lose(f)
			b := recordbatch.NewBuilder(recordbatch.Options{Producer: &recordbatch.Producer{ID: 7, BaseSequence: 20}})
			for range 10 {
				b.Add(0, nil, []byte("other"))
			}
			requireDuplicateOf(t, f.p, 20, b.Build())
			require.Zero(t, f.remote.chunks, "reads of the tier")
		})
	}
}

func TestABatchThatRepeatsNothingReadsNothing(t *testing.T) {
	f := leadAlone(t, testSettings())
	var reads atomic.Int64
	f.onReads(func() error {
		reads.Add(1)
		return nil
	})
	for sequence := range int32(10) {
		requireStoredAt(t, f.p, cluster.Offset(sequence), valued(sequence, "v"))
	}
	require.Zero(t, reads.Load())
	requireDuplicateOf(t, f.p, 9, valued(9, "v"))
	require.Positive(t, reads.Load())
}

func TestAFailedReadIsNoSuccess(t *testing.T) {
	f := leadAlone(t, testSettings())
	requireStoredAt(t, f.p, 0, valued(0, "a"))
	f.onReads(func() error { return syscall.ENOMEM })
	require.ErrorIs(t, errOf(f.try(valued(0, "b"), 1)), ErrStorage)
	f.onReads(func() error { return nil })
	requireStoredAt(t, f.p, 1, valued(0, "b"))
}

func TestAHungReadHoldsUpNoOtherWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leadAlone(t, testSettings())
		requireStoredAt(t, f.p, 0, valued(0, "a"))
		var reads atomic.Int64
		resume := make(chan struct{})
		f.onReads(func() error {
			reads.Add(1)
			<-resume
			return nil
		})
		for range comparisonReadsMax + 2 {
			began, retried := time.Now(), make(chan error)
			go func() { retried <- errOf(f.try(valued(0, "a"), 1)) }()
			synctest.Wait()
			f.append(f.batch(1))
			require.Zero(t, time.Since(began))
			require.ErrorIs(t, <-retried, ErrSendAgain)
			require.Equal(t, comparisonTimeout, time.Since(began))
		}
		require.EqualValues(t, comparisonReadsMax, reads.Load())
		close(resume)
		requireDuplicateOf(t, f.p, 0, valued(0, "a"))
	})
}

func TestARetryThatIsStoredDuringAComparisonIsNotDoubled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leadAlone(t, testSettings())
		requireStoredAt(t, f.p, 0, valued(0, "a"))
		var held atomic.Bool
		resume, slow := make(chan struct{}), make(chan AppendResult)
		f.onReads(func() error {
			if !held.Swap(true) {
				<-resume
			}
			return nil
		})
		go func() {
			result, _ := f.try(valued(0, "b"), 1)
			slow <- result
		}()
		synctest.Wait()
		requireStoredAt(t, f.p, 1, valued(0, "b"))
		close(resume)
		require.True(t, (<-slow).Duplicate)
		require.EqualValues(t, 2, f.p.LogEndOffset())
	})
}

func TestATruncationVoidsAComparison(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, _ *member) {
		requireStoredAt(t, a.Partition, 0, valued(0, "truncated"))
		retry := &AppendRequest{Records: valued(0, "truncated"), CurrentLeaderEpoch: cluster.NoLeaderEpoch}
		require.Error(t, errOfPair(a.tryAppend(retry, &c.settings, 0)))
		require.NoError(t, a.checks.compare(retry, 0))

		c.elect(b.id, b.id)
		c.tellAll()
		requireStoredAt(t, b.Partition, 0, valued(0, "other"))
		c.settle()
		c.elect(a.id, a.id)
		c.tellAll()
		result, _, err := a.appendComparing(retry, &c.settings, 0)
		require.NoError(t, err)
		require.False(t, result.Duplicate)
	})
}

// Each case ends with a leader that has rebuilt its state from a log with a sequence number twice.
func TestReplicasAgreeOnASequenceThatIsStoredTwice(t *testing.T) {
	for name, next := range map[string]func(c *trio, a, b *member) *member{
		"a follower": func(_ *trio, _, b *member) *member { return b },
		"a scan after a kill": func(c *trio, a, _ *member) *member {
			c.open(a, a.crash.Kill(), a.saved)
			return a
		},
		"a snapshot": func(c *trio, a, _ *member) *member {
			require.NoError(c.t, a.SealAndSync(c.t.Context()))
			c.open(a, a.crash.Kill(), a.checkpoint())
			return a
		},
		"a truncation": func(c *trio, a, b *member) *member {
			requireStoredAt(c.t, a.Partition, 2, valued(0, "c"))
			c.elect(b.id, b.id)
			c.settle()
			return a
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, _ *member) {
				requireStoredAt(t, a.Partition, 0, valued(0, "a"))
				requireStoredAt(t, a.Partition, 1, valued(0, "b"))
				c.settle()
				leader := next(c, a, b)
				c.elect(leader.id, leader.id)
				c.tellAll()
				requireDuplicateOf(t, leader.Partition, 0, valued(0, "a"))
				requireDuplicateOf(t, leader.Partition, 1, valued(0, "b"))
				requireStoredAt(t, leader.Partition, 2, valued(0, "c"))
				requireStoredAt(t, leader.Partition, 3, valued(1, "d"))
			})
		})
	}
}

// Compaction keeps a producer's last batch by its offset, if need be without its records.
func TestACompactedLogWithASequenceTwice(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, _, b, _ *member) {
		kept, emptied := valued(0, "a"), recordbatch.Batch(valued(0, "b").AppendWithoutRecords(nil))
		emptied.SetBaseOffset(1)
		c.compactedLeader(b, 0, kept, emptied)
		last, err := b.LastWriteByProducer()
		require.NoError(t, err)
		require.EqualValues(t, 1, last[7].LastOffset)
		requireDuplicateOf(t, b.Partition, 0, valued(0, "a"))
		requireDuplicateOf(t, b.Partition, 1, valued(0, "b"))
		requireStoredAt(t, b.Partition, 2, valued(1, "c"))
	})
}

func TestAMirrorCopiesASequenceTwice(t *testing.T) {
	f := newFixture(t, testSettings())
	second := valued(0, "b")
	second.SetBaseOffset(1)
	mustCopy(t, f.leadMirror(1), valued(0, "a"), second)
	require.Len(t, f.batchesFrom(0), 2)
	producers, err := f.p.Producers()
	require.NoError(t, err)
	require.Len(t, producers, 1)
	require.EqualValues(t, 1, producers[0].LastOffset)
	require.Zero(t, producers[0].LastSequence)
}

// A recovered cluster's leaders start in the same way.
func TestALeaderTakesASequenceTwiceFromTheTier(t *testing.T) {
	lost := tieredLog(t)
	lost.lead(1)
	requireStoredAt(t, lost.p, 0, valued(0, "a"))
	requireStoredAt(t, lost.p, 1, valued(0, "b"))
	require.NoError(t, lost.p.SealAndSync(t.Context()))
	f := tieredLog(t)
	f.remote.publish(t, lost.p, lost.p.log.Segments()[0])
	require.NoError(t, f.ledBy(self, 9))
	require.Equal(t, lost.p.log.Producers().Snapshot(), f.p.log.Producers().Snapshot())
	require.True(t, f.append(valued(0, "b")).Duplicate)
	requireStoredAt(t, f.p, 2, valued(1, "c"))
}
