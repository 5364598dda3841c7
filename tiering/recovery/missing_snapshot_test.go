package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/tiering/backup"
	"strandline/tiering/manifest"
)

func TestAMissingSnapshotIsOneLoss(t *testing.T) {
	first, second, fresh := newWorld(t, "first", 1, nil), newWorld(t, "second", 1, nil), newWorld(t, "fresh", 1, nil)
	losses := func(change func(*survey)) (codes []finding.Code) {
		v := fresh.survey(first, second)
		change(v)
		for _, loss := range newPlan(v, Request{}, fresh.broker, "").plan.Lost {
			codes = append(codes, loss.Code)
		}
		return codes
	}
	missing := []finding.Code{"snapshot-is-missing"}
	require.Empty(t, losses(func(*survey) {}))
	require.Equal(t, missing, losses(func(v *survey) { v.backups = nil }))
	require.Equal(t, missing, losses(func(v *survey) { v.backups[0].Snapshot.RestWaits, v.backups[1].Snapshot = true, nil }), "the rest needs it")
	require.Empty(t, losses(func(v *survey) { v.backups[0].Snapshot = nil }), "the second cluster was lost during its recovery")
	require.Equal(t, missing, losses(func(v *survey) {
		v.backups[0].Snapshot = nil
		v.partition(cluster.TopicPartition{Topic: cluster.TopicID{9}}).manifest = &manifest.Manifest{TopicName: "t", ClusterID: second.img.ClusterID(), CreatedMs: 1}
	}), "the second cluster has served")
	require.Len(t, losses(func(v *survey) {
		v.backups = []backup.Backup{{Generation: 2, Damaged: []backup.Damage{{Name: backup.Name{Series: backup.Cluster}}}}}
	}), 1, "a damaged one is not also missing")
}
