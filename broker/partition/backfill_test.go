package partition

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

func (f *fixture) switchTierOff() {
	f.config.Settings.Tiered, f.config.Settings.SegmentBytes = false, 300
	f.p.SetConfig(f.config.Settings)
}

// shortReplica follows broker 2 from the end of a tier with 30 records, which is off now.
func shortReplica(t *testing.T) *fixture {
	f := tieredLog(t)
	require.NoError(t, f.ledBy(2, 5))
	f.publishOthers(t, 1, 3, 3)
	require.NoError(t, f.p.RestartFromTier(t.Context(), 5))
	require.False(t, f.p.NeedsBackfill())
	f.switchTierOff()
	require.True(t, f.p.NeedsBackfill())
	return f
}

// requireWhole checks that the replica leads without the store and has the tier's batches.
func (f *fixture) requireWhole(start cluster.Offset) {
	f.t.Helper()
	f.remote.down = errors.New("store down")
	defer func() { f.remote.down = nil }()
	require.False(f.t, f.p.NeedsBackfill())
	require.NoError(f.t, f.ledBy(self, 9))
	require.Equal(f.t, start, f.p.LogStartOffset())
	for _, want := range f.remote.batches {
		if want.NextOffset() > start {
			got, err := f.read(consumer(max(start, want.BaseOffset())))
			require.NoError(f.t, err)
			require.Equal(f.t, want, batchesOf(f.t, bytesOf(f.t, &got))[0])
		}
	}
}

func TestBackfillCopiesFromTheLogStart(t *testing.T) {
	for _, start := range []cluster.Offset{0, 10, 15} {
		f := shortReplica(t)
		f.remote.start, f.remote.down = start, errors.New("store down")
		require.ErrorIs(t, f.p.Backfill(t.Context()), ErrRemote)
		f.remote.down = nil
		require.NoError(t, f.p.Backfill(t.Context()))
		f.requireWhole(start)
		require.False(t, f.p.log.Compacted())
		require.EqualValues(t, 20, f.append(f.batch(10, idempotent(7, 0, 20))).BaseOffset, "a retried batch is recognised")

		removed, _, err := f.p.TrimLocal(t.Context(), 30)
		require.NoError(t, err)
		require.Zero(t, removed, "a tier that is off takes no segment's place")
	}
}

func TestPowerLossDuringABackfill(t *testing.T) {
	f := shortReplica(t)
	var disks []*disktest.Crash
	rng := rand.New(rand.NewPCG(1, 2))
	f.fs.SetInjector(func(op disktest.Op) error {
		if op.Kind.Mutates() {
			disks = append(disks, f.crash.Kill(), f.crash.Clone(rng))
		}
		return nil
	})
	require.NoError(t, f.p.Backfill(t.Context()))
	for _, after := range append(disks, f.crash.Clone(rng)) {
		require.NoError(t, f.p.Close(false))
		f.fs = disktest.NewFault(after, nil)
		f.open(locallog.Config{})
		require.Contains(t, []cluster.Offset{0, 30}, f.p.log.LocalStartOffset())
		require.NoError(t, f.p.Backfill(t.Context()))
		f.requireWhole(0)
	}
}

func TestBackfillKeepsTransactionsAborted(t *testing.T) {
	f := tieredLog(t)
	f.lead(1)
	for producer := range cluster.ProducerID(2) {
		require.NoError(t, verified(t, f.p, txnWrite{ProducerID: producer})())
	}
	mustMark(t, f.p, Marker{ProducerID: 0})
	require.NoError(t, f.p.Roll())
	mustMark(t, f.p, Marker{ProducerID: 1})
	f.p.flushers.Wait()
	want, err := f.p.AbortedTxns(0, 4)
	require.NoError(t, err)
	require.Len(t, want, 2)
	f.remote.publish(t, f.p, f.p.Status().Segments[0])
	removed, _, err := f.p.TrimLocal(t.Context(), 3)
	require.NoError(t, err)
	require.Equal(t, 1, removed)

	f.switchTierOff()
	require.NoError(t, f.p.Backfill(t.Context()))
	for range 2 {
		got, err := f.p.AbortedTxns(0, 4)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.NoError(t, f.p.Close(true))
		f.open(locallog.Config{CleanStop: true})
	}
}

// The objects still have the keys that the leader has deleted since the tier went off.
func TestFollowerCopiesALogThatWasCompactedAfterTheTier(t *testing.T) {
	f := shortReplica(t)
	at := func(offset cluster.Offset, epoch cluster.LeaderEpoch) recordbatch.Batch {
		b := f.batch(1)
		b.SetBaseOffset(offset)
		b.SetPartitionLeaderEpoch(epoch)
		return b
	}
	require.NoError(t, f.p.AppendFetched(Fetched{LeaderEpoch: 5, Offset: 30, Records: at(40, 4), TombstonesBelow: 35}))
	require.Zero(t, f.p.LogEndOffset(), "it has missed a tombstone")
	require.False(t, f.p.ShouldRestartFromTier())

	// Compaction has left nothing of epoch 3, with which the tier ends.
	require.NoError(t, f.p.AppendFetched(Fetched{
		LeaderEpoch:     5,
		Records:         slices.Concat(at(2, 1), at(40, 4)),
		HighWatermark:   41,
		TombstonesBelow: 35,
	}))
	require.NoError(t, f.ledBy(self, 9))
	require.EqualValues(t, 41, f.p.LogEndOffset())
	require.False(t, f.p.NeedsBackfill())
}
