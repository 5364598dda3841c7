package group

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/output"
)

func lagging(topic string, lags ...int64) (g Group) {
	for p, lag := range lags {
		g.Offsets = append(g.Offsets, Offset{
			Topic: topic, Partition: int32(p), Committed: output.KnownTo(1000 - lag), LogEnd: output.KnownTo(1000), Lag: output.KnownTo(lag),
		})
	}
	return g
}

func TestProbesAreBoundedAndShared(t *testing.T) {
	var many []int64
	for lag := range int64(3 * AgesMax) {
		many = append(many, lag)
	}
	groups := []Group{lagging("wide", many...), lagging("small", 0, 1), lagging("small", 0, 1), lagging("small", 0, 0)}
	probes := chooseProbes(groups)
	require.Len(t, probes, AgesMax)
	require.Equal(t, place{"wide", 3*AgesMax - 1}, probes[0].place, "the most lag comes first")
	require.Equal(t, place{"small", 1}, probes[1].place, "a wide group does not crowd out the next")
	require.Len(t, probes[1].offsets, 2, "groups at one offset share a probe")
	require.Equal(t, Age{AtLeast: true}, groups[0].Age(), "one partition without lag does not make a group caught up")

	for _, p := range probes {
		for _, o := range p.offsets {
			o.Unread.AgeMs = output.KnownTo(o.Lag.N)
		}
	}
	require.Equal(t, Age{output.KnownTo(3*AgesMax - 1), true}, groups[0].Age())
	require.Equal(t, Age{output.KnownTo(1), false}, groups[2].Age())
	require.Equal(t, Age{output.KnownTo(0), false}, groups[3].Age())
}
