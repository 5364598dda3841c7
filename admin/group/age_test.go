package group

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/output"
)

func lagging(topic string, lags ...int64) (g Group) {
	for p, lag := range lags {
		g.Offsets = append(g.Offsets, Offset{
			Topic:     topic,
			Partition: int32(p),
			Committed: output.IntOf(1000 - lag),
			LogEnd:    output.IntOf(1000),
			Lag:       output.IntOf(lag),
		})
	}
	return g
}

func TestProbesAreBoundedAndShared(t *testing.T) {
	var many []int64
	for lag := range int64(3 * MaxAgeProbes) {
		many = append(many, lag)
	}
	groups := []Group{lagging("wide", many...), lagging("small", 0, 1), lagging("small", 0, 1), lagging("small", 0, 0)}
	probes := chooseRecordAgeProbes(groups)
	require.Len(t, probes, MaxAgeProbes)
	require.Equal(t, topicPartition{"wide", 3*MaxAgeProbes - 1}, probes[0].topicPartition, "the most lag comes first")
	require.Equal(t, topicPartition{"small", 1}, probes[1].topicPartition, "a wide group does not crowd out the next")
	require.Len(t, probes[1].offsets, 2, "groups at one offset share a probe")
	require.Equal(t, TimeLag{AtLeast: true}, groups[0].Age(), "one partition without lag does not make a group caught up")

	for _, p := range probes {
		for _, o := range p.offsets {
			o.Unread.AgeMs = output.IntOf(o.Lag.N)
		}
	}
	require.Equal(t, TimeLag{output.IntOf(3*MaxAgeProbes - 1), true}, groups[0].Age())
	require.Equal(t, TimeLag{output.IntOf(1), false}, groups[2].Age())
	require.Equal(t, TimeLag{output.IntOf(0), false}, groups[3].Age())
}

func TestAGroupBeyondTheEndIsNotCaughtUp(t *testing.T) {
	groups := []Group{lagging("t", 0, -5), lagging("t", 0, 0)}
	require.Empty(t, chooseRecordAgeProbes(groups))
	require.False(t, groups[0].Age().Ms.OK)
	require.Equal(t, 1, groups[0].BeyondEnd())
	require.Equal(t, output.IntOf(0), groups[1].Age().Ms)
	require.Zero(t, groups[1].BeyondEnd())
}
