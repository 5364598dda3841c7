package txn

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

var (
	testEnv = TransitionEnv{Now: time.UnixMilli(9000), Version: Version2, FreshID: 8}
	// The instances of producer 7 that atEpochFour knows.
	current, previous = Producer{7, 4}, Producer{7, 3}
	orders, payments  = Partition{"orders", 0}, Partition{"payments", 0}
)

// atEpochFour returns an id whose producer has gone from epoch 3 to 4. An open transaction has the partition orders.
func atEpochFour(state State) Metadata {
	m := UnknownMetadata()
	m.Producer = current
	m.LastEpoch = previous.Epoch
	m.State = state
	m.TimeoutMs = 60_000
	if state != Empty {
		m.StartMs = 1000
	}
	if state.IsOpen() {
		m.Partitions = []Partition{orders}
	}
	return m
}

// A request of the previous epoch is a retry only until the producer has begun its next transaction.
func TestALateRetryLeavesTheNextTransactionAlone(t *testing.T) {
	m := atEpochFour(Ongoing)
	fenced := Result{Next: m, Err: ErrProducerFenced}
	require.Equal(t, fenced, m.Init(testEnv, previous, 1))
	for _, commit := range []bool{false, true} {
		require.Equal(t, fenced, m.End(testEnv, previous, 0, commit))
		require.Equal(t, fenced, m.End(testEnv, previous, Version2, commit))
	}
}

func TestOnlyTheInstanceThatWasBumpedCanRetry(t *testing.T) {
	bumped := atEpochFour(CompleteCommit)
	rotated := bumped
	rotated.PreviousID = 7
	rotated.Producer = Producer{8, 0}
	for name, c := range map[string]struct {
		m     Metadata
		p     Producer
		retry bool
	}{
		"the previous epoch":           {bumped, previous, true},
		"an older epoch":               {bumped, Producer{7, 2}, false},
		"another id":                   {bumped, Producer{6, 3}, false},
		"the id that ran out":          {rotated, previous, true},
		"the new id with an old epoch": {rotated, Producer{8, 3}, false},
	} {
		for _, step := range []Result{c.m.Init(testEnv, c.p, 1), c.m.End(testEnv, c.p, Version2, true)} {
			require.Equal(t, c.retry, step.Err == nil, name)
			require.Equal(t, c.m.Producer, step.Next.Producer, name)
		}
	}
}

func TestEachNewInstanceFencesTheOneBefore(t *testing.T) {
	m := UnknownMetadata()
	for epoch := range cluster.ProducerEpoch(3) {
		m = m.Init(testEnv, NoProducer, 1).Next
		require.Equal(t, Producer{testEnv.FreshID, epoch}, m.Producer)
	}
}

func TestAProducerWhoseIDHasExpiredStartsAfresh(t *testing.T) {
	step := UnknownMetadata().Init(testEnv, current, 1)
	require.NoError(t, step.Err)
	require.Equal(t, Producer{testEnv.FreshID, 0}, step.Next.Producer)
	require.ErrorIs(t, UnknownMetadata().Add(testEnv, NoProducer, 0, []Partition{orders}).Err,
		ErrInvalidProducerIDMapping)
}

func TestAProducerIDFromBeforeARestoreIsReplacedOnce(t *testing.T) {
	restored := testEnv
	restored.FirstCurrentID = 8
	for _, p := range []Producer{NoProducer, current, previous} {
		first := atEpochFour(CompleteCommit).Init(restored, p, 1).Next
		require.Equal(t, Producer{8, 0}, first.Producer)
		require.Equal(t, Producer{8, 1}, first.Init(restored, NoProducer, 1).Next.Producer)
		if p != NoProducer {
			require.Equal(t, first.Producer, first.Init(restored, p, 1).Next.Producer, "a retry")
		}
	}
}

// Such a producer may have been fenced in the lost state, by an instance that then used the next epoch.
func TestARunningProducerLeavesAnIDFromBeforeARestoreAtItsNextEnd(t *testing.T) {
	restored := testEnv
	restored.FirstCurrentID = 8
	ended := atEpochFour(Ongoing).End(restored, current, Version2, false).Next.Complete(restored).Next
	require.Equal(t, Producer{8, 0}, ended.Producer)
	require.Equal(t, Result{Next: ended}, ended.End(restored, current, Version2, false), "a retry")

	timedOut := atEpochFour(Ongoing).Fence(restored).Next.Complete(restored).Next
	require.Equal(t, Producer{8, 0}, timedOut.End(restored, current, Version2, false).Next.Producer)
}

