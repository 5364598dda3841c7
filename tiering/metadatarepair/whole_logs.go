package metadatarepair

import (
	"context"
	"strings"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/manifest"
)

func (t *checkpointTopic) keepsWholeLogs() bool {
	return config.EffectiveTopic(config.Layers{Topic: t.Configs, TieredByDefault: t.TieredByDefault}).KeepsWholeLogs
}

// keepRestoredChangelogs marks the changelogs of Kafka Streams whose logs replace their backups (R7). Their groups'
// offsets are as old as those logs, so with the store's later updates an application would apply its input twice.
func (r *Repairer) keepRestoredChangelogs(ctx context.Context, w manifest.Writer, p *repairPlan) error {
	var candidates []*partitionPlan
	for _, part := range p.partitions {
		if strings.HasSuffix(part.topic.Name, backup.ChangelogSuffix) && r.isRestoredWholeLog(part) {
			candidates = append(candidates, part)
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	backups, err := backup.Read(ctx, w.Store, w.Layout)
	if err != nil {
		return err
	}
	var saved []*backup.Offsets
	for _, b := range backups {
		saved = append(saved, b.Offsets...)
	}
	for _, part := range candidates {
		if backup.IsChangelog(part.topic.Name, saved) {
			part.replacesBackup, part.unverified = true, false
		}
	}
	return nil
}

// isRestoredWholeLog reports whether a log has all that the catalog's objects have, and the store has later records.
func (r *Repairer) isRestoredWholeLog(part *partitionPlan) bool {
	if !part.topic.keepsWholeLogs() || len(part.bases) == 0 || len(part.Segments) == 0 {
		return false
	}
	known, _ := r.cfg.Metadata.Catalog().Summary(part.TP)
	end, _, err := r.logEnd(part)
	end = max(end, part.bases[len(part.bases)-1])
	isWhole := err == nil && part.bases[0] <= known.LogStart && end >= known.RemoteEnd
	return isWhole && end < part.Segments[len(part.Segments)-1].End
}

// replaceBackup comes after the store's objects are restored, so that they are deleted in time.
func (r *Repairer) replaceBackup(ctx context.Context, part *partitionPlan, epoch cluster.LeaderEpoch) error {
	own := request.WholeLogs{{Partition: part.TP, Broker: r.self()}: true}
	if err := r.submit(ctx, request.ReplaceBackup{Partition: part.TP, LeaderEpoch: epoch, WholeLogs: own}); err != nil {
		return err
	}
	r.cfg.Logger.Warn(
		"a changelog of Kafka Streams stays as restored, to fit its group's offsets, and replaces its backup",
		"topic",
		part.topic.Name,
		"partition",
		part.TP.Partition,
	)
	return nil
}
