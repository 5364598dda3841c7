package partition

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/longestlog"
)

// leaderCalls returns the errors of the calls that only a leader may answer.
func (f *fixture) leaderCalls() map[string]error {
	ctx, p, anyEpoch := f.t.Context(), f.p, cluster.NoLeaderEpoch
	return map[string]error{
		"Append":            errOf(f.try(f.batch(1), 1)),
		"AdvanceLogStart":   errOf(p.AdvanceLogStart(ctx, 1)),
		"DeleteRecords":     errOf(p.DeleteRecords(ctx, 1)),
		"SealForImport":     errOfPair(p.SealForImport()),
		"BeginVerification": errOf(p.BeginVerification(txnWrite{Adds: true})),
		"TxnsOpenSinceCut":  errOf(p.TxnsOpenSinceCut(anyEpoch)),
		"EpochEnd":          errOfPair(p.EpochEnd(anyEpoch, 1)),
		"FindFirstRecord":   errOf(p.FindFirstRecord(0)),
		"OffsetsBefore":     errOf(p.OffsetsBefore(LatestTimestamp, 1, cluster.NoBroker)),
		"ListOffset":        errOf(p.ListOffset(ctx, ListOffsetRequest{CurrentLeaderEpoch: anyEpoch})),
		"Read":              errOf(p.Read(consumer(0))),
		"ReadRemote":        errOf(p.ReadRemote(ctx, consumer(0))),
	}
}

// followerCalls returns the errors of the calls that change a follower's log.
func (f *fixture) followerCalls(epoch cluster.LeaderEpoch) map[string]error {
	p, end := f.p, f.p.LogEndOffset()
	next := Fetched{LeaderEpoch: epoch, Offset: end, Records: f.stored(end, epoch, 1)}
	compacted := next
	compacted.TombstonesBelow = 99
	return map[string]error{
		"AppendFetched":            p.AppendFetched(next),
		"AppendFetched, compacted": p.AppendFetched(compacted),
		"TruncateToLeader":         p.TruncateToLeader(epoch, Divergence{}),
		"RestartAtLogStart":        p.RestartAtLogStart(epoch, 99),
		"Refetch":                  p.Refetch(epoch, 0),
	}
}

func requireAll(t *testing.T, calls map[string]error, want error) {
	t.Helper()
	for name, err := range calls {
		require.ErrorIs(t, err, want, name)
	}
}

func TestAFollowerRefusesALeadersWork(t *testing.T) {
	f := followerWith(t, testSettings(), 3)
	require.NoError(t, f.p.Roll())
	f.p.flushers.Wait()
	requireAll(t, f.leaderCalls(), ErrNotLeader)
	require.Equal(t, readBounds{0, 3, 3, 3}, f.p.bounds())
	segments, _ := f.p.Archivable(0)
	require.Empty(t, segments)
}

func TestOnlyAFollowerInTheSameEpochChangesItsLogForALeader(t *testing.T) {
	f := followerWith(t, testSettings(), 3)
	require.NoError(t, f.ledBy(2, 2))
	requireAll(t, f.followerCalls(1), ErrFencedLeaderEpoch)
	f.lead(3)
	requireAll(t, f.followerCalls(3), ErrFencedLeaderEpoch)
	require.Equal(t, readBounds{0, 3, 3, 3}, f.p.bounds())
	_, fetches := f.p.FetchPosition()
	require.False(t, fetches)

	attached := attachedReplica(t, 2)
	require.ErrorIs(t, attached.p.AppendFetched(Fetched{LeaderEpoch: 999, HighWatermark: 20}), ErrFencedLeaderEpoch)
	require.EqualValues(t, 10, attached.p.HighWatermark())
}

