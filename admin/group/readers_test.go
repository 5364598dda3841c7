package group

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/output"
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
