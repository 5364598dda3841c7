package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
)

func TestThePlanNamesProtectedTopicsThatItLeavesOut(t *testing.T) {
	const warning = "these topics were protected, and this recovery does not bring them back: ledger"
	old, w := lostCluster(t), newWorld(t, "new", 1, nil)
	old.create("ledger", 1, map[string]string{config.ProtectionKey: "true"})
	require.NotContains(t, w.plan(Request{}, old).plan.Warnings, warning)
	require.Contains(t, w.plan(Request{Names: []string{"urgent"}, AbandonUnrecovered: true}, old).plan.Warnings, warning)
	w.recoverTopic("urgent")
	require.Contains(t, w.plan(Request{AbandonUnrecovered: true}, old).plan.Warnings, warning)
}

func TestRestoredDisksGetALaterProtectionBack(t *testing.T) {
	w := newWorld(t, "restored", 1, nil)
	w.create("t", 1, map[string]string{"retention.ms": "1000", "retention.bytes": "1000"})
	plan := func(later map[string]string) *planner {
		v := w.survey(w)
		part := v.partition(cluster.TopicPartition{Topic: idOf("t")})
		part.ahead = true
		part.manifest = &manifest.Manifest{ClusterID: "restored", TopicName: "t", CreatedMs: 1, Configs: later}
		return newPlan(v, Request{}, w.broker, "")
	}
	require.Empty(t, plan(map[string]string{"retention.ms": "-1"}).configs)

	p := plan(map[string]string{config.ProtectionKey: "true", "retention.ms": "-1", "retention.bytes": "5", "segment.ms": "5"})
	require.Equal(t, []request.AlterConfig{{
		Kind: request.TopicResource, Name: "t", Ops: []request.ConfigOp{{Key: config.ProtectionKey, Value: "true"}, {Key: "retention.ms", Value: "-1"}},
	}}, p.configs)
	require.True(t, p.plan.Topics[0].Protected)
}

func TestARepairNamesProtectedTopicsAmongItsLosses(t *testing.T) {
	part := &partitionPlan{topic: &checkpointTopic{Name: "t", Configs: map[string]string{config.ProtectionKey: "true"}}}
	part.lost = []locallog.MissingRange{{From: 3, To: 5}}
	p := repairPlan{partitions: []*partitionPlan{part}}
	require.Equal(t, []string{"offsets 3 to 4 of t-0 (a protected topic)"}, p.losses())
}