func TestAnOfflineReplicaNeitherServesNorChangesItsLog(t *testing.T) {
	for _, leader := range []cluster.BrokerID{self, 2} {
		f := followerWith(t, testSettings(), 3)
		require.NoError(t, f.p.Roll())
		f.receive(Fetched{Records: f.stored(3, 1, 1), HighWatermark: 4, LogStartOffset: 3})
		require.NoError(t, f.ledBy(leader, 2))
		rewrite, err := f.config.Log.BeginRewrite(0, 3)
		require.NoError(t, err)
		before := f.p.Status().Segments
		p := f.p
		p.TakeOffline(errors.New("by the test"))

		nearby := consumer(3)
		nearby.AnyReplica = true
		requireAll(t, f.leaderCalls(), ErrStorage)
		requireAll(t, f.followerCalls(2), ErrStorage)
		requireAll(t, map[string]error{
			"BeginRole":           f.ledBy(self, 3),
			"Read":                errOf(p.Read(nearby)),
			"Prepare":             errOf(p.Prepare(AppendRequest{Records: f.batch(1)})),
			"Roll":                p.Roll(),
			"RollIfDue":           p.RollIfDue(),
			"TrimLocal":           errOfPair(p.TrimLocal(t.Context(), 3)),
			"InstallRewrite":      p.InstallRewrite(rewrite, 0),
			"RunCopyStep":         errOf(p.RunCopyStep(func(*locallog.Log) error { return nil })),
			"SwapLog":             p.SwapLog(0, func(*locallog.Log) (*locallog.Log, error) { return nil, io.EOF }),
			"AwaitSynced":         p.AwaitSynced(t.Context()),
			"LogTail":             errOfPair(p.LogTail()),
			"OpenSealed":          errOf(p.OpenSealed(0)),
			"AbortedTxns":         errOf(p.AbortedTxns(3, 4)),
			"Producers":           errOf(p.Producers()),
			"LastWriteByProducer": errOf(p.LastWriteByProducer()),
		}, ErrStorage)
		require.NoError(t, rewrite.Abort())
		require.Equal(t, before, p.Status().Segments)
		_, fetches := p.FetchPosition()
		require.False(t, fetches)
		segments, _ := p.Archivable(0)
		require.Empty(t, segments)
	}
}

// electedBehindTheTier returns a follower with ten records that has just been elected. The tier has thirty.
func electedBehindTheTier(t *testing.T) (f *fixture, finish func(context.Context) error) {
	f = tieredLog(t, 1)
	require.NoError(t, f.ledBy(2, 5))
	f.publishOthers(t, 1, 3, 3)
	finish, err := f.p.BeginRole(ofThree(6, self))
	require.NoError(t, err)
	require.NotNil(t, finish)
	return f, finish
}

func TestAnElectedReplicaNeitherLeadsNorFollowsUntilItHasReadTheTier(t *testing.T) {
	f, finish := electedBehindTheTier(t)
	requireAll(t, f.leaderCalls(), ErrNotLeader)
	requireAll(t, f.followerCalls(5), ErrFencedLeaderEpoch)
	_, fetches := f.p.FetchPosition()
	require.False(t, fetches)
	nearby := consumer(0)
	nearby.AnyReplica = true
	require.ErrorIs(t, errOf(f.p.Read(nearby)), ErrNotLeader)
	_, described := f.p.DescribeForElection(longestlog.Question{LeaderEpoch: 6})
	require.False(t, described)

	_, err := f.p.BeginRole(ofThree(6, self))
	require.NoError(t, err)
	require.NoError(t, finish(t.Context()), "the same election again does not cancel it")
	require.EqualValues(t, 30, f.append(f.batch(1)).BaseOffset)
}

func TestAnElectionThatIsOverDoesNotFinish(t *testing.T) {
	for name, end := range map[string]func(*fixture){
		"another leader": func(f *fixture) { require.NoError(t, f.ledBy(2, 7)) },
		"resigned":       func(f *fixture) { f.p.Resign() },
		"offline":        func(f *fixture) { f.p.TakeOffline(errors.New("by the test")) },
	} {
		f, finish := electedBehindTheTier(t)
		f.hookRemote().onState = func() { end(f) }
		_ = finish(t.Context()) // only the offline replica reports an error
		require.False(t, f.p.Status().Leading, name)
		require.EqualValues(t, 10, f.p.LogEndOffset(), name)
	}
}

func TestAnAttachedReplicasElectionThatIsOverDoesNotFinish(t *testing.T) {
	f := attachedReplica(t, 2)
	elected := f.p.enterRole(ofThree(1001, self))
	f.p.Resign()
	require.NoError(t, f.p.becomeAttachedLeader(elected))
	require.False(t, f.p.Status().Leading)

	f.setCatalog(10, 30)
	f.take(ofThree(1002, self))
	require.EqualValues(t, 30, f.p.HighWatermark(), "the former leader may have served all that the catalog has")
}

func TestResigningFailsThePendingAcks(t *testing.T) {
	f := newFixture(t, testSettings())
	f.take(ofThree(1, self, 2))
	ack := f.submit(f.batch(1))
	f.p.Resign()
	require.True(t, answered(ack))
	require.ErrorIs(t, ack.Err(), ErrNotLeader)
	_, fetches := f.p.FetchPosition()
	require.False(t, fetches, "it does not follow itself")
}

