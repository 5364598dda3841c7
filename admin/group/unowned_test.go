package group

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnownedPartitionsAreThoseOfSubscribedTopics(t *testing.T) {
	g := Group{
		subscribed: []string{"t", "missing", "u", "t"},
		Members: []Member{
			{Assignment: []Assignment{{"t", []int32{0}}}},
			{Assignment: []Assignment{{"t", []int32{2}}}},
		},
	}
	partitions := map[string][]int32{"t": {3, 2, 1, 0}, "u": {0}, "other": {0}}
	require.Equal(t, []Assignment{{"t", []int32{1, 3}}, {"u", []int32{0}}}, g.unowned(partitions))
}
