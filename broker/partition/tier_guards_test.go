package partition

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/metadata/config"
)

func TestOnlySyncedSegmentsAreArchived(t *testing.T) {
	f := tieredLog(t, 1)
	f.append(f.batch(1))
	f.sealUnsynced()
	segments, _ := f.p.Archivable(0)
	require.Len(t, segments, 1)
	f.append(f.batch(1))
	f.p.FlushForClose()
	segments, _ = f.p.Archivable(10)
	require.Len(t, segments, 1, "neither the uploaded nor the active segment")
	require.EqualValues(t, 10, segments[0].Base)
}

func TestALeaderDoesNotStartFromAStateThatTheCatalogHasPassed(t *testing.T) {
	f, finish := electedBehindTheTier(t)
	f.remote.state.End = 20
	require.ErrorIs(t, finish(t.Context()), ErrRemote)
	require.EqualValues(t, 10, f.p.LogEndOffset())
}

func TestADivergedLogIsKeptIfTheCatalogChangesDuringTheComparison(t *testing.T) {
	f := tieredLog(t, 1, 2, 2, 2)
	f.publishOthers(t, 1, 3)
	f.hookRemote().onState = firstTime(func() { f.publishOthers(t, 1, 3, 3) })
	require.ErrorIs(t, f.ledBy(self, 9), ErrRemote)
	require.EqualValues(t, 40, f.p.LogEndOffset())
	f.requireContinuesTier()
}

func TestUploadedRecordsAreCommittedOnANewLeader(t *testing.T) {
	f := followerWith(t, tieredSettings(), 1)
	f.receive(Fetched{Records: f.stored(1, 1, 1, idempotent(0, 0, 0), inTxn)})
	f.receive(Fetched{Records: slices.Concat(f.stored(2, 1, 1), f.stored(3, 1, 1))})
	f.remote.setOffsets(0, 0, 3)
	f.take(ofThree(2, self, 2))
	require.Equal(t, readBounds{0, 1, 3, 4}, f.p.bounds(), "the open transaction still holds the last stable offset")
}

func TestALeaderAtTheTiersEndGivesItsOpenTransactionTheTiersOutcome(t *testing.T) {
	f := followerWith(t, tieredSettings(), 0)
	f.receive(Fetched{Records: f.stored(0, 1, 1, idempotent(0, 0, 0), inTxn)})
	f.remote.setOffsets(0, 0, 1)
	f.remote.state.End = 1
	f.lead(2)
	f.p.flushers.Wait()
	require.Equal(t, readBounds{0, 2, 2, 2}, f.p.bounds())
	require.EqualValues(t, 2, f.p.FlushedOffset())
	aborted, err := f.p.AbortedTxns(0, 2)
	require.NoError(t, err)
	require.Empty(t, aborted)
	require.EqualValues(t, 2, f.batchesFrom(1)[0].PartitionLeaderEpoch())
}

func TestTheTierDoesNotStandInForALogThatLostTombstones(t *testing.T) {
	f := tieredLog(t, 1, 1)
	f.publishOthers(t, 1)
	f.spoil(0, 0)
	require.Equal(t, Remote, f.serve(consumer(0)).Tier)
	require.Empty(t, f.p.Damage())
	require.NoError(t, errOf(f.p.CheckCopy(CopyCheck{Verify: true})))

	require.NoError(t, f.config.Log.SetCompactedTombstonesBelow(15))
	require.ErrorIs(t, errOf(f.read(consumer(0))), ErrCorruptBatch)
	require.Len(t, f.p.Damage(), 1)

	require.NoError(t, f.config.Log.SetCompactedTombstonesBelow(0))
	f.switchTierOff()
	require.Len(t, f.p.Damage(), 1, "nor does a tier that is off")
}

func TestALookupByTimeFindsDamagedRecordsInTheTier(t *testing.T) {
	f := tieredLog(t, 1, 1)
	f.publishOthers(t, 1)
	f.spoil(0, 0)
	f.serve(consumer(0))
	found, err := f.p.ListOffset(t.Context(), ListOffsetRequest{Replica: cluster.NoBroker, CurrentLeaderEpoch: 1})
	require.NoError(t, err)
	require.Zero(t, found.Offset)
}

func TestDamageIsRetriableWhileAnotherReplicaMayHaveTheRecords(t *testing.T) {
	f := tieredLog(t, 1)
	f.take(ofThree(2, self, 2))
	f.spoil(0, 0)
	require.ErrorIs(t, errOf(f.read(consumer(0))), ErrStorage)
	require.NoError(t, f.p.LogState().Offline)
	require.Equal(t, []*hold.Hold{holdDamaged}, f.p.TierHolds())
	require.EqualValues(t, 10, f.p.TrimPoint(Damage{To: 5, SegmentNext: 10}), "an upload needs the whole segment")
}

func TestDamageCountsUntilATrimMakesItHarmless(t *testing.T) {
	compacted := testSettings()
	compacted.CleanupPolicy |= config.CleanupCompact
	for trimPoint, settings := range map[cluster.Offset]config.Topic{1: testSettings(), 3: compacted} {
		f := followerWith(t, settings, 3)
		f.lead(2)
		require.NoError(t, f.p.SealAndSync(t.Context()))
		f.p.flushers.Wait()
		f.spoil(0, 30)
		require.Error(t, errOf(f.p.CheckCopy(CopyCheck{Verify: true})))
		damage := f.p.Damage()
		require.Equal(t, trimPoint, f.p.TrimPoint(damage[0]))
		require.Equal(t, settings.CleanupPolicy.Compact(), f.p.CostsOf(damage).Compacted)
		require.NoError(t, errOf(f.p.DeleteRecords(t.Context(), 1)))
		require.Equal(t, trimPoint > 1, len(f.p.Damage()) > 0)
		require.NoError(t, errOf(f.p.CheckCopy(CopyCheck{})), "no copy needs the deleted offset")
	}
}

