package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/longestlog"
	"strandline/metadata/request"
)

// answerLog answers a broker's oldest query with a log of epoch 0, and returns the question.
func (f *fleet) answerLog(id cluster.BrokerID, start, end cluster.Offset) longestlog.Question {
	f.t.Helper()
	at := slices.IndexFunc(f.queries, func(q longestlog.Query) bool { return q.Broker == id })
	require.GreaterOrEqual(f.t, at, 0, "broker %d was not asked", id)
	q := f.queries[at]
	f.queries = slices.Delete(f.queries, at, at+1)
	log := longestlog.Log{Known: true, Start: start, End: end, Epochs: []longestlog.Epoch{{Start: start}}}
	f.play(f.c.OnLogs(q, []longestlog.Answer{{Question: q.Questions[0], Log: log}}, f.now))
	return q.Questions[0]
}

// answerWithEqualLogs answers all open queries alike, so that the last leader is elected.
func (f *fleet) answerWithEqualLogs() {
	for len(f.queries) > 0 {
		q := f.queries[0]
		f.queries = f.queries[1:]
		var answers []longestlog.Answer
		for _, question := range q.Questions {
			answers = append(answers, longestlog.Answer{Question: question, Log: longestlog.Log{Known: true}})
		}
		f.play(f.c.OnLogs(q, answers, f.now))
	}
}

func (f *fleet) tickFor(d time.Duration, running ...cluster.BrokerID) {
	for range d / TickInterval {
		f.now = f.now.Add(TickInterval)
		f.beat(running...)
		f.play(f.c.Tick(f.now))
	}
}

// beginMending takes the topic offline, as a recovery does if the store is ahead of it.
func (f *fleet) beginMending() {
	var topic request.RecoveredTopic
	topic.ID = f.tp().Topic
	f.must(request.RecoverTopics{Topics: []request.RecoveredTopic{topic}})
}

func (f *fleet) endMending() {
	f.must(request.EaseHolds{Topics: []cluster.TopicID{f.tp().Topic}, To: cluster.HoldDeletion})
}

// Each case begins after a crash of all brokers, when all but the last leader have returned.
func TestLongestLogIsElected(t *testing.T) {
	for name, run := range map[string]func(*testing.T, *fleet){
		"once the last leader is back and all have answered": func(t *testing.T, f *fleet) {
			f.tickFor(time.Minute, 2, 3)
			require.Empty(t, f.queries)
			f.boot(1)
			f.must(setting(uncleanElectionConfigKey, "true"))
			f.answerLog(1, 0, 100)
			f.answerLog(2, 0, 900)
			f.has("leader=-1")
			f.answerLog(3, 0, 1000)
			f.has("leader=3; isr=[3]; elr=[]; last=[]")
		},
		"without a replica that stays silent": func(t *testing.T, f *fleet) {
			f.boot(1)
			f.answerLog(1, 0, 100)
			f.answerLog(2, 0, 900)
			f.tickFor(4*time.Second, 1, 2, 3)
			f.has("leader=-1")
			require.Len(t, f.queries, 1, "a broker gets one query at a time")
			f.tickFor(time.Second, 1, 2, 3)
			f.has("leader=2")
		},
		"if it starts a little later": func(_ *testing.T, f *fleet) {
			f.fence(3)
			f.boot(1)
			f.answerLog(1, 0, 100)
			f.answerLog(2, 0, 100)
			f.tickFor(3*time.Second, 1, 2)
			f.boot(3)
			f.answerLog(3, 0, 200)
			f.has("leader=3")
		},
		"after it has raised its log start": func(t *testing.T, f *fleet) {
			f.boot(1)
			f.answerLog(1, 50, 100)
			f.answerLog(2, 0, 900)
			f.answerLog(3, 50, 100)
			f.tickFor(TickInterval)
			f.has("leader=-1")
			require.EqualValues(t, 50, f.answerLog(2, 50, 900).LogStart)
			f.has("leader=2")
		},
		"by a new controller": func(_ *testing.T, f *fleet) {
			f.boot(1)
			f.queries = nil
			f.newController()
			f.beat(1, 2, 3)
			f.answerLog(1, 0, 100)
			f.answerLog(2, 0, 900)
			f.answerLog(3, 0, 100)
			f.has("leader=2")
		},
		"not by answers from before a restart": func(_ *testing.T, f *fleet) {
			f.boot(1)
			f.answerLog(2, 0, 900)
			f.boot(2)
			f.boot(3)
			f.answerLog(3, 0, 900)
			f.answerLog(1, 0, 100)
			f.tickFor(5*time.Second, 1, 2, 3)
			f.has("leader=1")
		},
		"not on another disk": func(t *testing.T, f *fleet) {
			f.fence(3)
			f.wipe(3)
			f.boot(3)
			f.boot(1)
			require.Len(t, f.queries, 2)
			f.answerLog(1, 0, 100)
			f.answerLog(2, 0, 100)
			f.has("leader=1")
		},
		"not in place of an eligible leader replica": func(_ *testing.T, f *fleet) {
			f.machine(1).PreviousEpoch = f.epoch(1)
			f.boot(1)
			f.has("leader=1")
		},
		"at the end of a recovery too": func(_ *testing.T, f *fleet) {
			f.beginMending()
			f.boot(1)
			f.endMending()
			f.has("leader=-1")
			f.answerLog(1, 0, 100)
			f.answerLog(2, 0, 900)
			f.answerLog(3, 0, 100)
			f.has("leader=2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, 3).on(1, 2, 3)
			f.fence(2, 3, 1)
			f.boot(2)
			f.boot(3)
			run(t, f)
			require.Empty(t, f.c.comparisons.byPartition)
		})
	}
}

