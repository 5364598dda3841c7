package partition

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

func TestACoordinatorsBatchesAreVerified(t *testing.T) {
	f := leadAlone(t, testSettings())
	damaged := f.batch(1)
	damaged[len(damaged)-1]++
	for _, records := range [][]byte{nil, damaged, slices.Concat(f.batch(1), damaged)} {
		_, _, err := f.p.Append(AppendRequest{Records: records, CurrentLeaderEpoch: 1, Origin: FromCoordinator})
		require.ErrorIs(t, err, ErrCorruptBatch)
	}
	require.Zero(t, f.p.LogEndOffset())
}

func TestProducersStayOrderedAfterATopicLeavesTheBucketPath(t *testing.T) {
	f := leadAlone(t, testSettings())
	bucket := testSettings()
	bucket.Bucket = true
	f.p.SetConfig(bucket)
	f.p.SetConfig(testSettings())
	require.ErrorIs(t, errOf(f.try(f.batch(1, idempotent(1, 0, 1)), 1)), ErrSendAgain)
}

func TestABatchThatAddsItsPartitionIsVerifiedWhateverTheSettings(t *testing.T) {
	f := leadAlone(t, testSettings())
	late := verified(t, f.p, txnWrite{Adds: true})
	f.lead(2)
	require.ErrorIs(t, late(), ErrUnverified)
}

func TestAVerificationExpires(t *testing.T) {
	f := leadAlone(t, verifying())
	late := verified(t, f.p, txnWrite{})
	f.pass(verificationTTL + time.Second)
	sweep(t, f.p)
	require.ErrorIs(t, late(), ErrUnverified)
}

func TestARetryAfterItsMarkerIsNoDuplicate(t *testing.T) {
	f := leadAlone(t, testSettings())
	retry := arrive(t, f.p, f.batch(1, idempotent(0, 0, 0), inTxn))
	require.NoError(t, retry(f.p))
	mustMark(t, f.p, Marker{})
	require.ErrorIs(t, retry(f.p), ErrSequenceReused)
	require.EqualValues(t, 2, f.p.LogEndOffset())
}

func TestAForwardedBatchMustHaveArrivedInThisLeadersHistory(t *testing.T) {
	f := followerWith(t, testSettings(), 2)
	f.lead(3)
	forward := func(at ArrivalPosition) error {
		b := f.batch(1, idempotent(0, 0, 0), inTxn)
		return errOfPair(f.p.Append(AppendRequest{Records: b, CurrentLeaderEpoch: 3, Forwarded: &Forwarded{Arrival: at}}))
	}
	require.ErrorIs(t, forward(ArrivalPosition{End: 1, LastEpoch: 1}), ErrSendAgain, "offset 1 may be a marker")
	require.ErrorIs(t, forward(ArrivalPosition{End: 2, LastEpoch: 2}), ErrSendAgain, "this log lacks that epoch")
	require.NoError(t, forward(ArrivalPosition{End: 2, LastEpoch: 1}))
}

// afterACut is a leadership of this replica alone, from an election that may have lost records.
func afterACut(epoch cluster.LeaderEpoch) Leadership {
	l := ofThree(epoch, self)
	l.CutEpoch = epoch
	return l
}

func TestATransactionFromBeforeACutTakesNoBatchOfALaterOne(t *testing.T) {
	f := leadAlone(t, testSettings())
	mustMark(t, f.p, Marker{CoordinatorEpoch: 4})
	f.append(f.batch(1, idempotent(0, 0, 0), inTxn))
	f.take(afterACut(2))
	require.ErrorIs(t, errOf(f.try(f.batch(1, idempotent(0, 1, 0), inTxn), 1)), ErrUnverified)

	open, err := f.p.TxnsOpenSinceCut(2)
	require.NoError(t, err)
	other := open[0]
	other.First--
	require.ErrorIs(t, f.p.EndHangingTxn(2, other, false), ErrTxnChanged)
	require.NoError(t, f.p.EndHangingTxn(2, open[0], false), "the marker has the coordinator's epoch")
	require.ErrorIs(t, f.p.EndHangingTxn(2, open[0], true), ErrTxnChanged)
}

func TestAMirrorsOpenTransactionsAreLeftToTheSourceAfterACut(t *testing.T) {
	f := newFixture(t, testSettings())
	mustCopy(t, f.leadMirror(1), sourceTxnBatch(0, 1))
	l := afterACut(2)
	l.Mirror = true
	f.take(l)
	open, err := f.p.TxnsOpenSinceCut(2)
	require.NoError(t, err)
	require.Empty(t, open)
}

func TestAnExpiredTierKnowsNoOutcome(t *testing.T) {
	f := tieredLog(t)
	f.remote.setOffsets(5, 0, 5)
	f.remote.state.End = 5
	_, known, err := f.p.UploadedOutcome(t.Context(), producerstate.OpenTxn{First: 4})
	require.NoError(t, err)
	require.False(t, known)
}

func TestProducersAreRememberedForTheTopicsExpiration(t *testing.T) {
	settings := testSettings()
	settings.ProducerIDExpiration = 100 * time.Hour
	f := leadAlone(t, settings)
	for _, id := range []cluster.ProducerID{3, 7, 9} {
		f.append(f.batch(1, idempotent(id, 0, 0)))
	}
	f.pass(99 * time.Hour)
	sweep(t, f.p)
	require.True(t, f.append(f.batch(1, idempotent(7, 0, 0))).Duplicate)
	last, err := f.p.LastWriteByProducer()
	require.NoError(t, err)
	require.Len(t, last, 3, "compaction keeps their last batches")
	_, highest := f.p.HighestEpochAndProducerID(9)
	require.EqualValues(t, 7, highest)
}

func TestWhatAnAppendSaysOfItsConnection(t *testing.T) {
	f := leadAlone(t, testSettings())
	send := func(sequence int32, req AppendRequest) (AppendResult, error) {
		req.Records = f.batch(1, idempotent(0, 0, sequence))
		req.CurrentLeaderEpoch = cluster.NoLeaderEpoch
		res, _, err := f.p.Append(req)
		return res, err
	}
	_, err := send(1, AppendRequest{BehindRefusal: true})
	require.ErrorIs(t, err, ErrSendAgain, "P25")
	for _, sequence := range []int32{0, 1, 0} {
		res, err := send(sequence, AppendRequest{Connection: 2})
		require.NoError(t, err)
		require.Equal(t, sequence == 0, res.FirstOfProducer)
	}
	_, err = send(2, AppendRequest{Connection: 1})
	require.ErrorIs(t, err, ErrAbandonedConnection, "P26")
	_, err = send(2, AppendRequest{})
	require.NoError(t, err)
}
