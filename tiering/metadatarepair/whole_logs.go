package metadatarepair

import (
	"context"
	"slices"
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
		if r.isRestoredChangelog(part) {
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
		switch {
		case !backup.IsChangelog(part.topic.Name, saved):
		case r.isBehindCatalog(part) && !r.rescan:
			// The log may only have lost its last files. The group's offsets then fit the store, which has the only copy.
			part.undecided = true
		default:
			part.replacesBackup, part.unverified = true, false
		}
	}
	return nil
}

// isRestoredChangelog reports whether a whole log has a changelog's name, and the store has later records.
func (r *Repairer) isRestoredChangelog(part *partitionPlan) bool {
	known, _ := r.cfg.Metadata.Catalog().Summary(part.TP)
	storeEnd := known.RemoteEnd
	if n := len(part.Segments); n > 0 {
		storeEnd = part.Segments[n-1].End
	}
	return r.changelogEndsBelow(part, storeEnd)
}

// isBehindCatalog reports whether a whole log has a changelog's name, and lacks records that this broker has uploaded.
// No crash causes that, because only flushed records are uploaded.
func (r *Repairer) isBehindCatalog(part *partitionPlan) bool {
	known, _ := r.cfg.Metadata.Catalog().Summary(part.TP)
	return r.changelogEndsBelow(part, known.RemoteEnd)
}

func (r *Repairer) changelogEndsBelow(part *partitionPlan, offset cluster.Offset) bool {
	known, _ := r.cfg.Metadata.Catalog().Summary(part.TP)
	if !strings.HasSuffix(part.topic.Name, backup.ChangelogSuffix) || !part.hasWholeLog(known.LogStart) {
		return false
	}
	activeBase := part.bases[len(part.bases)-1]
	if activeBase >= offset {
		return false
	}
	end, _, err := r.logEnd(part)
	end = max(end, activeBase)
	return err == nil && end >= known.LogStart && end < offset
}

func (part *partitionPlan) hasWholeLog(logStart cluster.Offset) bool {
	return part.topic.keepsWholeLogs() && len(part.bases) > 0 && part.bases[0] <= logStart
}

// hasChangelogBehindCatalog reports whether log.dirs may have gone back without the metadata. It does not ask the store.
func (r *Repairer) hasChangelogBehindCatalog() bool {
	for _, t := range checkpointOf(r.cfg.Metadata.Image(), r.self()).Topics {
		if !strings.HasSuffix(t.Name, backup.ChangelogSuffix) {
			continue
		}
		for n := range t.Partitions {
			if r.isBehindCatalog(r.newPartitionPlan(&t, n)) {
				return true
			}
		}
	}
	return false
}

// undecidedFolders returns the folders of the changelogs for which the operator must say whether they were restored.
func (p *repairPlan) undecidedFolders() []string {
	var folders []string
	for _, part := range p.partitions {
		if part.undecided {
			folders = append(folders, part.folder.Path)
		}
	}
	slices.Sort(folders)
	return folders
}

// outgrewBackup reports whether a whole log is compacted beyond the objects that the store still has (R8). Those may
// hold values whose tombstones the log has removed, so uploads on top of them would bring deleted keys back.
func (part *partitionPlan) outgrewBackup() bool {
	end := part.Summary.RemoteEnd
	if n := len(part.Segments); n > 0 {
		end = part.Segments[n-1].End
	}
	return part.hasWholeLog(part.Start) && !part.Summary.Importing() && end > part.Start && part.compactedBelow > end
}

// replaceBackup comes after the store's objects are restored, so that they are deleted in time.
func (r *Repairer) replaceBackup(ctx context.Context, part *partitionPlan, epoch cluster.LeaderEpoch) error {
	own := request.WholeLogs{{Partition: part.TP, Broker: r.self()}: true}
	if err := r.submit(ctx, request.ReplaceBackup{Partition: part.TP, LeaderEpoch: epoch, WholeLogs: own}); err != nil {
		return err
	}
	message := "a changelog of Kafka Streams stays as restored, to fit its group's offsets, and replaces its backup"
	if part.outgrewBackup() {
		message = "the store has lost objects of a compacted partition, so its whole log is uploaded again"
	}
	r.cfg.Logger.Warn(message, "topic", part.topic.Name, "partition", part.TP.Partition)
	return nil
}