func TestInitForgetsTheLastTransaction(t *testing.T) {
	want := atEpochFour(Empty)
	want.Producer.Epoch = 5
	want.LastEpoch = 4
	want.TimeoutMs = 500
	want.UpdateMs = testEnv.Now.UnixMilli()
	require.Equal(t, Result{Next: want, Changed: true}, atEpochFour(CompleteCommit).Init(testEnv, current, 500))
}

func TestEndSucceedsOnlyWithTheOutcomeThatItAsksFor(t *testing.T) {
	const commit, abort = true, false
	for name, c := range map[string]struct {
		state   State
		p       Producer
		version int16
		commit  bool
		want    error
	}{
		"commit again":                    {CompleteCommit, current, 0, commit, nil},
		"abort again":                     {CompleteAbort, current, 0, abort, nil},
		"abort after a commit":            {CompleteCommit, current, 0, abort, ErrInvalidState},
		"commit after an abort":           {CompleteAbort, current, 0, commit, ErrInvalidState},
		"commit of nothing":               {Empty, current, 0, commit, ErrInvalidState},
		"abort during a commit":           {PrepareCommit, current, 0, abort, ErrConcurrent},
		"a fenced producer during an end": {PrepareAbort, previous, 0, commit, ErrProducerFenced},
		"version 2: commit again":         {CompleteCommit, previous, Version2, commit, nil},
		"version 2: abort again":          {CompleteAbort, previous, Version2, abort, nil},
		"version 2: abort after a commit": {CompleteCommit, previous, Version2, abort, ErrInvalidState},
		"version 2: commit after abort":   {CompleteAbort, previous, Version2, commit, ErrProducerFenced},
		"version 2: commit of nothing":    {Empty, current, Version2, commit, ErrInvalidState},
		"version 2: abort after an Init":  {Empty, previous, Version2, abort, ErrProducerFenced},
	} {
		m := atEpochFour(c.state)
		require.Equal(t, Result{Next: m, Err: c.want}, m.End(testEnv, c.p, c.version, c.commit), name)
	}
}

func TestAddingPartitionsDoesNotPostponeTheTimeout(t *testing.T) {
	m := atEpochFour(Ongoing)
	require.Equal(t, Result{Next: m}, m.Add(testEnv, current, 0, []Partition{orders}))
	next := m.Add(testEnv, current, Version2, []Partition{payments, orders}).Next
	require.Equal(t, []Partition{orders, payments}, next.Partitions)
	require.Equal(t, 8*time.Second, next.Age(testEnv.Now))
	require.Zero(t, next.Age(time.UnixMilli(0)), "the clock went back")
}

func TestATransactionIsAsOldAsItsFirstRequest(t *testing.T) {
	m := atEpochFour(CompleteCommit)
	require.Zero(t, m.Add(testEnv, current, 0, []Partition{orders}).Next.Age(testEnv.Now))
	require.Zero(t, m.End(testEnv, current, Version2, false).Next.Age(testEnv.Now))
	require.Equal(t, 8*time.Second, atEpochFour(Ongoing).End(testEnv, current, Version2, true).Next.Age(testEnv.Now))
}

func TestAProducerRecoversFromATimeoutOnlyInVersion2(t *testing.T) {
	for _, c := range []struct {
		cluster, transaction, want int16
		lastEpoch                  cluster.ProducerEpoch
	}{
		{0, 0, 0, cluster.NoProducerEpoch},
		{Version2, 0, Version2, current.Epoch},
		{0, Version2, Version2, current.Epoch},
	} {
		m := atEpochFour(Ongoing)
		m.Version = c.transaction
		next := m.Fence(TransitionEnv{Version: c.cluster}).Next
		require.Equal(t, Producer{7, 5}, next.Producer)
		require.Equal(t, c.want, next.Version, "%+v", c)
		require.Equal(t, c.lastEpoch, next.LastEpoch, "%+v", c)
	}
}

func TestAnIDWithAnOpenTransactionNeverExpires(t *testing.T) {
	for state := Empty; state <= CompleteAbort; state++ {
		open := state == Ongoing || state == PrepareCommit || state == PrepareAbort
		require.Equal(t, !open, atEpochFour(state).Expired(testEnv.Now, time.Second), state)
	}
}

func TestAFenceNeverOverflowsTheEpoch(t *testing.T) {
	m := atEpochFour(Ongoing)
	m.Producer.Epoch = LastClientEpoch + 1
	require.Equal(t, m.Producer, m.Fence(testEnv).Next.Producer)
}
