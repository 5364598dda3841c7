package controller

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/handover"
	"strandline/metadata/request"
)

// pausingFleet is a fleet whose test answers the handover queries.
type pausingFleet struct {
	*fleet
	log     *strings.Builder
	running ids // the brokers that send heartbeats while time passes
}

func newPausingFleet(t *testing.T, n cluster.BrokerID) *pausingFleet {
	f := &pausingFleet{fleet: newFleet(t, n), log: &strings.Builder{}}
	f.cfg.Logger = slog.New(slog.NewTextHandler(f.log, nil))
	f.manual = true
	f.newController()
	for _, b := range f.img.Brokers() {
		f.boot(b.ID)
		f.running = append(f.running, b.ID)
	}
	return f
}

// ledByTheSecond has broker 2 lead t, of which broker 1 is the preferred replica.
func ledByTheSecond(t *testing.T) *pausingFleet {
	f := newPausingFleet(t, 4)
	f.on(2, 1, 3).must(move(1, 2, 3))
	return f
}

// ledByAnAddedReplica has t on its way from 1, 2 and 3 to 4, 2 and 5. Broker 4 leads already.
func ledByAnAddedReplica(t *testing.T) *pausingFleet {
	f := newPausingFleet(t, 5)
	f.on(1, 2, 3).must(move(4, 2, 5))
	f.inSync(1, 2, 3, 4)
	f.begin(election(request.ElectPreferred))
	f.answer(drained(1, 2, 3, 4))
	f.has("leader=4; adding=[4 5]")
	f.finished = nil
	return f
}

// drained is the progress of a leader whose ISR has all ten records, as have the given followers.
func drained(complete ...cluster.BrokerID) *handover.Progress {
	p := &handover.Progress{Leading: true, End: 10, Replicated: 10}
	for _, id := range complete {
		p.Followers = append(p.Followers, handover.Follower{ID: id, End: 10})
	}
	return p
}

// lagging is the progress of a leader with ten records, whose followers have reached the given offsets.
func lagging(ends map[cluster.BrokerID]cluster.Offset) *handover.Progress {
	p := &handover.Progress{Leading: true, End: 10, Replicated: 10}
	for id, end := range ends {
		p.Followers = append(p.Followers, handover.Follower{ID: id, End: end})
		p.Replicated = min(p.Replicated, end)
	}
	return p
}

// answer answers each question of the oldest query alike, or none of them if progress is nil.
func (f *pausingFleet) answer(progress *handover.Progress) handover.Query {
	f.t.Helper()
	require.NotEmpty(f.t, f.pauses, "no leader was asked to pause")
	q := f.pauses[0]
	f.pauses = f.pauses[1:]
	var answers []handover.Answer
	for _, asked := range q.Questions {
		if progress != nil {
			answers = append(answers, handover.Answer{Partition: asked.Partition, Progress: *progress})
		}
	}
	f.play(f.c.OnPaused(q, answers, f.now))
	return q
}

// stall lets time pass in which the leaders answer only insisting queries. It leaves those open.
func (f *pausingFleet) stall(d time.Duration) {
	for range d / TickInterval {
		f.tickFor(TickInterval, f.running...)
		for len(f.pauses) > 0 && !f.pauses[0].Insist && f.pauses[0].SentAt.Before(f.now) {
			f.answer(nil)
		}
	}
}

// answerInsisting answers the open insisting query, after any others.
func (f *pausingFleet) answerInsisting(progress *handover.Progress) {
	f.t.Helper()
	at := slices.IndexFunc(f.pauses, func(q handover.Query) bool { return q.Insist })
	require.GreaterOrEqual(f.t, at, 0, "the controller does not insist")
	f.pauses = f.pauses[at : at+1]
	f.answer(progress)
}

// begin sends a request that must wait.
func (f *pausingFleet) begin(req request.Request) {
	f.t.Helper()
	out := f.c.Handle(req, f.now)
	require.Nil(f.t, out.Reply)
	require.NotZero(f.t, out.Ticket)
	f.play(out)
}

