package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/image"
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
		part.Ahead = true
		part.Manifest = &manifest.Manifest{ClusterID: "restored", TopicName: "t", CreatedMs: 1, Configs: later}
		return newPlan(v, Request{}, w.broker, "")
	}
	require.Empty(t, plan(map[string]string{"retention.ms": "-1"}).configs)

	p := plan(map[string]string{
		config.ProtectionKey: "true",
		"retention.ms":       "-1",
		"retention.bytes":    "5",
		"segment.ms":         "5",
	})
	require.Equal(t, []request.AlterConfig{{
		Kind: request.TopicResource,
		Name: "t",
		Ops:  []request.ConfigOp{{Key: config.ProtectionKey, Value: "true"}, {Key: "retention.ms", Value: "-1"}},
	}}, p.configs)
	require.True(t, p.plan.Topics[0].Protected)

	w.do(image.RestoreRecords(1, request.RestoreNoticed)...)
	require.Len(t, plan(map[string]string{"retention.ms": "-1"}).configs, 1, "the snapshot may lag behind the manifest")
}

func TestRestoredDisksTakeWhatKeepsMoreFromTheSnapshot(t *testing.T) {
	type configs = map[string]string
	const forever = "9223372036854775807"
	for name, c := range map[string]struct{ backup, later, want configs }{
		"unchanged": {configs{"retention.ms": "5"}, configs{"retention.ms": "5"}, nil},
		"compacted": {configs{policyKey: "compact"}, configs{policyKey: "compact"}, nil},
		"shorter":   {configs{"retention.ms": "5"}, configs{"retention.ms": "4"}, nil},
		"longer":    {configs{"retention.ms": "5"}, configs{"retention.ms": "6"}, configs{"retention.ms": "6"}},
		"inherited": {configs{"retention.bytes": "5"}, nil, configs{"retention.bytes": "-1"}},
		"policy":    {nil, configs{policyKey: "compact"}, configs{"retention.ms": "-1"}},
		"whole log": {configs{policyKey: "compact"}, nil, configs{minLagKey: forever, maxLagKey: forever}},
		"protected": {nil, configs{config.ProtectionKey: "true"}, configs{config.ProtectionKey: "true"}},
	} {
		w, later := newWorld(t, "c", 1, nil), newWorld(t, "c", 1, nil)
		w.create("t", 1, c.backup)
		later.create("t", 1, c.later)
		v := w.survey(later)
		v.later = v.latestSnapshot()
		p := newPlan(v, Request{}, w.broker, "")
		if c.want == nil {
			require.Empty(t, p.configs, name)
			require.Empty(t, p.plan.Warnings, name)
			continue
		}
		require.Len(t, p.configs, 1, name)
		require.Equal(t, opsThatSet(c.want), p.configs[0].Ops, name)
	}
}

func TestRestoredDisksGetALongerRecoveryWindowBack(t *testing.T) {
	w := newWorld(t, "c", 1, nil)
	v := w.survey(w)
	v.later = v.latestSnapshot()
	v.later.BrokerConfigs = map[string]string{"remote.recovery.window.ms": "86400000"}
	want := []request.AlterConfig{{Kind: request.BrokerResource, Ops: opsThatSet(v.later.BrokerConfigs)}}
	require.Equal(t, want, newPlan(v, Request{}, w.broker, "").configs)

	v.later.BrokerConfigs[config.RecoveryWindowKey] = "1"
	require.Empty(t, newPlan(v, Request{}, w.broker, "").configs)
}

func TestRestoredDisksNameChangedACLs(t *testing.T) {
	w, later := newWorld(t, "c", 1, nil), newWorld(t, "c", 1, nil)
	w.do(rows(denial("kept").Row(), denial("revoked").Row()))
	later.do(rows(denial("kept").Row(), denial("new").Row()))
	v := w.survey(later)
	v.later = v.latestSnapshot()
	const source = "by the store's snapshot of 1970-01-01T00:00:00Z, "
	require.Equal(t, []string{
		source + "these ACLs were deleted, and apply again: " + denial("revoked").String(),
		source + "these ACLs were added, and no longer apply: " + denial("new").String(),
	}, newPlan(v, Request{}, w.broker, "").plan.Warnings)
}

func TestRestoredDisksDoNotSilentlyDeleteAnUndeletedTopic(t *testing.T) {
	w, later := newWorld(t, "c", 1, nil), newWorld(t, "c", 1, nil)
	later.create("t", 1, nil)
	v := w.survey(later)
	v.later = v.latestSnapshot()
	v.deleted = []catalog.DeletedTopic{{Topic: idOf("t"), Name: "t", Partitions: 1, DeletedMs: 5}}
	require.NoError(t, newPlan(v, Request{}, w.broker, "").refusalError(), "the snapshot is older than the deletion")
	v.later.CreatedMs = 6
	p := newPlan(v, Request{}, w.broker, "")
	require.ErrorIs(t, p.refusalError(), errDataLossNotAccepted)
	require.Contains(t, p.plan.Lost[0].Text, "--topic "+idOf("t").String()+" --execute")
}

func TestRestoredDisksRefuseATopicWhoseNameIsInUse(t *testing.T) {
	w := newWorld(t, "c", 1, nil)
	w.recoverTopic("t")
	w.do(w.img.PartlyRecoveredRecords(false)...)
	w.do(image.RestoreRecords(1, request.RestoreNoticed)...)
	v := w.survey()
	v.partition(cluster.TopicPartition{Topic: idOf("successor")}).Name = "t"
	require.ErrorContains(t, newPlan(v, Request{Names: []string{"t"}}, w.broker, "").obstacleError(), "is in use")
}
