package restoreddisks

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
	"strandline/tiering/restoreddisks/rules"
)

// JudgeShortLogs takes a lone broker's logs that end below their uploads, or for which FillsShortfall holds (D4). No
// crash causes that, because uploads and compaction rely only on flushed records. Either log.dirs was restored without
// the metadata, or files were lost. The operator says which, by removing remote-claim.json. Restored changelogs of Kafka
// Streams then stay, like their groups' offsets (recovery V11), and so do the logs that fill a shortfall (recovery V14).
// Call it before any replica leads, because a leader gives a short log up. An error names the remedy.
func (g *Guard) JudgeShortLogs(ctx context.Context, logs []partition.Status) error {
	img, restored := g.cfg.Metadata.Image(), g.cfg.Files.ClaimRecordRemoved()
	if len(logs) == 0 || g.cfg.Broker.Store.Attached || len(img.TopicsWithHold(cluster.HoldOffline)) > 0 {
		return nil // an unfinished recovery leaves short logs too
	}
	kept, err := g.logsToKeep(ctx, logs)
	if err != nil {
		return fmt.Errorf("a compacted log ends early, and only the object store can tell whether it should stay: %w. "+
			"Make the store available, or mount its disk, and start again", err)
	}
	if err := g.askForDecision(kept); err != nil && !restored {
		return err
	}
	for _, l := range kept {
		g.cfg.Logger.Warn("a compacted log stays as restored, and replaces its backup", "partition", folderOf(l))
		_, state, _ := img.Partition(l.Partition)
		own := request.WholeLogs{{Partition: l.Partition, Broker: cluster.BrokerID(g.cfg.Broker.NodeID)}: true}
		replace := request.ReplaceBackup{Partition: l.Partition, LeaderEpoch: state.LeaderEpoch, WholeLogs: own}
		if _, err := g.cfg.Metadata.Submit(ctx, replace); err != nil {
			return fmt.Errorf("keeping the restored log of %s (the next start continues): %w", folderOf(l), err)
		}
	}
	if !restored || img.RestoreAwaitsRecovery() {
		return nil
	}
	return g.markRestore(ctx, rules.Finding{Number: img.RestoreNumber() + 1, Cause: "a log ends below its uploads"})
}

func folderOf(l partition.Status) string { return fmt.Sprintf("%s-%d", l.Topic, l.Partition.Partition) }

// askForDecision returns an error if keeping the logs would give up records of the store.
func (g *Guard) askForDecision(kept []partition.Status) error {
	var folders []string
	what, harm := "changelogs of Kafka Streams", "so an application could count records twice"
	for _, l := range kept {
		if l.LogEndOffset < l.RemoteEndOffset {
			folders = append(folders, folderOf(l))
		}
		if g.FillsShortfall(l) {
			what, harm = "compacted logs", "but the store may lack keys, because its uploads had not caught up"
		}
	}
	if len(folders) == 0 {
		return nil
	}
	slices.Sort(folders)
	return fmt.Errorf(
		"%s lack updates that %s has, %s. If you restored log.dirs, remove %s and start again, which gives "+
			"up those updates. Otherwise move these folders out of log.dirs to follow the store: %s",
		what,
		g.cfg.Store.Location(),
		harm,
		path.Join(g.cfg.Files.MetadataDir, "remote-claim.json"),
		strings.Join(folders, " "),
	)
}

// FillsShortfall reports whether a whole log may have values that its objects lack, and lacks their successors itself.
func (g *Guard) FillsShortfall(l partition.Status) bool {
	if !l.WholeLog || l.RemoteEndOffset == 0 {
		return false
	}
	objects := func(yield func(request.SegmentSpan) bool) {
		for s, err := range g.cfg.Metadata.Catalog().Live(l.Partition, 0) {
			if err != nil || !yield(request.SegmentSpan{ID: s.ID, Base: s.Base, LeaderEpoch: s.LeaderEpoch}) {
				return
			}
		}
	}
	_, state, _ := g.cfg.Metadata.Image().Partition(l.Partition)
	s := manifest.ShortfallOf(objects, l.RemoteEndOffset, state.LeaderEpoch)
	return s.FilledBy(l.LogEndOffset) && l.LogEndOffset < s.Basis
}

// logsToKeep returns Kafka Streams' whole changelogs, and the logs that fill a shortfall. It leaves out those whose store
// is ahead of the metadata too, because nothing would delete the objects that the catalog lacks. `tier recover` names them.
func (g *Guard) logsToKeep(ctx context.Context, logs []partition.Status) (kept []partition.Status, _ error) {
	mayBeOne := func(l partition.Status) bool {
		return (l.WholeLog && strings.HasSuffix(l.Topic, backup.ChangelogSuffix)) || g.FillsShortfall(l)
	}
	if !slices.ContainsFunc(logs, mayBeOne) {
		return nil, nil
	}
	w, owned, err := g.openStore(ctx)
	if err != nil || !owned {
		return nil, err
	}
	backups, err := backup.Read(ctx, w.Store, w.Layout)
	if err != nil {
		return nil, err
	}
	limit := inventory.NewListingLimit(inventory.ListedObjectsMax)
	for _, l := range logs {
		hasItsGroup := func(b backup.Backup) bool { return backup.IsChangelog(l.Topic, b.Offsets) }
		if isChangelog := l.WholeLog && slices.ContainsFunc(backups, hasItsGroup); !isChangelog && !g.FillsShortfall(l) {
			continue
		}
		ahead, err := inventory.CompareWithStore(ctx, w, g.cfg.Metadata, g.cfg.CatchUp, l.Partition, 0, limit)
		if err != nil {
			return nil, err
		}
		if !ahead {
			kept = append(kept, l)
		}
	}
	return kept, nil
}
