package producerstate_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// inTxn appends a transactional batch of producer 1, and reports whether it was a duplicate.
func (l *log) inTxn(want error, epoch cluster.ProducerEpoch, sequence int32, count int) (duplicate bool) {
	v, err := l.append(batch(1, epoch, sequence, count, true))
	require.ErrorIs(l.t, err, want, "sequence %d", sequence)
	return v.Duplicate
}

func (l *log) restart() {
	restarted := producerstate.New(producerstate.Config{})
	require.NoError(l.t, restarted.Load(l.m.Snapshot(), l.now))
	l.m = restarted
}

func TestABatchOfAnEndedTransactionHasNoDuplicates(t *testing.T) {
	for _, outcome := range []recordbatch.ControlType{recordbatch.ControlAbort, recordbatch.ControlCommit} {
		l := newLog(t, producerstate.Config{})
		l.inTxn(nil, 0, 0, 2)
		l.inTxn(nil, 0, 2, 3)
		l.store(marker(1, 0, 0, outcome))
		l.inTxn(producerstate.ErrOutOfOrderSequence, 0, 6, 1)
		l.inTxn(producerstate.ErrSequenceReused, 0, 2, 3)

		require.False(t, l.inTxn(nil, 0, 5, 2), "the next transaction")
		for range 2 {
			for sequence := range int32(5) {
				for count := 1; count < 5; count++ {
					l.inTxn(producerstate.ErrSequenceReused, 0, sequence, count)
				}
			}
			require.True(t, l.inTxn(nil, 0, 5, 2), "a retry within the open transaction")
			l.inTxn(producerstate.ErrOutOfOrderSequence, 0, 6, 1)
			l.restart()
		}
		l.store(marker(1, 0, 0, outcome))
		require.False(t, l.inTxn(nil, 1, 0, 2), "a new epoch")
	}
}

func TestAnEndedTransactionsSequencesWrap(t *testing.T) {
	l := newLog(t, producerstate.Config{})
	l.inTxn(nil, 0, math.MaxInt32, 3)
	l.store(marker(1, 0, 0, recordbatch.ControlAbort))
	l.inTxn(producerstate.ErrOutOfOrderSequence, 0, math.MaxInt32-1, 1)
	l.inTxn(producerstate.ErrSequenceReused, 0, math.MaxInt32, 1)
	l.inTxn(producerstate.ErrSequenceReused, 0, 1, 1)
	l.inTxn(nil, 0, 2, 1)
}

func TestAMarkerAloneLeavesAProducerUnknown(t *testing.T) {
	l := newLog(t, producerstate.Config{})
	l.store(marker(1, 3, 0, recordbatch.ControlAbort))
	l.restart()
	l.inTxn(producerstate.ErrInvalidProducerEpoch, 2, 9, 1)
	l.inTxn(producerstate.ErrOutOfOrderSequence, 4, 9, 1)

	next := batch(1, 3, 9, 1, true)
	require.ErrorIs(t, l.m.CheckBehindRefusal(next, 8), producerstate.ErrSendAgain)
	require.ErrorIs(t, new(producerstate.UnknownProducers).Check(l.m, next, l.now), producerstate.ErrSendAgain)
	for adds, want := range map[bool]error{false: nil, true: producerstate.ErrOutOfOrderSequence} {
		var vs producerstate.Verifications
		guard, err := vs.Begin(l.m, producerstate.TxnWrite{ProducerID: 1, ProducerEpoch: 3, Sequence: 9, Adds: adds}, l.now)
		require.NoError(t, err)
		require.ErrorIs(t, vs.Check(l.m, next, guard), want)
	}
	l.inTxn(nil, 3, 9, 1)
}

func TestWhichBatchesMayFollowARefusal(t *testing.T) {
	l := newLog(t, producerstate.Config{})
	require.ErrorIs(t, l.m.CheckBehindRefusal(batch(2, 0, 1, 1, false), 0), producerstate.ErrSendAgain)
	l.accepts(2, 0, 0, 1)
	require.NoError(t, l.m.CheckBehindRefusal(batch(2, 0, 1, 1, false), 0), "the refused batch was a retry")

	l.inTxn(nil, 0, 4, 1)
	next := batch(1, 0, 5, 1, true)
	require.NoError(t, l.m.CheckBehindRefusal(next, recordbatch.NoSequence), "the first batch waits for its ack")
	require.ErrorIs(t, l.m.CheckBehindRefusal(next, 4), producerstate.ErrSendAgain, "the log may have other records")
	l.store(marker(1, 0, 0, recordbatch.ControlAbort))
	require.ErrorIs(t, l.m.CheckBehindRefusal(next, 4), producerstate.ErrSendAgain)
	require.NoError(t, l.m.CheckBehindRefusal(next, 3), "the refusal is older than the remembered batches")
}

func TestOldestBatch(t *testing.T) {
	l := newLog(t, producerstate.Config{})
	require.False(t, l.m.IsOldestBatch(1, 0))
	l.accepts(1, 0, 0, 2)
	l.accepts(1, 0, 2, 1)
	require.True(t, l.m.IsOldestBatch(1, 0))
	require.False(t, l.m.IsOldestBatch(1, 2))
}

func TestOnlyOlderConnectionsOfTheSameEpochAreRefused(t *testing.T) {
	l := newLog(t, producerstate.Config{})
	l.inTxn(nil, 0, 0, 1)
	l.m.NoteConnection(1, numbered(5))
	l.m.NoteConnection(1, numbered(3))
	for connection, want := range map[uint64]error{4: producerstate.ErrAbandonedConnection, 5: nil, 6: nil} {
		require.ErrorIs(t, l.m.CheckConnection(batch(1, 0, 1, 1, true), numbered(connection)), want)
	}
	require.NoError(t, l.m.CheckConnection(batch(2, 0, 1, 1, true), numbered(4)))
	require.NoError(t, l.m.CheckConnection(batch(1, 1, 0, 1, true), numbered(4)))
	l.store(marker(1, 1, 0, recordbatch.ControlAbort))
	require.NoError(t, l.m.CheckConnection(batch(1, 1, 0, 1, true), numbered(4)))
}

func numbered(n uint64) producerstate.Connection { return producerstate.Connection{Number: n} }
