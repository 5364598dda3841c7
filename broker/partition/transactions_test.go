package partition

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

type txnWrite = producerstate.TxnWrite

func verifying() config.Topic {
	settings := testSettings()
	settings.VerifyTransactions = true
	return settings
}

// verified begins a verification, and returns the append of one record that follows it.
func verified(t *testing.T, p *Partition, w txnWrite) func() error {
	guard, err := p.BeginVerification(w)
	require.NoError(t, err)
	return func() error {
		b := (&fixture{now: p.cfg.Now()}).batch(1, idempotent(w.ProducerID, w.ProducerEpoch, w.Sequence),
			func(o *recordbatch.Options) { o.Transactional = true })
		_, _, err := p.Append(AppendRequest{
			Records:            b,
			Guard:              guard,
			CurrentLeaderEpoch: cluster.NoLeaderEpoch,
			RequiredAcks:       -1,
		})
		return err
	}
}

func mustMark(t *testing.T, p *Partition, m Marker) *PendingAck {
	ack, err := p.AppendMarker(m)
	require.NoError(t, err)
	return ack
}

func TestLateBatchOpensNoTransaction(t *testing.T) {
	f := leadAlone(t, verifying())
	late := verified(t, f.p, txnWrite{})
	mustMark(t, f.p, Marker{})
	require.ErrorIs(t, late(), ErrUnverified, "a marker came in between")
	next := verified(t, f.p, txnWrite{})
	require.ErrorIs(t, late(), ErrUnverified, "the guard of the next transaction is another")
	f.lead(2)
	require.ErrorIs(t, next(), ErrUnverified, "an election came in between")

	require.NoError(t, verified(t, f.p, txnWrite{})())
	second := verified(t, f.p, txnWrite{Sequence: 1})
	mustMark(t, f.p, Marker{})
	require.ErrorIs(t, second(), ErrUnverified, "the transaction was open at first")
	require.Zero(t, f.p.Status().OpenTxns)
}

func TestBatchDoesNotOvertakeAnUnverifiedOne(t *testing.T) {
	f := leadAlone(t, verifying())
	verified(t, f.p, txnWrite{Sequence: 4}) // the coordinator gives no answer
	require.ErrorIs(t, verified(t, f.p, txnWrite{Sequence: 5})(), ErrOutOfOrderSequence)
	require.NoError(t, verified(t, f.p, txnWrite{Sequence: 4})())
	mustMark(t, f.p, Marker{})
	verified(t, f.p, txnWrite{Sequence: 4}) // a late copy
	require.NoError(t, verified(t, f.p, txnWrite{Sequence: 5})())
	require.ErrorIs(t, verified(t, f.p, txnWrite{ProducerID: 1, Sequence: 1, Adds: true})(), ErrOutOfOrderSequence)
}

func TestDeletionInsideATransactionMovesTheStableOffsetOnceReplicated(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, _, _ *member) {
		require.NoError(t, verified(t, a.Partition, txnWrite{})())
		c.write(a, 4)
		c.settle()
		_, err := a.AdvanceLogStart(t.Context(), 3)
		require.NoError(t, err)
		expect := func(stable cluster.Offset, refusal error) {
			listed, err := a.ListOffset(t.Context(), ListOffsetRequest{
				Timestamp:          LatestTimestamp,
				ReadCommitted:      true,
				Replica:            cluster.NoBroker,
				CurrentLeaderEpoch: cluster.NoLeaderEpoch,
			})
			require.ErrorIs(t, err, refusal)
			require.Equal(t, stable, listed.Offset)
			req := consumer(3)
			req.ReadCommitted = true
			fetched, err := a.Read(req)
			require.NoError(t, err)
			require.Equal(t, stable, fetched.LastStableOffset)
		}
		expect(cluster.NoOffset, ErrOffsetNotAvailable)
		c.settle()
		expect(3, nil)
	})
}

// The new leader deletes the offsets at which the two logs differ, and with them the epochs
// that would show the difference. No marker would ever end the old leader's transaction.
func TestDivergentTransactionEndsWithTheLeadersDeletion(t *testing.T) {
	for _, divergent := range []int{2, 3, 4} { // below, at and past the new log start
		withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
			require.NoError(t, verified(t, a.Partition, txnWrite{})())
			c.write(a, divergent-1)
			c.elect(b.id, b.id, z.id)
			c.tell(b)
			c.tell(z)
			c.write(b, 3)
			c.write(b, 2)
			c.fetch(3, z)
			_, err := b.AdvanceLogStart(t.Context(), 3)
			require.NoError(t, err)
			c.settle()
			require.Zero(t, a.Status().OpenTxns, "%d divergent records", divergent)
			require.EqualValues(t, 5, a.LastStableOffset())
			require.Equal(t, c.content(b, 3), c.content(a, 3))
		})
	}
}

func TestDeletionNeverUncoversAnOpenTransaction(t *testing.T) {
	const records = 2000
	f := leadAlone(t, testSettings())
	require.NoError(t, verified(t, f.p, txnWrite{})())
	f.append(f.batch(records))
	uncovered := make(chan bool)
	go func() {
		b := f.p.bounds()
		for b.stable == b.start && b.start < records {
			b = f.p.bounds()
		}
		uncovered <- b.stable != b.start
	}()
	for to := range cluster.Offset(records) {
		f.p.publishLogStart(to + 1)
	}
	require.False(t, <-uncovered)
}