// outcome returns the error of the first item of the one request that has finished.
func (f *pausingFleet) outcome() error {
	f.t.Helper()
	require.Len(f.t, f.finished, 1)
	return f.finished[0].Result.Errs[0]
}

// stop sends a stopping broker's heartbeat, and reports whether the broker may go.
func (f *pausingFleet) stop(id cluster.BrokerID) bool {
	out := f.c.Handle(request.Heartbeat{Broker: id, Epoch: f.epoch(id), CaughtUpTo: f.index, WantShutdown: true}, f.now)
	f.play(out)
	result, err := out.Reply(f.img)
	require.NoError(f.t, err)
	return result.(request.HeartbeatResult).ShouldShutDown
}

func (f *pausingFleet) insisted() bool {
	return strings.Contains(f.log.String(), "leaders had to move")
}

func TestAPreferredElectionIsAnsweredOnceTheLeaderHasMoved(t *testing.T) {
	f := ledByTheSecond(t)
	f.begin(election(request.ElectPreferred))
	f.has("leader=2")
	require.Empty(t, f.finished)
	require.NotContains(t, f.log.String(), "change their leaders")
	q := f.answer(drained(1, 3))
	require.Equal(t, []handover.Question{{Partition: f.tp(), Successors: ids{1}}}, q.Questions)
	require.EqualValues(t, 2, q.Broker)
	f.has("leader=1; isr=[2 1 3]")
	require.NoError(t, f.outcome())
	require.False(t, f.insisted())
	require.Empty(t, f.c.handovers.byPartition)
}

// A leader with a stalled disk may still be in the earlier epoch.
func TestAQuestionNamesTheLeadersWholeTenure(t *testing.T) {
	f := ledByTheSecond(t)
	f.must(move(1, 2))
	f.begin(election(request.ElectPreferred))
	epoch := f.part().LeaderEpoch
	require.Equal(t, cluster.Tenure{First: epoch - 1, Last: epoch}, f.answer(drained(1)).Questions[0].Tenure())
}

func TestAnAnswerCountsAlthoughTheEpochHasRisenWithinTheTenure(t *testing.T) {
	f := ledByTheSecond(t)
	f.begin(election(request.ElectPreferred))
	f.must(move(1, 2))
	f.answer(drained(1, 3))
	f.has("leader=1")
	require.NoError(t, f.outcome())
}

func TestOnlyACurrentAnswerOfADrainedLeaderCounts(t *testing.T) {
	busy := drained(1, 3)
	busy.Busy = true
	for name, answer := range map[string]func(f *pausingFleet){
		"no answer":             func(f *pausingFleet) { f.answer(nil) },
		"an append runs":        func(f *pausingFleet) { f.answer(busy) },
		"the successor lags":    func(f *pausingFleet) { f.answer(drained(3)) },
		"another follower lags": func(f *pausingFleet) { f.answer(lagging(map[cluster.BrokerID]cluster.Offset{1: 10, 3: 9})) },
		"the question is from an earlier tenure": func(f *pausingFleet) {
			f.pauses[0].Questions[0].LeaderEpoch--
			f.answer(drained(1, 3))
		},
		"the leader may have resumed": func(f *pausingFleet) {
			f.tickFor(handover.ValidFor, f.running...)
			f.answer(drained(1, 3))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := ledByTheSecond(t)
			f.begin(election(request.ElectPreferred))
			answer(f)
			f.has("leader=2")
			f.tickFor(TickInterval, f.running...)
			f.answer(drained(1, 3))
			f.has("leader=1")
			require.NoError(t, f.outcome())
		})
	}
}

func TestAPreferredElectionGivesUpAtItsTimeout(t *testing.T) {
	f := ledByTheSecond(t)
	elect := election(request.ElectPreferred)
	elect.Wait = 5 * time.Second
	f.begin(elect)
	f.stall(elect.Wait - TickInterval)
	require.Empty(t, f.finished)
	f.stall(TickInterval)
	require.ErrorIs(t, f.outcome(), request.ErrPreferredUnavailable)
	f.has("leader=2")
}