func TestALostLocalSegmentIsReadFromTheTier(t *testing.T) {
	f := tieredLog(t, 1, 1, 1)
	f.publishOthers(t, 1, 1)
	require.NoError(t, f.p.Close(true))
	require.NoError(t, f.fs.Remove(dir+"/"+segment.Name(10, segment.LogSuffix)))
	f.open(locallog.Config{CleanStop: true, RecoveryPoint: 30})
	f.lead(2)
	require.EqualValues(t, 10, f.batchesFrom(10)[0].BaseOffset())
	require.Equal(t, Local, f.serve(consumer(20)).Tier)
	for _, c := range []struct{ floor, uploaded, want cluster.Offset }{
		{0, 10, 0}, {0, 15, 15}, {0, 30, 20}, {25, 30, 25},
	} {
		f.remote.setOffsets(0, c.floor, c.uploaded)
		require.Equal(t, c.want, f.p.firstLocalReadOffset(), "%+v", c)
	}
}

func TestNobodySkipsAGapThatAStaleCatalogMayExplain(t *testing.T) {
	f := tieredLog(t, 1, 1, 1)
	f.publishOthers(t, 1)
	require.NoError(t, f.p.Close(true))
	for _, evicted := range []cluster.Offset{0, 10} {
		require.NoError(t, f.fs.Remove(dir+"/"+segment.Name(evicted, segment.LogSuffix)))
	}
	f.open(locallog.Config{CleanStop: true, RecoveryPoint: 30})
	f.lead(2)
	f.p.cfg.Withheld = func(cluster.TopicPartition) *hold.Hold { return &hold.Hold{Reason: "by the test"} }
	require.ErrorIs(t, errOf(f.p.Read(consumer(10))), ErrRemote)
	f.p.cfg.Withheld = nil
	require.EqualValues(t, 20, f.batchesFrom(10)[0].BaseOffset())
}

func TestABackfillStopsWhenItsReasonOrItsRoomIsGone(t *testing.T) {
	for _, c := range []struct {
		change func(*fixture)
		want   error
	}{
		{func(f *fixture) { f.p.cfg.DiskFull = func() bool { return true } }, ErrDiskFull},
		{func(f *fixture) { f.remote.setOffsets(10, 0, 30) }, locallog.ErrSourceChanged},
		{func(f *fixture) { f.p.SetConfig(tieredSettings()) }, locallog.ErrSourceChanged},
		{func(f *fixture) { f.remote.batches = []recordbatch.Batch{f.stored(0, 1, 31)} }, ErrRemote},
	} {
		f := shortReplica(t)
		f.hookRemote().onRead = func(RemoteRead) { c.change(f) }
		require.ErrorIs(t, f.p.Backfill(t.Context()), c.want)
		require.EqualValues(t, 30, f.p.LocalLogStartOffset())
	}
}

func TestDeletedOffsetsAreNotComparedWithTheTier(t *testing.T) {
	for start, epochs := range map[cluster.Offset][]cluster.LeaderEpoch{30: {1, 2, 2, 4}, 40: {1, 2, 2, 2, 4}} {
		f := tieredLog(t, epochs...)
		f.publishOthers(t, 1, 3, 3)
		f.remote.start = start
		require.NoError(t, f.ledBy(self, 9))
		require.Equal(t, start+10, f.p.LogEndOffset())
	}
}

func TestOffsetsBelowLostTombstonesComeFromOneTier(t *testing.T) {
	for _, c := range []struct {
		name                        string
		floor, lost, trimmed, first cluster.Offset
	}{
		{"the tier has them all", 0, 15, 0, 15},
		{"the floor is higher", 18, 15, 0, 18},
		{"the log is whole, and the tier lacks some", 5, 25, 0, 0},
		{"the log is not whole", 0, 25, 10, 20},
	} {
		f := tieredLog(t, 1, 1, 1)
		f.remote.setOffsets(0, c.floor, 20)
		require.NoError(t, errOfPair(f.p.TrimLocal(t.Context(), c.trimmed)))
		require.NoError(t, f.config.Log.SetCompactedTombstonesBelow(c.lost))
		require.Equal(t, c.first, f.p.firstLocalReadOffset(), c.name)
	}
}

func TestAFollowerOfATieredLeaderKeepsItsLogWithoutItsBasis(t *testing.T) {
	f := tieredLog(t, 1, 1)
	f.take(ofThree(2, self))
	req := fetchBy(2, 20)
	req.LastFetchedEpoch = 1
	req.MissingBasis = CompactionBasis{End: 30, Epoch: 2} // past the leader's end
	require.NotNil(t, f.serve(req).Diverging)
	f.publishOthers(t, 1)
	require.Nil(t, f.serve(req).Diverging, "a new copy would lack the older records too")
}

func TestATierThatIsOffServesNoValueThatCompactionHasDeletedSince(t *testing.T) {
	f := tieredLog(t, 1, 1, 1)
	f.publishOthers(t, 1, 1)
	f.switchTierOff()
	require.NoError(t, f.config.Log.SetCompactedTombstonesBelow(15))
	require.Equal(t, Local, f.serve(consumer(0)).Tier)
}

func TestADivergedLogIsKeptIfTheLogStartPassesTheStateThatWasRead(t *testing.T) {
	f := tieredLog(t, 1, 2, 2, 2)
	f.publishOthers(t, 1, 3)
	f.hookRemote().onState = func() { f.remote.setOffsets(25, 0, 20) }
	require.ErrorIs(t, f.ledBy(self, 9), ErrRemote)
	require.EqualValues(t, 40, f.p.LogEndOffset())
}
