package api

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/bucket/forward"
)

func TestRefusalsHoldBackAcrossTheWrapOfSequences(t *testing.T) {
	var o refusedBatches
	o.noteRefused(sequencedBatch{sequence: math.MaxInt32 - 1}, codeNotEnoughReplicas)
	for sequence, want := range map[int32]bool{math.MaxInt32 - 2: false, math.MaxInt32: true, 0: true, 500: true} {
		_, behind := o.refusalBefore(sequencedBatch{sequence: sequence})
		require.Equal(t, want, behind, sequence)
	}
}

func TestEveryBatchIsHeldBackOnceARefusalWasNotNoted(t *testing.T) {
	var o refusedBatches
	var last sequencedBatch
	for last.partition = range int32(refusedBatchesMax + 1) {
		o.noteRefused(last, codeNotEnoughReplicas)
	}
	require.Len(t, o.latest, refusedBatchesMax)
	last.sequence++
	_, behind := o.refusalBefore(last)
	require.True(t, behind)
}

func TestAForwardedBatchWaitsForTheRetryOfAFailedOne(t *testing.T) {
	for _, c := range []struct {
		failure forward.Result
		holds   bool
	}{
		{forward.Result{Err: forward.ErrNoLeader}, true},
		{forward.Result{Err: forward.ErrTimedOut}, true},
		{forward.Result{Code: codeNotEnoughReplicas}, true},
		{forward.Result{Code: codeRequestTimedOut}, false},
		{forward.Result{Code: codeMessageTooLarge}, false},
	} {
		var o refusedBatches
		batch := func(sequence int32) forwardedOrder { return forwardedOrder{&o, sequencedBatch{sequence: sequence}} }
		for range 2 { // the leader would accept the second attempt
			require.True(t, batch(0).MaySend())
			batch(0).Failed(c.failure)
			require.Equal(t, !c.holds, batch(1).MaySend(), c.failure)
		}
		for sequence := range int32(3) {
			require.True(t, batch(sequence).MaySend())
		}
	}
}

func TestAForwardedBatchBehindAReusedSequenceFailsForGood(t *testing.T) {
	var o refusedBatches
	unsent := forward.Result{Err: forward.ErrNoLeader}
	forwardedOrder{&o, sequencedBatch{sequence: 3}}.Failed(forward.Result{Code: codeUnknownProducerID})
	for _, sequence := range []int32{4, 5} {
		r := forwardedOrder{&o, sequencedBatch{sequence: sequence}}.Failed(unsent)
		require.NoError(t, r.Err)
		require.Equal(t, codeUnknownProducerID, r.Code)
		require.EqualValues(t, -1, r.LogStartOffset)
	}
	require.Equal(t, unsent, forwardedOrder{&o, sequencedBatch{epoch: 1}}.Failed(unsent))
}

func TestTheUsualBatchCostsRefusedBatchesNoAllocation(t *testing.T) {
	var o refusedBatches
	require.Zero(t, testing.AllocsPerRun(100, func() {
		o.refusalBefore(sequencedBatch{})
		o.noteAccepted(sequencedBatch{})
	}))
}