func TestALeaderThatHasPausedInVainIsToldToResume(t *testing.T) {
	f := ledByTheSecond(t)
	elect := election(request.ElectPreferred)
	elect.Wait = TickInterval
	f.begin(elect)
	f.tickFor(TickInterval, f.running...)
	require.ErrorIs(t, f.outcome(), request.ErrPreferredUnavailable)
	asked := f.answer(drained(1, 3))
	f.has("leader=2")
	resume := f.answer(nil)
	require.True(t, resume.Resume)
	require.Equal(t, asked.ID, resume.ID)
	require.Equal(t, []handover.Question{{Partition: f.tp(), PartitionEpoch: f.part().PartitionEpoch}}, resume.Questions)
	require.Empty(t, f.pauses)

	f.begin(election(request.ElectPreferred))
	require.NotEqual(t, asked.ID, f.answer(drained(1, 3)).ID)
	require.Empty(t, f.pauses, "this pause must last until the election arrives")
}

func TestAWaitingElectionEndsWithItsSubject(t *testing.T) {
	f := ledByTheSecond(t)
	f.begin(election(request.ElectPreferred))
	f.fence(1)
	require.ErrorIs(t, f.outcome(), request.ErrPreferredUnavailable)

	f = ledByTheSecond(t)
	f.begin(election(request.ElectPreferred))
	f.must(request.DeleteTopics{Topics: []request.TopicRef{{Name: "t"}}})
	f.stall(TickInterval)
	require.ErrorIs(t, f.outcome(), request.ErrUnknownTopic)
	require.Empty(t, f.c.handovers.byPartition)
}

func TestAFailedLeaderIsNotWaitedFor(t *testing.T) {
	for name, fail := range map[string]func(f *pausingFleet){
		"dead": func(f *pausingFleet) { f.fence(2) },
		"hung disk": func(f *pausingFleet) {
			f.must(request.Heartbeat{Broker: 2, Epoch: f.epoch(2), CaughtUpTo: f.index, Condition: cluster.Unhealthy})
			f.tickFor(TickInterval)
		},
		"failed log directory": func(f *pausingFleet) {
			f.must(request.Heartbeat{Broker: 2, Epoch: f.epoch(2), CaughtUpTo: f.index, OfflineDirs: f.machine(2).LogDirs})
		},
		"no role": func(f *pausingFleet) { f.answer(&handover.Progress{}) },
	} {
		t.Run(name, func(t *testing.T) {
			f := ledByTheSecond(t)
			f.begin(election(request.ElectPreferred))
			fail(f)
			f.has("leader=1")
			require.NoError(t, f.outcome())
		})
	}
}

func TestAStopWaitsForItsHandovers(t *testing.T) {
	f := newPausingFleet(t, 3)
	f.on(1, 2, 3)
	require.False(t, f.stop(1))
	f.has("leader=1; isr=[1 2 3]")
	require.Equal(t, ids{2, 3}, f.answer(drained(2, 3)).Questions[0].Successors)
	f.has("leader=2; isr=[2 3]")
	require.True(t, f.stop(1))
	require.False(t, f.insisted())
}

func TestTheLeaderPausesBeforeAStopTakesItsPartitionBelowMinISR(t *testing.T) {
	for name, end := range map[string]func(f *pausingFleet){
		"answer": func(f *pausingFleet) {
			f.answer(drained(2))
			resume := f.answer(nil)
			require.True(f.t, resume.Resume)
			require.Equal(f.t, f.part().PartitionEpoch, resume.Questions[0].PartitionEpoch)
		},
		"no answer":         func(f *pausingFleet) { f.tickFor(stopPatience+insistingWait, 1) },
		"the follower dies": func(f *pausingFleet) { f.fence(2) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newPausingFleet(t, 3)
			f.on(1, 2, 3)
			require.True(t, f.stop(3), "the partition can spare one follower")
			require.Empty(t, f.pauses)
			require.False(t, f.stop(2))
			f.has("leader=1; isr=[1 2]")
			end(f)
			f.has("leader=1; isr=[1]; elr=[2]")
			require.True(t, f.stop(2))
		})
	}
}

