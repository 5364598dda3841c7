package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
)

func TestMergeJournals(t *testing.T) {
	all, _ := mergeJournals(map[cluster.BrokerID]report.Tier{1: {}})
	require.Nil(t, all)

	all, without := mergeJournals(map[cluster.BrokerID]report.Tier{
		1: {Journal: &report.Journal{IntervalMs: 10000, LagSeconds: 70, Behind: true, Bytes: 1}},
		2: {Journal: &report.Journal{IntervalMs: 10000, LagSeconds: 3, Bytes: 2}},
		3: {Journal: &report.Journal{Bytes: 4}},
		4: {},
	})
	require.Equal(t, &report.Journal{IntervalMs: 10000, LagSeconds: 70, Behind: true, Bytes: 7}, all)
	require.Equal(t, []cluster.BrokerID{3, 4}, without)
}