func TestTheMetadataShowsAComparison(t *testing.T) {
	for _, wiped := range []bool{false, true} {
		f := newFleet(t, 3).on(1, 2, 3)
		shown := func() bool {
			_, p, _ := f.img.Partition(f.tp())
			return f.img.AwaitsLogComparison(p)
		}
		f.fence(2, 3, 1)
		f.boot(2)
		f.boot(3)
		require.False(t, shown(), "the last leader is down")
		if wiped {
			f.wipe(1)
		}
		f.boot(1)
		require.Equal(t, !wiped, shown())
		f.tickFor(longestlog.WaitMax, 1, 2, 3)
		require.False(t, shown())
	}
}

// comparingLogs returns three brokers that were asked for their logs after a crash. Broker 1 led last.
func comparingLogs(t *testing.T) *fleet {
	f := newFleet(t, 3).on(1, 2, 3)
	f.fence(2, 3, 1)
	f.boot(2)
	f.boot(3)
	f.boot(1)
	return f
}

func TestALogThatStillHasDeletedRecordsIsNotElectedAtTheDeadline(t *testing.T) {
	f := comparingLogs(t)
	f.answerLog(1, 50, 100)
	f.answerLog(2, 0, 900)
	f.answerLog(3, 50, 200)
	f.tickFor(longestlog.WaitMax, 1, 2, 3)
	f.has("leader=3")
}

func TestALogThatTheLastLeaderWroteNeedsNoOffsetInCommon(t *testing.T) {
	f := comparingLogs(t)
	require.EqualValues(t, 1, f.part().LeaderEpoch, "broker 1 led in epoch 0")
	f.answerLog(1, 0, 100)
	f.answerLog(2, 500, 900)
	f.answerLog(3, 0, 100)
	f.has("leader=2")
}

func TestAnswersAboutAnEarlierStateOfThePartitionAreIgnored(t *testing.T) {
	for _, outdate := range []func(*longestlog.Question){
		func(q *longestlog.Question) { q.LeaderEpoch-- },
		func(q *longestlog.Question) { q.PartitionEpoch-- },
	} {
		f := comparingLogs(t)
		f.answerLog(1, 0, 100)
		f.answerLog(2, 0, 200)
		outdate(&f.queries[0].Questions[0])
		f.answerLog(3, 0, 900)
		f.has("leader=-1")
		f.tickFor(TickInterval, 1, 2, 3)
		f.answerLog(3, 0, 100)
		f.has("leader=2")
	}
}

func TestARecoveryReturnsAPartitionToItsLastLeader(t *testing.T) {
	f := newFleet(t, 3).on(1, 2, 3)
	f.fence(1)
	f.boot(1)
	f.has("leader=2")
	f.inSync(1, 2, 3)
	f.beginMending()
	f.has("leader=-1")
	f.endMending()
	f.has("leader=2")
}
