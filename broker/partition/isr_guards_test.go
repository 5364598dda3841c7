package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/bucket/bundle"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

func TestAFetchOutsideTheLogIsNoProgress(t *testing.T) {
	f := newFixture(t, testSettings())
	f.take(ofThree(1, self, 2))
	ack := f.submit(f.batch(2))
	require.ErrorIs(t, errOf(f.p.Read(fetchBy(2, 3))), ErrOffsetOutOfRange)
	require.False(t, answered(ack))
	require.Zero(t, f.p.HighWatermark())
}

func TestAFetchIsNoProgressOnceItsLeadershipHasEnded(t *testing.T) {
	f := newFixture(t, testSettings())
	f.take(ofThree(1, self, 2))
	f.submit(f.batch(2))
	checked := f.p.role.Load()
	f.p.Resign()
	require.ErrorIs(t, errOf(f.p.recordFollowerFetch(checked, fetchBy(2, 2), 0)), ErrNotLeader)
	f.take(ofThree(2, self, 2))
	require.ErrorIs(t, errOf(f.p.recordFollowerFetch(checked, fetchBy(2, 2), 0)), ErrNotLeader)
	require.Zero(t, f.p.HighWatermark())
}

func TestALeaderForgetsTheProgressOfARestartedFollower(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		c.write(a, 1)
		c.fetch(2, b)
		b.epoch++
		_, err := a.Read(ReadRequest{Offset: 9, LastFetchedEpoch: -1, Replica: b.id, ReplicaEpoch: b.epoch})
		require.ErrorIs(t, err, ErrOffsetOutOfRange)
		c.fetch(2, z)
		require.Zero(t, a.HighWatermark(), "the follower may have lost the record")
	})
}

func TestAFollowerJoinsTheISROnlyWithAllThatMayBeAcknowledged(t *testing.T) {
	log := leaderOffsets{start: 2, epochStart: 6, highWatermark: 4, end: 9}
	later := log
	later.highWatermark = 8
	for _, c := range []struct {
		name     string
		follower follower
		log      leaderOffsets
		want     bool
	}{
		{"at the start of the epoch", follower{hasFetched: true, start: 2, end: 6}, log, true},
		{"below the start of the epoch", follower{hasFetched: true, start: 2, end: 5}, log, false},
		{"below the high watermark", follower{hasFetched: true, start: 2, end: 7}, later, false},
		{"with deleted records", follower{hasFetched: true, start: 1, end: 9}, log, false},
		{"without a fetch", follower{start: 2, end: 9}, log, false},
	} {
		require.Equal(t, c.want, c.follower.caughtUp(c.log), c.name)
	}
}

func TestAFencedBrokerIsNotProposedForTheISR(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, _ *member) {
		c.setISR(a.id)
		c.tellAll()
		a.cfg.Broker = func(cluster.BrokerID) (cluster.BrokerEpoch, bool) { return b.epoch, false }
		c.fetch(2, b)
		require.Empty(t, c.proposals)
	})
}

func TestAMemberThatKeepsFetchingBelowTheHighWatermarkLeavesTheISRSoon(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		c.write(a, 1)
		c.settle()
		c.open(z, disktest.NewCrash(1), Checkpoints{})
		c.tell(z)
		c.ask(z, 1)
		a.CheckISR(time.Now(), testLag)
		c.wait(belowWatermarkTimeout + 1)
		a.CheckISR(time.Now(), testLag)
		require.Equal(t, []cluster.BrokerID{a.id, b.id}, c.takeProposal().ISR)
	})
}

func TestTheHighWatermarkWaitsOnlyForAFollowerThatCanDoWithoutIt(t *testing.T) {
	for _, c := range []struct {
		name   string
		bucket bool
		isr    []cluster.BrokerID
		want   bool
	}{
		{"a member", false, []cluster.BrokerID{self, 2}, true},
		{"a member of a bucket topic", true, []cluster.BrokerID{self, 2}, false},
		{"a follower outside the ISR", false, []cluster.BrokerID{self, 3}, false},
	} {
		settings := testSettings()
		settings.Bucket = c.bucket
		f := newFixture(t, settings)
		l := ofThree(1, c.isr...)
		f.take(l)
		require.Equal(t, c.want, f.serve(fetchBy(2, 0)).WatermarkMayWait, c.name)
		l.MinISR = 2
		f.take(l)
		require.False(t, f.serve(fetchBy(2, 0)).WatermarkMayWait, "the next leader would be below min ISR")
	}
}

