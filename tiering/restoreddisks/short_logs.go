package restoreddisks

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/inventory"
	"strandline/tiering/restoreddisks/rules"
)

// JudgeShortLogs takes a lone broker's logs that end below their uploads (D4). No crash causes that, because only
// flushed records are uploaded. Either log.dirs was restored without the metadata, or files were lost. The operator
// says which, by removing remote-claim.json. Restored changelogs of Kafka Streams then stay, like their groups' offsets
// (recovery V11). Call it before any replica leads, because a leader gives a short log up. An error names the remedy.
func (g *Guard) JudgeShortLogs(ctx context.Context, logs []partition.Status) error {
	img, restored := g.cfg.Metadata.Image(), g.cfg.Files.ClaimRecordRemoved()
	if len(logs) == 0 || g.cfg.Broker.Store.Attached || len(img.TopicsWithHold(cluster.HoldOffline)) > 0 {
		return nil // an unfinished recovery leaves short logs too
	}
	changelogs, err := g.replaceableChangelogs(ctx, logs)
	if err != nil {
		return fmt.Errorf("a log that may be a changelog of Kafka Streams ends below its uploads, and only the object "+
			"store can tell: %w. Make the store available, or mount its disk, and start again", err)
	}
	folders := strings.Join(slices.Sorted(maps.Values(changelogs)), " ")
	if !restored && len(changelogs) > 0 {
		return fmt.Errorf("changelogs of Kafka Streams lack updates that %s has, so an application could count records "+
			"twice. If you restored log.dirs, remove %s and start again, which gives up those updates. "+
			"Otherwise move these folders out of log.dirs to follow the store: %s",
			g.cfg.Store.Location(), path.Join(g.cfg.Files.MetadataDir, "remote-claim.json"), folders)
	}
	for tp, folder := range changelogs {
		g.cfg.Logger.Warn("a changelog of Kafka Streams stays as restored, and replaces its backup", "partition", folder)
		_, state, _ := img.Partition(tp)
		own := request.WholeLogs{{Partition: tp, Broker: cluster.BrokerID(g.cfg.Broker.NodeID)}: true}
		replace := request.ReplaceBackup{Partition: tp, LeaderEpoch: state.LeaderEpoch, WholeLogs: own}
		if _, err := g.cfg.Metadata.Submit(ctx, replace); err != nil {
			return fmt.Errorf("keeping the restored log of %s (the next start continues): %w", folder, err)
		}
	}
	if !restored || img.RestoreAwaitsRecovery() {
		return nil
	}
	return g.markRestore(ctx, rules.Finding{Number: img.RestoreNumber() + 1, Cause: "a log ends below its uploads"})
}

// replaceableChangelogs returns the folders of Kafka Streams' whole changelogs. It leaves out those whose store is ahead
// of the metadata too, because nothing would delete the objects that the catalog lacks. `tier recover` warns of them.
func (g *Guard) replaceableChangelogs(
	ctx context.Context, logs []partition.Status,
) (map[cluster.TopicPartition]string, error) {
	mayBeOne := func(l partition.Status) bool { return l.WholeLog && strings.HasSuffix(l.Topic, backup.ChangelogSuffix) }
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
	folders, limit := map[cluster.TopicPartition]string{}, inventory.NewListingLimit(inventory.ListedObjectsMax)
	for _, l := range logs {
		hasItsGroup := func(b backup.Backup) bool { return backup.IsChangelog(l.Topic, b.Offsets) }
		if !l.WholeLog || !slices.ContainsFunc(backups, hasItsGroup) {
			continue
		}
		ahead, err := inventory.CompareWithStore(ctx, w, g.cfg.Metadata, g.cfg.CatchUp, l.Partition, 0, limit)
		if err != nil {
			return nil, err
		}
		if !ahead {
			folders[l.Partition] = fmt.Sprintf("%s-%d", l.Topic, l.Partition.Partition)
		}
	}
	return folders, nil
}
