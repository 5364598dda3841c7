package group

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/broker/extension"
)

func TestReadersHaveOnlyTheirLagInTheTopic(t *testing.T) {
	other := Offset{Topic: "other", Lag: output.IntOf(100)}
	readers, unknown := ReadersOf([]Group{
		{Group: "both", TotalLag: 103, Offsets: []Offset{other, {Topic: "t", Lag: output.IntOf(3)}}},
		{Group: "elsewhere", Offsets: []Offset{other}},
		{Group: "assigned", Members: []Member{{Assignment: []Assignment{{Topic: "t"}}}}},
		{Group: "silent", OffsetsErr: errors.New("no answer")},
	}, "t")
	require.Equal(t, []string{"both", "assigned"}, namesOf(readers))
	require.Equal(t, output.IntOf(3), readers[0].Lag())
	require.Equal(t, []string{"silent"}, namesOf(unknown))
}

func TestOnlyIdleReadersAreOmitted(t *testing.T) {
	table := client.TableWriterGroupID("t")
	kept, omitted := omitIdle([]Group{
		{Group: "unchecked", State: "Empty"},
		{Group: "first", State: "Empty", knownReader: true},
		{Group: "second", State: "Empty", knownReader: true},
		{Group: "running", State: "Stable", knownReader: true},
		{Group: table, State: "Empty", knownReader: true},
		{Group: "third", State: "Empty", knownReader: true},
	}, 1, func(g Group) bool { return g.knownReader })
	require.Equal(t, []string{"unchecked", "first", "running", table}, namesOf(kept))
	require.Equal(t, 2, omitted)
}

func TestAnswersOfDifferentBrokersMakeOneList(t *testing.T) {
	answer := func(broker int32, code int16, groups ...kmsg.ListGroupsResponseGroup) kgo.ResponseShard {
		return kgo.ResponseShard{
			Meta: kgo.BrokerMetadata{NodeID: broker},
			Resp: &kmsg.ListGroupsResponse{ErrorCode: code, Groups: groups},
		}
	}
	marked, moving := kmsg.ListGroupsResponseGroup{Group: "z"}, kmsg.ListGroupsResponseGroup{Group: "moving"}
	marked.UnknownTags.Set(extension.Tag, []byte{1})
	groups, err := listedGroups([]kgo.ResponseShard{
		answer(1, 0, marked, moving),
		answer(2, kerr.CoordinatorLoadInProgress.Code),
		{Err: errors.New("no answer")},
		answer(4, 0, moving, kmsg.ListGroupsResponseGroup{Group: "a"}),
	}, nil)
	require.ErrorIs(t, err, kerr.CoordinatorLoadInProgress)
	require.Equal(t, []string{"a", "moving", "z"}, namesOf(groups))
	require.EqualValues(t, 4, groups[0].Coordinator.ID)
	require.False(t, groups[0].knownReader)
	require.True(t, groups[2].knownReader)
}

func TestACopyTakesTheChosenCommits(t *testing.T) {
	committed := kadm.OffsetResponses{}
	for _, o := range []kadm.Offset{{Topic: "a", At: 5}, {Topic: "a", Partition: 1, At: 6}, {Topic: "b"}, {Topic: "c", At: -1}} {
		committed.Add(kadm.OffsetResponse{Offset: o})
	}
	plan := func(topics ...string) (resetPlan, error) {
		chosen, err := ParseTopicPartitions(topics)
		require.NoError(t, err)
		return planOfCopy("g", committed, chosen)
	}
	for _, c := range []struct {
		topics []string
		want   resetPlan
	}{
		{nil, resetPlan{"a": {0: 5, 1: 6}, "b": {0: 0}}},
		{[]string{"a"}, resetPlan{"a": {0: 5, 1: 6}}},
		{[]string{"a:1", "b"}, resetPlan{"a": {1: 6}, "b": {0: 0}}},
	} {
		got, err := plan(c.topics...)
		require.NoError(t, err)
		require.Equal(t, c.want, got)
	}
	_, err := plan("a", "c")
	require.ErrorContains(t, err, "topic c")
	_, err = planOfCopy("g", nil, nil)
	require.ErrorContains(t, err, "no offsets to copy")
}