func TestAllBrokersCanStopAtOnce(t *testing.T) {
	f := newPausingFleet(t, 3)
	f.on(1, 2, 3)
	require.False(t, f.stop(1))
	require.True(t, f.stop(2))
	require.False(t, f.stop(3))
	f.has("leader=1; isr=[1 3]")
	f.answer(drained(2, 3))
	f.has("leader=1; isr=[1]")
	require.True(t, f.stop(1))
	require.True(t, f.stop(3))
}

func TestAStopInsistsOnTheFollowerWithTheMostRecords(t *testing.T) {
	for end, event := range map[cluster.Offset]string{10: "lack_records=0", 9: "lack_records=1"} {
		f := newPausingFleet(t, 3)
		f.on(1, 2, 3)
		f.stop(1)
		f.stall(stopPatience - TickInterval)
		require.False(t, slices.ContainsFunc(f.pauses, func(q handover.Query) bool { return q.Insist }))
		f.stall(TickInterval)
		f.answerInsisting(lagging(map[cluster.BrokerID]cluster.Offset{2: 3, 3: end}))
		f.has("leader=3; isr=[2 3]")
		require.Contains(t, f.log.String(), event+" example=t-0")
		require.True(t, f.stop(1))
	}
}

func TestTheSuccessorOfABusyLeaderMayLackRecords(t *testing.T) {
	f := newPausingFleet(t, 3)
	f.on(1, 2, 3)
	f.stop(1)
	f.stall(stopPatience)
	busy := drained(2, 3)
	busy.Busy = true
	f.answerInsisting(busy)
	require.Contains(t, f.log.String(), "successor_may_lack_records=1")
}

func TestAStopEndsAfterTwoSecondsWithoutAnyAnswer(t *testing.T) {
	f := newPausingFleet(t, 3)
	f.must(creation("t", 9*waveSize, 3))
	f.stop(1)
	f.tickFor(2*time.Second-2*TickInterval, f.running...)
	require.Len(t, f.leaders(), 3)
	require.False(t, f.stop(1))
	require.Len(t, f.pauses, 2)
	require.Len(t, f.pauses[1].Questions, 3*waveSize, "the insisting query has them all")
	f.tickFor(TickInterval, f.running...)
	require.Len(t, f.leaders(), 2)
	require.True(t, f.insisted())
	require.True(t, f.stop(1))
}

func TestALeaderAloneInItsISRWaitsForTheEligibleReplica(t *testing.T) {
	f := newPausingFleet(t, 3)
	f.on(1, 2, 3).inSync(1)
	f.has("isr=[1]; elr=[2 3]")
	f.stop(1)
	require.Equal(t, ids{2, 3}, f.answer(drained()).Questions[0].Successors)
	f.has("leader=1")
	f.tickFor(TickInterval, f.running...)
	f.answer(drained(3))
	f.has("leader=3")
	require.False(t, f.insisted())
}

func TestANewControllerTakesStopsAndReassignmentsUp(t *testing.T) {
	for _, change := range []func(f *pausingFleet){
		func(f *pausingFleet) { f.stop(1) },
		func(f *pausingFleet) { f.must(move(2, 3)) },
	} {
		f := newPausingFleet(t, 3)
		f.on(1, 2, 3)
		change(f)
		f.pauses = nil
		f.newController()
		f.beat(2, 3)
		f.has("leader=1")
		f.answer(drained(2, 3))
		f.has("leader=2")
	}
}

func TestAStopWaitsForFollowersThatANewControllerHasYetToHear(t *testing.T) {
	f := newPausingFleet(t, 3)
	f.on(1, 2, 3)
	f.newController()
	require.False(t, f.stop(1))
	f.has("leader=1; isr=[1 2 3]")
	f.beat(2, 3)
	f.answer(drained(2, 3))
	f.has("leader=2")
	require.True(t, f.stop(1))
}

