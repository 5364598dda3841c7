package serve

import (
	"context"
	"iter"
	"path"

	"strandline/broker/partition"
	"strandline/broker/storage/keyindex"
	"strandline/cmd/status/metrics"
	"strandline/internal/background"
	"strandline/internal/cluster"
	tiercompaction "strandline/tiering/compaction"
)

// keyIndexName is the folder in metadata.log.dir of the key index.
const keyIndexName = "keyindex"

// openKeyIndex opens the key index of compaction. It is a view of the logs, so
// damage to it does not prevent a start.
func (n *Node) openKeyIndex(context.Context) (err error) {
	n.keyIndex, err = keyindex.Open(keyindex.Config{
		FS: n.ballast, Dir: path.Join(n.cfg.Broker.MetadataLogDir, keyIndexName), Logger: n.cfg.Logger, Fatal: n.cfg.Failed,
	})
	if err != nil {
		return &ExitError{Code: ExitDirectory, Err: err}
	}
	n.onClose("key index", func(context.Context) error { return n.keyIndex.Close() })
	return nil
}

// startCompactor begins to compact objects. It shares the key index and the limit on
// bytes per second with the compaction of local logs.
func (n *Node) startCompactor(context.Context) error {
	b := n.cfg.Broker
	n.compactor = tiercompaction.New(tiercompaction.Config{
		Store: n.store, Ownership: n.ownership, Submitter: n.meta, Catalog: n.Catalog(), Index: n.keyIndex,
		Scratch: n.scratch.Create, ScratchRoom: n.scratch.Room, UploadDeadline: b.TierUploadDeadline, DeleteDelay: b.TierDeleteDelay,
		MakeRoom: func(bytes int64) { n.replicas.Space.MakeRoom(b.Cache.Dir, bytes) },
		Replicas: n.compactable, Cleaner: n.replicas.Compaction.Config, MayRewrite: n.mayRewrite, Pace: n.replicas.Compaction.Pace,
		Held: n.held, Replicated: n.replicated, Urge: n.archiver.Urge,
		IndexRoom: n.replicas.Compaction.IndexRoom, OnBusy: background.Compacting, Hook: n.cfg.Hook, Logger: n.cfg.Logger, Now: n.cfg.Now,
	})
	n.registry.MustRegister(metrics.TierCompaction(n.compactor))
	n.compactor.Start()
	n.onClose("compaction of objects", func(context.Context) error { return n.compactor.Close() })
	return nil
}

func (n *Node) compactable() iter.Seq[tiercompaction.Replica] {
	return func(yield func(tiercompaction.Replica) bool) {
		n.replicas.All()(func(p *partition.Partition) bool { return yield(p) })
	}
}

func (n *Node) held(tp cluster.TopicPartition) bool {
	t, ok := n.meta.Image().TopicByID(tp.Topic)
	return ok && t.Hold != cluster.NoHold
}

func (n *Node) replicated(tp cluster.TopicPartition) bool {
	_, p, ok := n.meta.Image().Partition(tp)
	return !ok || len(p.Replicas) > 1
}

func (n *Node) mayRewrite(ctx context.Context, tp cluster.TopicPartition, epoch cluster.LeaderEpoch) error {
	if err := n.location.MayUpload(); err != nil {
		return err
	}
	return n.sweeper.CheckCatalog(ctx, tp, epoch)
}
