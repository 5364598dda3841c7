package recovery

import (
	"context"
	"fmt"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/backup"
)

// After a restore, Kafka Streams keeps the offsets of the restored disks (V9). With the store's later updates in its
// changelogs, it would apply its input twice. So a restored changelog replaces its backup instead (V11).

// readChangelogs fills in storeScan.changelogs. It needs storeScan.history, disputed and laterOffsets.
func (s *Service) readChangelogs(ctx context.Context, v *storeScan) {
	if !v.img.RestoreAwaitsRecovery() || v.img.ForceAwaitsResume() { // a forced quorum's logs did not go back together
		return
	}
	saved := v.savedBeforeRestore()
	for _, b := range v.backups {
		saved = append(saved, b.Offsets...)
	}
	v.changelogs = map[cluster.TopicPartition]request.WholeLogs{}
	for id, partitions := range v.topics {
		t, exists := v.img.TopicByID(id)
		if !exists || !backup.IsChangelog(t.Name, saved) {
			continue
		}
		logs := s.cfg.WholeLogs(ctx, id)
		for _, part := range partitions {
			_, state, exists := v.img.Partition(part.TP)
			if !exists || !part.Ahead {
				continue
			}
			if _, found := logs.Lacking(part.TP, state.Replicas, state.ISR); found {
				v.changelogs[part.TP] = nil
				continue
			}
			v.changelogs[part.TP] = logs
			v.keepLog(part.TP)
		}
	}
}

// keepLog notes that a log stays. So the store drops none of its records, and its later offsets mean nothing there.
func (s *storeScan) keepLog(tp cluster.TopicPartition) {
	delete(s.disputed, tp)
	delete(s.laterOffsets.ends, tp)
}

// planChangelog says which partitions of a changelog keep their restored logs, and warns of the others.
func (p *planner) planChangelog(t *foundTopic) {
	var kept, updated []string
	for n := range t.Partitions {
		logs, isChangelog := p.changelogs[cluster.TopicPartition{Topic: t.ID, Partition: n}]
		name := fmt.Sprintf("%s-%d", t.Name, n)
		if logs != nil {
			kept = append(kept, name)
		} else if isChangelog {
			updated = append(updated, name)
		}
	}
	if len(kept) > 0 {
		p.report(Detail, newFinding("changelog-stays-as-restored", t.Name),
			"these changelogs of Kafka Streams stay as restored, to fit their group's offsets, and replace their backups: %s",
			listNames(kept))
	}
	if len(updated) > 0 {
		p.warn(
			newFinding("changelog-gets-later-updates", t.Name),
			"these changelogs of Kafka Streams get the store's later updates, so the application can count records twice: %s. "+
				"That is because a replica is out of sync or has no whole log. Start any stopped broker before the recovery",
			listNames(updated),
		)
	}
}

// keepRestoredLog has a partition's log replace its backup, if the plan says so. The store's objects must be in
// the catalog by then, or nothing would delete them. And the topic must still be offline, or its leader would give the
// log up for them.
func (s *Service) keepRestoredLog(
	ctx context.Context, p *planner, tp cluster.TopicPartition, epoch cluster.LeaderEpoch,
) error {
	logs := p.changelogs[tp]
	if logs == nil {
		logs = p.filling[tp].logs
	}
	if logs == nil {
		return nil
	}
	_, err := s.submit(ctx, request.ReplaceBackup{Partition: tp, LeaderEpoch: epoch, WholeLogs: logs})
	return err
}
