package mirror

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

func TestPatternsMatchWholeNames(t *testing.T) {
	s, err := NewSelection("a|b.*|_.*", "bad", "")
	require.NoError(t, err)
	for name, want := range map[string]bool{
		"a":                   true,
		"ab":                  false,
		"bad":                 false,
		"badge":               true,
		"_schemas":            true,
		"__consumer_offsets":  false,
		"__amazon_msk_canary": false,
		cluster.SchemasTopic:  false,
	} {
		require.Equal(t, want, s.Topic(name), name)
	}
	require.True(t, s.Group("any\ngroup"))
	_, err = NewSelection("a)|(b", "", "")
	require.Error(t, err)
}

func TestASilentSourceLeavesNothingCaughtUpOrEqual(t *testing.T) {
	topic := exactCopy().Topics[0]
	require.Equal(t, TopicCaughtUp, topic.Status(States{orders0: {}}, false).State)
	require.Equal(t, TopicWaiting, topic.Status(States{orders0: {LagSeconds: 20}}, false).State)
	require.Equal(t, []GroupStatus{{State: GroupUnknown}, {State: GroupMoved}},
		WithoutComparison([]GroupStatus{{State: GroupEqual}, {State: GroupMoved}}))
}

func TestATopicIsAsLateAsItsLatestPartition(t *testing.T) {
	began := time.Unix(1000, 0)
	topic := Topic{
		Name:            "t",
		Leaders:         []cluster.BrokerID{1, 2},
		Compacted:       true,
		DeleteRetention: time.Hour,
		SyncedAt:        began,
	}
	require.False(t, topic.SyncDue(began.Add(14*time.Minute)))
	require.True(t, topic.SyncDue(began.Add(15*time.Minute)))

	states := States{{"t", 1}: {Lag: 5, LagSeconds: 2, SyncedAt: began.Add(time.Minute)}}
	_, advanced := topic.NextSyncedAt(states)
	s := topic.Status(states, false)
	require.Equal(t, []any{false, TopicWaiting, int64(-1), -1.0}, []any{advanced, s.State, s.Lag, s.LagSeconds},
		"one leader is silent")

	states[Partition{"t", 0}] = PartitionState{
		Lag:        1,
		LagSeconds: 1,
		SyncedAt:   began.Add(time.Hour),
		OpenTxns:   []OpenTxn{{Since: began}},
	}
	at, advanced := topic.NextSyncedAt(states)
	s = topic.Status(states, false)
	require.Equal(t, []any{true, began.Add(time.Minute), TopicCopying, int64(6), 2.0},
		[]any{advanced, at, s.State, s.Lag, s.LagSeconds})

	require.Equal(t, "transaction-hangs", codesOf(topic.Warnings(states, began.Add(time.Hour))))
	topic.DeleteRetention = time.Minute
	require.Equal(t, "tombstones-may-be-missed", codesOf(topic.Warnings(states, began)))
}

func TestAPatternThatMatchesNothingIsNoted(t *testing.T) {
	s, err := NewSelection("order", "", "g1,g2")
	require.NoError(t, err)
	require.Contains(t, s.UnmatchedTopics([]string{"orders"})[0].Text, "--topics 'order' matches nothing")
	require.Contains(t, s.UnmatchedGroups([]string{"g1", "g2"})[0].Text, "--groups 'g1,g2' matches nothing")
	require.Empty(t, s.UnmatchedTopics([]string{"a", "order"}))
	require.Empty(t, s.UnmatchedGroups([]string{"g1,g2"}))
	s, err = NewSelection("", "", "")
	require.NoError(t, err)
	require.Empty(t, s.UnmatchedGroups(nil))
}

func TestTheTimeBehindIsUnknownWithoutASourceEnd(t *testing.T) {
	s := exactCopy().Topics[0].Status(States{orders0: {SourceEnd: -1, Lag: -1, LagSeconds: 0.2}}, false)
	require.Equal(t, []float64{-1, -1}, []float64{s.LagSeconds, s.Partitions[0].LagSeconds})
}

func TestSkippedOffsetsShowWithoutALeader(t *testing.T) {
	topic := exactCopy().Topics[0]
	topic.Skipped = map[int32]request.SkippedOffsets{0: {Ranges: []request.OffsetRange{{From: 100, To: 1000}}}}
	require.EqualValues(t, 900, topic.Status(nil, false).Partitions[0].Skipped)
	require.EqualValues(t, 950, topic.Status(States{orders0: {Skipped: 950}}, false).Partitions[0].Skipped)
}

func TestATopicThatTheSourceHasDeletedHasNoLag(t *testing.T) {
	topic := exactCopy().Topics[0]
	topic.DeletedAtSource = true
	states := States{orders0: {Lag: 7, LagSeconds: 900, StalledSeconds: 900, Reason: "no such topic"}}
	require.Equal(t, TopicStatus{
		Name:       "orders",
		State:      TopicDeleted,
		Reason:     "the source has deleted it before its last 7 or more offsets were copied",
		Partitions: []PartitionLag{{Leader: 1}},
	}, topic.Status(states, false))

	topic.Stopped = "it was created again"
	require.Equal(t, TopicStopped, topic.Status(states, false).State)
}