func TestMarkersOfVersion2(t *testing.T) {
	f := leadAlone(t, testSettings())
	require.NoError(t, verified(t, f.p, txnWrite{Adds: true})())
	late := verified(t, f.p, txnWrite{Sequence: 1, Adds: true})
	next := verified(t, f.p, txnWrite{ProducerEpoch: 1, Adds: true})
	marker := Marker{ProducerEpoch: 1, CoordinatorEpoch: 5, TxnVersion: 2}
	mustMark(t, f.p, marker)
	mustMark(t, f.p, marker)
	require.ErrorIs(t, late(), ErrInvalidProducerEpoch)
	require.NoError(t, next(), "the markers ended the transaction before")
	_, _, err := f.p.Append(marker.Request(0))
	require.ErrorIs(t, err, ErrInvalidProducerEpoch)
	_, _, err = f.p.Append(Marker{ProducerEpoch: 2, CoordinatorEpoch: 4, TxnVersion: 2}.Request(0))
	require.ErrorIs(t, err, ErrCoordinatorFenced)
	require.Equal(t, producerstate.OpenTxn{ProducerEpoch: 1, CoordinatorEpoch: 5, First: 3, Last: 3, Since: f.now},
		f.p.Status().OldestTxn)
}

func TestSoleReplicaSyncsAMarker(t *testing.T) {
	f := leadAlone(t, verifying())
	require.NoError(t, verified(t, f.p, txnWrite{})())
	if ack := mustMark(t, f.p, Marker{Commit: true}); ack != nil {
		require.NoError(t, ack.Err())
	}
	require.EqualValues(t, 2, f.p.FlushedOffset())
}

func TestMarkerCountsOnceReplicatedAlsoOnFullDisks(t *testing.T) {
	withTrio(t, verifying(), func(t *testing.T, c *trio, a, b, z *member) {
		require.NoError(t, verified(t, a.Partition, txnWrite{})())
		c.fetch(3, b, z)
		a.full, b.full, z.full = true, true, true
		first, again := mustMark(t, a.Partition, Marker{}), mustMark(t, a.Partition, Marker{})
		c.fetch(2, b)
		require.False(t, answered(first) || answered(again))
		require.Zero(t, a.LastStableOffset()+b.LastStableOffset())
		w := NewWaiter()
		a.AddWaiter(w)
		c.fetch(2, z, b)
		require.NoError(t, again.Err())
		require.Len(t, w.C, 1)
		for _, m := range c.members {
			require.EqualValues(t, 3, m.LastStableOffset())
		}
	})
}

func TestTruncatedMarkerOpensItsTransactionAgain(t *testing.T) {
	withTrio(t, verifying(), func(t *testing.T, c *trio, a, b, z *member) {
		c.write(a, 1)
		require.NoError(t, verified(t, a.Partition, txnWrite{})())
		c.fetch(3, b, z)
		mustMark(t, a.Partition, Marker{})
		// The snapshot of this roll shows the transaction as ended.
		require.NoError(t, a.Roll())
		synctest.Wait()
		c.open(a, a.crash, a.checkpoint())
		c.elect(b.id, b.id, z.id)
		c.settle()
		require.EqualValues(t, 2, a.LogEndOffset())
		require.EqualValues(t, 1, a.LastStableOffset())
	})
}

func TestOpenTransactionOutlivesItsRecordsAndExpiry(t *testing.T) {
	f := leadAlone(t, verifying())
	for sequence := range int32(3) {
		require.NoError(t, verified(t, f.p, txnWrite{Sequence: sequence})())
		require.NoError(t, f.p.Roll())
	}
	f.p.flushers.Wait()
	_, err := f.p.DeleteRecords(t.Context(), 2)
	require.NoError(t, err)
	_, _, err = f.p.TrimLocal(t.Context(), 2)
	require.NoError(t, err)
	f.pass(1000 * time.Hour)
	sweep(t, f.p)
	f.append(f.batch(1))
	require.EqualValues(t, 2, f.p.LastStableOffset())
	mustMark(t, f.p, Marker{})
	req := consumer(2)
	req.ReadCommitted = true
	r, err := f.read(req)
	require.NoError(t, err)
	defer r.Release()
	require.Equal(t, []producerstate.AbortedTxn{{Last: 4, LastStableOffset: 5}}, r.Aborted)
}

func TestMarkerReleasesAnUpload(t *testing.T) {
	settings := verifying()
	settings.Tiered = true
	f := leadAlone(t, settings)
	var offers atomic.Int32
	f.p.cfg.OnOffer = func() { offers.Add(1) }
	require.NoError(t, verified(t, f.p, txnWrite{})())
	require.NoError(t, f.p.Roll())
	f.p.flushers.Wait()
	held, _ := f.p.Archivable(0)
	require.Empty(t, held)
	require.Equal(t, 1, f.p.Status().HeldSegments)
	mustMark(t, f.p, Marker{})
	f.p.flushers.Wait()
	require.EqualValues(t, 2, offers.Load())
	require.Zero(t, f.p.Status().HeldSegments)
}

func TestInterruptedCopyInsideATransactionStartsOver(t *testing.T) {
	withTrio(t, verifying(), func(t *testing.T, c *trio, a, _, z *member) {
		c.setISR(a.id)
		c.tellAll()
		for sequence := range int32(4) {
			require.NoError(t, verified(t, a.Partition, txnWrite{Sequence: sequence})())
		}
		mustMark(t, a.Partition, Marker{})
		require.NoError(t, a.log.raw().SetCompactedTombstonesBelow(5))
		step := func() cluster.Offset {
			c.ask(z, 1)
			require.NoError(t, z.arrive())
			return z.LogEndOffset()
		}
		require.Equal(t, []cluster.Offset{1, 2}, []cluster.Offset{step(), step()})
		c.wait(time.Minute)
		require.Equal(t, []cluster.Offset{0, 1}, []cluster.Offset{step(), step()})
		c.elect(a.id, a.id)
		c.tellAll()
		require.Zero(t, step())
		c.settle()
		require.EqualValues(t, 5, z.LastStableOffset())
	})
}