func TestAStopEndsIfItsFollowersAreNeverHeard(t *testing.T) {
	f := newPausingFleet(t, 3)
	f.on(1, 2, 3)
	f.newController()
	require.False(t, f.stop(1))
	f.tickFor(stopPatience + insistingWait)
	require.True(t, f.stop(1))
	f.has("leader=-1")
}

func TestARepeatedPartitionWaitsOnlyOnce(t *testing.T) {
	f := ledByTheSecond(t)
	elect := election(request.ElectPreferred)
	elect.Partitions = slices.Repeat(elect.Partitions, 3)
	f.begin(elect)
	for _, h := range f.c.handovers.byPartition {
		require.Len(t, h.wishes, 1, "each draft pursues all wishes, so the work would grow with their square")
	}
	f.answer(drained(1, 3))
	require.NoError(t, f.outcome())
	require.ErrorIs(t, f.finished[0].Result.Errs[2], request.ErrElectionNotNeeded)

	f = ledByTheSecond(t)
	f.begin(elect)
	f.stall(defaultRequestWait + TickInterval)
	require.ErrorIs(t, f.outcome(), request.ErrPreferredUnavailable)
	require.ErrorIs(t, f.finished[0].Result.Errs[2], request.ErrPreferredUnavailable)

	f = ledByAnAddedReplica(t)
	cancel := move()
	cancel.Partitions = slices.Repeat(cancel.Partitions, 3)
	f.begin(cancel)
	f.answer(drained(1, 2, 3))
	require.NoError(t, f.outcome())
	require.ErrorIs(t, f.finished[0].Result.Errs[2], request.ErrNoReassignment)
}

func TestAReassignmentThatRemovesTheLeaderWaitsAndThenInsists(t *testing.T) {
	f := newPausingFleet(t, 4)
	f.on(1, 2, 3).must(move(2, 3, 4))
	require.Empty(t, f.pauses, "the copy is not complete")
	f.stall(time.Minute)
	f.inSync(1, 2, 3, 4)
	f.stall(movePatience - TickInterval)
	f.has("leader=1; removing=[1]")
	require.False(t, slices.ContainsFunc(f.pauses, func(q handover.Query) bool { return q.Insist }))
	f.stall(TickInterval)
	f.answerInsisting(lagging(map[cluster.BrokerID]cluster.Offset{2: 3, 3: 3, 4: 10}))
	f.has("leader=4; replicas=[2 3 4]")
	require.True(t, f.insisted())
}

func TestAStoppingLeaderDoesNotCompleteAReassignment(t *testing.T) {
	f := newPausingFleet(t, 4)
	f.on(1, 2, 3).must(move(1, 4))
	f.stop(1)
	f.inSync(1, 2, 3, 4)
	f.answer(drained(2, 3, 4))
	f.has("isr=[2 3 4]; removing=[2 3]")
}

func TestACancellationTakesTheLeadershipBackByAHandover(t *testing.T) {
	f := ledByAnAddedReplica(t)
	f.begin(move())
	f.inSync(1, 2, 3, 4, 5)
	f.has("leader=4; adding=[4 5]") // the move must not complete meanwhile
	require.ElementsMatch(t, ids{1, 2, 3}, f.answer(drained(1, 2, 3)).Questions[0].Successors)
	f.has("leader=2; replicas=[2 1 3]; adding=[]")
	require.NoError(t, f.outcome())
}

func TestACancellationInsistsBeforeItsTimeout(t *testing.T) {
	f := ledByAnAddedReplica(t)
	cancel := move()
	cancel.Wait = 5 * time.Second
	f.begin(cancel)
	f.stall(cancel.Wait - time.Second)
	f.has("leader=4")
	f.stall(time.Second)
	f.has("replicas=[2 1 3]")
	require.NoError(t, f.outcome())
	require.True(t, f.insisted())
}

func TestANewTargetEndsAWaitingCancellation(t *testing.T) {
	f := ledByAnAddedReplica(t)
	f.begin(move())
	f.must(move(4, 5, 1))
	require.ErrorIs(t, f.outcome(), request.ErrInvalidAssignment)
	f.answer(drained(1, 2, 3))
	f.has("leader=4; removing=[2 3]")
}