func TestANewLeaderTakesItsLogAsTheWholeHistory(t *testing.T) {
	f := followerWith(t, testSettings(), 0)
	f.receive(Fetched{Records: f.stored(0, 1, 2), TombstonesBelow: 8, Basis: CompactionBasis{End: 9, Epoch: 1}})
	require.EqualValues(t, 9, f.p.MissingBasis().End)
	f.lead(2)
	require.EqualValues(t, 2, f.p.CompactedTombstonesBelow(), "new records above it have lost no tombstone")
	require.Zero(t, f.p.MissingBasis())
	f.append(f.batch(1))
	f.lead(3)
	require.EqualValues(t, 2, f.config.Log.CompactionBasis().End, "an election never raises the basis")
}

func TestANewLeaderSyncsWhatItsSettingsRequire(t *testing.T) {
	f := followerWith(t, testSettings(), 2)
	settings := testSettings()
	settings.FlushMessages = 1
	f.p.SetConfig(settings)
	f.lead(2)
	f.p.flushers.Wait()
	require.EqualValues(t, 2, f.p.FlushedOffset())
}

func TestEachLeaderEpochOffersTheSealedSegmentsAgain(t *testing.T) {
	f := tieredLog(t)
	var offers atomic.Int64
	f.p.cfg.OnOffer = func() { offers.Add(1) }
	f.take(ofThree(1, self))
	f.append(f.batch(1))
	require.NoError(t, f.p.Roll())
	f.p.flushers.Wait()
	f.take(ofThree(2, self))
	require.EqualValues(t, 2, offers.Load(), "after an election")
	unbroken := ofThree(3, self)
	unbroken.SameLeaderEpochs = 1
	f.take(unbroken)
	require.EqualValues(t, 3, offers.Load(), "without one")
}

func TestOnlyAReplicaWithoutALeaderDescribesItsLogForAnElection(t *testing.T) {
	f := followerWith(t, testSettings(), 3)
	describe := func(epoch cluster.LeaderEpoch, start cluster.Offset) (longestlog.Log, bool) {
		defer f.p.flushers.Wait()
		return f.p.DescribeForElection(longestlog.Question{LeaderEpoch: epoch, LogStart: start})
	}
	_, ok := describe(1, 2)
	require.False(t, ok, "it may still append its leader's batches")
	require.NoError(t, f.ledBy(cluster.NoBroker, 2))
	_, ok = describe(3, 2)
	require.False(t, ok, "it has not seen that epoch")
	log, ok := describe(2, 4)
	require.True(t, ok)
	require.Equal(t, longestlog.Log{Known: true, End: 3, Epochs: []longestlog.Epoch{{Epoch: 1}}}, log)
	require.Zero(t, f.p.LogStartOffset(), "a start past the log end deletes nothing")
	describe(2, 2)
	require.EqualValues(t, 2, f.p.LogStartOffset())
}

func TestTheLastRecordsEpochIsThatOfARecord(t *testing.T) {
	f := followerWith(t, testSettings(), 2)
	check := func(want cluster.LeaderEpoch) {
		t.Helper()
		tail, _, err := f.p.LogTail()
		require.NoError(t, err)
		position, _ := f.p.FetchPosition()
		prepared, err := f.p.Prepare(AppendRequest{Records: f.batch(1)})
		require.NoError(t, err)
		require.Equal(t, []cluster.LeaderEpoch{want, want, want},
			[]cluster.LeaderEpoch{tail, position.LastEpoch, prepared.Arrival.LastEpoch})
	}
	f.lead(2) // it writes nothing
	require.NoError(t, f.ledBy(2, 3))
	check(1)
	f.p.publishLogStart(2)
	check(cluster.NoLeaderEpoch)
}

func TestALaterEpochOfTheSameLeaderIsRecordedBeforeItsFirstRecord(t *testing.T) {
	f := newFixture(t, testSettings())
	f.take(ofThree(1, self))
	f.append(f.batch(1))
	unbroken := ofThree(2, self)
	unbroken.SameLeaderEpochs = 1
	f.take(unbroken)
	epoch, end, err := f.p.EpochEnd(2, 2)
	require.NoError(t, err)
	require.Equal(t, Divergence{2, 1}, Divergence{epoch, end})
}

func TestALeaderOffersALocallyCompactedLogForUpload(t *testing.T) {
	f := tieredLog(t)
	require.NoError(t, f.ledBy(2, 5))
	f.fetch(10, 15)
	f.p.flushers.Wait()
	require.Positive(t, f.p.CompactedBelow())
	offers := 0
	f.p.cfg.OnOffer = func() { offers++ }
	f.p.SetConfig(tieredSettings())
	require.Zero(t, offers, "a follower uploads nothing")
	f.lead(6)
	f.p.SetConfig(tieredSettings())
	require.Equal(t, 2, offers)
}
