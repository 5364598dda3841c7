package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

func TestBrokersWithAShorterRetentionAreNamed(t *testing.T) {
	file := func(key, value string) config.Layers { return config.Layers{Static: map[string]string{key: value}} }
	notes := func(first, second config.Layers) []string {
		nodes := []report.Node{{ID: 1}, {ID: 2}}
		noteShorterRetention(map[cluster.BrokerID]config.Layers{1: first, 2: second}, nodes)
		return []string{nodes[0].Note, nodes[1].Note}
	}
	require.Equal(t, []string{"", ""}, notes(file("log.retention.hours", "1"), file("log.retention.minutes", "60")))

	bySize := notes(file("log.retention.bytes", "5"), config.Layers{})
	require.Contains(t, bySize[0], "log.retention.bytes is 5 on node 1 and -1 on node 2")
	require.Contains(t, bySize[0], "`strandline cluster config set log.retention.bytes=-1`")
	require.Empty(t, bySize[1])

	set := map[string]string{"log.retention.ms": "7"}
	require.Contains(t, notes(config.Layers{Broker: set}, config.Layers{})[0], "config unset log.retention.ms --node 1")

	first, second := file("log.retention.hours", "1"), config.Layers{}
	first.Cluster, second.Cluster = set, set
	require.Equal(t, []string{"", ""}, notes(first, second))
}