func TestBundleReferencesEndWithTheLeadership(t *testing.T) {
	f := newFixture(t, testSettings())
	f.take(ofThree(1, self, 2))
	forward := func() {
		b := f.batch(1, idempotent(7, 0, 0))
		span := bundle.Span{Length: len(b)}
		at := bundle.Location{Spans: map[cluster.BrokerID]bundle.Span{2: span, 3: span}, Length: len(b)}
		_, _, err := f.p.Append(AppendRequest{Records: b, CurrentLeaderEpoch: 1, Forwarded: &Forwarded{Bundled: at}})
		require.NoError(t, err)
	}
	references := func(id cluster.BrokerID, offset cluster.Offset) []BundleReference {
		req := fetchBy(id, offset)
		req.TakesReferences = true
		return f.serve(req).References
	}
	forward()
	forward() // a duplicate, whose header still has offset 0
	require.Len(t, f.p.mu.references, 1)
	require.Len(t, references(2, 0), 1)
	require.Empty(t, f.serve(fetchBy(2, 0)).References, "this follower cannot read bundles")
	require.Empty(t, references(3, 0), "a follower outside the ISR gets bytes")

	require.NoError(t, f.ledBy(2, 2))
	require.NoError(t, f.cutAt(0))
	f.receive(Fetched{Records: f.stored(0, 2, 1)})
	f.take(ofThree(3, self, 2))
	require.Empty(t, references(2, 0), "another batch has that offset now")
}

func TestProgressFromAnEarlierLeadershipDoesNotCount(t *testing.T) {
	f := newFixture(t, testSettings())
	f.take(ofThree(1, self, 2, 3))
	f.submit(f.batch(2))
	f.serve(fetchBy(2, 2))
	f.take(ofThree(3, self, 2)) // broker 2 may have truncated its log in epoch 2
	require.Zero(t, f.p.HighWatermark())
}

// trackerWithAProposal has proposed broker 2 for the ISR, in leader epoch 1 and partition epoch 0.
func trackerWithAProposal(t *testing.T) *isrTracker {
	tracker := &isrTracker{}
	tracker.applyLeadership(ofThree(1, self), startTime)
	tracker.find(2).hasFetched = true
	require.Equal(t, []cluster.BrokerID{self, 2}, proposeAt(tracker, startTime))
	return tracker
}

func proposeAt(tracker *isrTracker, now time.Time) []cluster.BrokerID {
	eligible := func(cluster.BrokerID, cluster.BrokerEpoch) bool { return true }
	return tracker.propose([]cluster.BrokerID{self}, nil, leaderOffsets{}, eligible, now)
}

func TestAProposedFollowerCountsUntilThePartitionEpochChanges(t *testing.T) {
	tracker, l := trackerWithAProposal(t), ofThree(1, self)
	tracker.applyLeadership(l, startTime)
	require.Zero(t, tracker.replicatedOffset(9))
	l.PartitionEpoch++
	tracker.applyLeadership(l, startTime)
	require.EqualValues(t, 9, tracker.replicatedOffset(9))
}

func TestNoFollowerIsAddedWhileAProposalIsInDoubt(t *testing.T) {
	tracker, later := trackerWithAProposal(t), startTime.Add(time.Hour)
	tracker.find(3).hasFetched = true
	tracker.proposalFailed(0, 0, startTime)
	tracker.proposalFailed(1, 7, startTime)
	require.Nil(t, proposeAt(tracker, later), "those answers were to other proposals")
	tracker.proposalFailed(1, 0, startTime)
	require.Equal(t, []cluster.BrokerID{self}, proposeAt(tracker, later))
}

func TestALaterEpochOfTheSameLeaderForgetsFollowersOutsideTheISR(t *testing.T) {
	tracker := trackerWithAProposal(t)
	tracker.find(3).hasFetched = true
	tracker.advanceLeaderEpoch(2)
	require.True(t, tracker.find(2).hasFetched)
	require.False(t, tracker.find(3).hasFetched, "it may have been removed, and added again with an empty log")
}

func TestAMemberWithEveryCommittedRecordMayLagForTheWholeLimit(t *testing.T) {
	log := leaderOffsets{highWatermark: 4, end: 9}
	require.Equal(t, testLag, (&follower{hasFetched: true, end: 4}).allowedLag(log, testLag))
	require.Equal(t, testLag, (&follower{}).allowedLag(log, testLag))
}

func TestOnlyAnEmptyFollowerThatCannotBeElectedMustStartAtTheLeadersStart(t *testing.T) {
	f := followerWith(t, testSettings(), 3)
	f.take(ofThree(2, self, 2))
	empty := fetchBy(2, 3)
	empty.ReplicaLogStart = 3
	f.serve(empty)
	empty.Replica = 3
	require.ErrorIs(t, errOf(f.p.Read(empty)), ErrOffsetOutOfRange)
	empty.LastFetchedEpoch = 1
	f.serve(empty)
}

func TestIdleTimeIsNoLag(t *testing.T) {
	tracker, log := &isrTracker{}, leaderOffsets{}
	tracker.applyLeadership(ofThree(1, self, 2), startTime)
	member := tracker.find(2)
	member.hasFetched = true
	tracker.scheduleCheck(log, testLag)
	member.catchUpTarget = 1
	log.end = 1
	later := startTime.Add(time.Hour)
	require.Empty(t, tracker.laggingFollowers(log, testLag, later))
	tracker.scheduleCheck(log, testLag)
	require.Equal(t, []cluster.BrokerID{2}, tracker.laggingFollowers(log, testLag, later.Add(testLag+1)))
}
