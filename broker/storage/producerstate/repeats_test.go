package producerstate_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

const (
	same      = recordbatch.SameRecords
	other     = recordbatch.OtherRecords
	undecided = recordbatch.Undecided
	// toBeStored stands for the verdict that a batch is no duplicate.
	toBeStored = cluster.NoOffset
)

type found = producerstate.Comparisons

// repeat judges one record of producer 1, and returns the offset of its original.
func (l *log) repeat(want error, sequence int32, transactional bool, r producerstate.Repeat) cluster.Offset {
	verdict, err := l.m.CheckRepeat(batch(1, 0, sequence, 1, transactional), r)
	require.ErrorIs(l.t, err, want)
	if !verdict.Duplicate {
		return toBeStored
	}
	return verdict.BaseOffset
}

func compared(f found) producerstate.Repeat { return producerstate.Repeat{Comparisons: f} }

func TestARepeatIsComparedWithEveryMatch(t *testing.T) {
	l := newLog(t, producerstate.Config{})
	for _, sequence := range []int32{0, 1, 1} {
		l.store(batch(1, 0, sequence, 1, false))
	}
	for range 2 {
		for next, f := range map[cluster.Offset]found{2: nil, 1: {2: other}} {
			_, err := l.m.CheckRepeat(batch(1, 0, 1, 1, false), compared(f))
			require.Equal(t, &producerstate.UncomparedError{BaseOffset: next}, err)
		}
		for _, c := range []struct {
			found found
			want  cluster.Offset
		}{
			{found{2: same}, 2},
			{found{2: other, 1: same}, 1},
			{found{2: undecided, 1: same}, 1},
			{found{2: undecided, 1: other}, 2},
			{found{2: other, 1: undecided}, 1},
			{found{2: other, 1: other}, toBeStored},
		} {
			require.Equal(t, c.want, l.repeat(nil, 1, false, compared(c.found)), c.found)
		}
		l.repeat(producerstate.ErrOutOfOrderSequence, 0, false, compared(found{0: other}))
		l.restart()
	}
	l.accepts(1, 0, 2, 1)
}

func TestOtherRecordsInTransactions(t *testing.T) {
	l := newLog(t, producerstate.Config{})
	l.inTxn(nil, 0, 0, 1)
	l.inTxn(nil, 0, 1, 1)
	l.repeat(producerstate.ErrSequenceReused, 1, true, compared(found{1: other}))
	l.repeat(producerstate.ErrOutOfOrderSequence, 1, false, compared(found{1: other}))
	require.EqualValues(t, 1, l.repeat(nil, 1, true, compared(found{1: undecided})))

	l.store(marker(1, 0, 0, recordbatch.ControlAbort))
	l.repeat(producerstate.ErrSequenceReused, 0, true, compared(found{0: other}))
	l.repeat(producerstate.ErrSequenceReused, 1, true, compared(found{1: same}))
	l.repeat(producerstate.ErrSequenceReused, 1, true, compared(found{1: undecided}))
	require.Equal(t, toBeStored, l.repeat(nil, 1, true, compared(found{1: other})))

	l.store(batch(1, 0, 1, 1, true))
	require.EqualValues(t, 3, l.repeat(nil, 1, true, compared(found{3: same})), "a true retry of the other records")
	l.repeat(producerstate.ErrSequenceReused, 1, true, compared(found{3: other, 1: same}))
	l.repeat(producerstate.ErrSequenceReused, 1, true, compared(found{3: other, 1: other}))
}

func TestOtherRecordsMustComeInOrder(t *testing.T) {
	l := newLog(t, producerstate.Config{})
	l.accepts(1, 0, 0, 1)
	l.m.NoteConnection(1, producerstate.Connection{Route: 9, Number: 5})
	for c, want := range map[producerstate.Connection]error{
		{Route: 9, Number: 4}: producerstate.ErrOutOfOrderSequence,
		{Route: 9, Number: 5}: nil,
		{Route: 9}:            nil,
		{Route: 8, Number: 4}: nil,
	} {
		l.repeat(want, 0, false, producerstate.Repeat{Comparisons: found{0: other}, Connection: c})
		require.Zero(t, l.repeat(nil, 0, false, producerstate.Repeat{Comparisons: found{0: same}, Connection: c}))
	}
	l.repeat(
		producerstate.ErrSendAgain,
		0,
		false,
		producerstate.Repeat{Comparisons: found{0: other}, BehindRefusal: true},
	)
}

// The records may be a late write of an aborted transaction, which the next one would commit.
func TestOtherRecordsOpenNoTransactionIfTheProducerHasWrittenElsewhere(t *testing.T) {
	l := newLog(t, producerstate.Config{})
	commit := func(sequence int32) {
		l.store(batch(1, 0, sequence, 1, true))
		l.store(marker(1, 0, 0, recordbatch.ControlCommit))
	}
	send := func(want error, sequence int32, route, number uint64) {
		t.Helper()
		l.repeat(want, sequence, true, producerstate.Repeat{
			Comparisons: found{0: other, 2: other},
			Connection:  producerstate.Connection{Route: route, Number: number},
		})
	}
	commit(0)
	send(nil, 0, 0, 5)
	send(producerstate.ErrSequenceReused, 0, 9, 5) // a forwarding broker's connections outlive a leader

	l.m.NoteConnection(1, producerstate.Connection{Route: 9, Number: 5})
	send(nil, 0, 9, 5)
	send(producerstate.ErrSequenceReused, 0, 8, 6)
	send(producerstate.ErrSequenceReused, 0, 0, 6)

	commit(1) // as a follower, which notes no connection
	send(producerstate.ErrSequenceReused, 1, 9, 5)
	send(nil, 1, 9, 6)
	l.m.NoteConnection(1, producerstate.Connection{Route: 9, Number: 5})
	send(nil, 1, 9, 5)
}
