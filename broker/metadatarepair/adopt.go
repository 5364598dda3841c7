package metadatarepair

import (
	"context"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// AdoptClusterMetadata makes a node's logs consistent with the cluster's metadata, after the node has discarded its
// own diverged metadata. Call it before any log is opened. It is safe to call again.
//
// The node and the cluster may have written different records under the same leader epoch, which replication would
// not detect. A log is therefore kept only if its partition has no other leader, because it may then be the last
// complete copy. All other logs are moved to *-stray folders (R3).
func AdoptClusterMetadata(ctx context.Context, cfg Config) error {
	// if the checkpoint is damaged, LeaderEpochGap and ProducerIDGap make up for it
	saved, _ := readCheckpoint(cfg.FS, cfg.Broker.LogDirs)
	r, img := &Repairer{cfg: cfg, saved: saved}, cfg.Metadata.Image()
	used := map[cluster.TopicID]cluster.LeaderEpoch{}
	for _, t := range saved.Topics {
		used[t.ID.TopicID] = t.LeaderEpoch
	}
	kept := map[cluster.TopicPartition]cluster.LeaderEpoch{}
	for tp := range cfg.Dirs.Inventory().Folders {
		_, p, ok := img.Partition(tp)
		if ok && keepsLog(p, r.self(), img.IsReturningAfterForce) {
			kept[tp] = max(p.LeaderEpoch, used[tp.Topic]) + cluster.LeaderEpochGap
		}
	}
	// Raise the counters before the checkpoint is overwritten below. It holds the leader epochs and producer ids that the
	// diverged metadata gave out, and a repeated call needs them.
	err := r.submit(ctx, request.RaiseCounters{
		LeaderEpochs: kept, NextProducerID: max(img.NextProducerID(), saved.NextProducerID) + cluster.ProducerIDGap,
	})
	if err != nil {
		return err
	}
	strays, err := cfg.Dirs.MarkStray(func(tp cluster.TopicPartition) bool { _, ok := kept[tp]; return !ok })
	if strays > 0 {
		cfg.Logger.Warn(
			"logs that were written under the diverged metadata are kept in folders named *-stray, and the replicas are copied from their leaders; "+
				"remove those folders once you need none of their records",
			"folders",
			strays,
			"kept",
			len(kept),
		)
	}
	if err != nil {
		return err
	}
	// Pass the registered broker epoch, so that a clean shutdown is still recognized and the kept replicas stay
	// electable.
	epoch := cluster.NoBrokerEpoch
	if b, ok := img.Broker(r.self()); ok {
		epoch = b.Epoch
	}
	// Lower the indexes only after the logs are set aside. They may be the only sign of the divergence, and without it
	// the start after a crash would open those logs as they are.
	if err := cfg.Dirs.CapMetadataIndexes(img.Index(), epoch); err != nil {
		return err
	}
	return r.writeCheckpoint(cfg.Metadata.Image(), cfg.Broker.LogDirs...)
}

// keepsLog reports whether a node's log of the partition stays in use. After a forced quorum, a survivor in the ISR or
// ELR counts as the leader. It is elected as soon as it runs, and a kept log would then lose its later records.
func keepsLog(p *image.Partition, self cluster.BrokerID, wasGivenUp func(cluster.BrokerID) bool) bool {
	switch {
	case !slices.Contains(p.Replicas, self):
		return false
	case p.Leader != cluster.NoBroker:
		return p.Leader == self
	}
	survives := func(id cluster.BrokerID) bool { return !wasGivenUp(id) }
	return survives(self) || !slices.ContainsFunc(slices.Concat(p.ISR, p.ELR), survives)
}