func TestACancellationOutlastsTheStopOfItsLeader(t *testing.T) {
	f := ledByAnAddedReplica(t)
	f.begin(move())
	f.stop(4)
	f.answer(drained(1, 2, 3))
	f.has("replicas=[2 1 3]")
	require.NoError(t, f.outcome())
	require.True(t, f.stop(4))
}

func TestTheControllersOwnCancellationHandsOverToo(t *testing.T) {
	f := newPausingFleet(t, 4)
	f.on(1, 2, 3).must(request.Drain{Broker: 1})
	f.wait(2 * time.Second)
	f.has("adding=[4]")
	f.inSync(1, 2, 3, 4)
	f.has("leader=1; adding=[4]")
	f.must(request.Drain{Broker: 1, Cancel: true})
	f.tick()
	f.has("leader=1; replicas=[1 2 3]")

	// Two replicas move, and the first to arrive has become the leader.
	f = newPausingFleet(t, 5)
	f.on(1, 2, 3).must(request.Drain{Broker: 1})
	f.must(request.Drain{Broker: 2})
	f.wait(2 * time.Second)
	f.has("adding=[4 5]")
	first := f.part().Replicas[0]
	f.inSync(1, 2, 3, first)
	f.begin(election(request.ElectPreferred))
	f.answer(drained(2, 3, first))
	f.must(request.Drain{Broker: 1, Cancel: true})
	f.must(request.Drain{Broker: 2, Cancel: true})
	f.tick()
	require.Equal(t, first, f.part().Leader)
	f.answer(drained(1, 2, 3))
	f.tick()
	f.has("replicas=[1 2 3]; adding=[]")
	require.Empty(t, f.status().Moving)
}

func TestLeadersMoveInWaves(t *testing.T) {
	f := newPausingFleet(t, 2)
	f.must(creation("t", 5*waveSize, 2))
	f.fence(1)
	f.boot(1)
	f.catchUp()
	f.tickFor(f.cfg.Broker.LeaderBalanceEvery, f.running...)
	require.NotContains(t, f.log.String(), "moved back")
	for _, size := range []int{waveSize, waveSize, waveSize / 2} {
		require.Len(t, f.pauses, 1)
		require.Len(t, f.answer(drained(1)).Questions, size)
	}
	require.Empty(t, f.pauses)
	require.Equal(t, []int{5 * waveSize / 2, 5 * waveSize / 2}, f.leaders())
	require.Equal(t, 3, strings.Count(f.log.String(), "moved back"))
}

func TestLaggingPartitionsGoToTheEndOfTheLine(t *testing.T) {
	f := newPausingFleet(t, 2)
	f.must(creation("t", 4*waveSize, 2))
	f.stop(1)
	first := f.answer(nil)
	require.Empty(t, f.pauses, "a call that fails at once is not repeated at once")
	f.tickFor(TickInterval, f.running...)
	require.NotContains(t, f.answer(drained(2)).Questions, first.Questions[0])
	require.Equal(t, first.Questions, f.answer(drained(2)).Questions)
}

func TestARebalanceWaitsForItsElectionsButEnds(t *testing.T) {
	for _, answers := range []bool{true, false} {
		f := newPausingFleet(t, 3)
		f.must(creation("t", 3, 3))
		f.fence(1)
		f.boot(1)
		f.catchUp()
		f.c.balanced = f.now.Add(time.Hour)
		f.must(request.Rebalance{})
		f.wait(finalElectionsPatience / 2)
		require.True(t, f.status().Rebalancing)
		if answers {
			f.answer(nil)
			f.answer(drained(1, 2, 3))
			f.tick()
			require.Equal(t, []int{1, 1, 1}, f.leaders())
		} else {
			f.wait(finalElectionsPatience)
			require.Equal(t, 1, strings.Count(f.log.String(), "leaves some leaders"))
		}
		require.False(t, f.status().Rebalancing)
	}
}
