package serve

import (
	"context"
	"path"

	"strandline/broker/partition"
	"strandline/broker/storage/keyindex"
	"strandline/server/status/metrics"
	tiercompaction "strandline/tiering/compaction"
)

// keyIndexDirName is the subdirectory of metadata.log.dir that holds compaction's key index.
const keyIndexDirName = "keyindex"

// openKeyIndex opens the index of record keys that compaction uses. It can be rebuilt from the logs, so damage to it
// does not prevent a start.
func (n *Node) openKeyIndex(context.Context) (err error) {
	n.keyIndex, err = keyindex.Open(keyindex.Config{
		FS:     n.ballast,
		Dir:    path.Join(n.cfg.Broker.MetadataLogDir, keyIndexDirName),
		Logger: n.cfg.Logger,
		Fatal:  n.failureOf(metadataFailed),
	})
	if err != nil {
		return &ExitError{Code: ExitDirectory, Err: err}
	}
	n.onClose("key index", func(context.Context) error { return n.keyIndex.Close() })
	return nil
}

// startCompactor starts compacting remote segments. It shares the key index and the rate limit with local log
// compaction.
func (n *Node) startCompactor(context.Context) error {
	b := n.cfg.Broker
	n.compactor = tiercompaction.New(tiercompaction.Config{
		Store:           n.store,
		Ownership:       n.ownership,
		Submitter:       n.meta,
		Catalog:         n.Catalog(),
		Index:           n.keyIndex,
		Scratch:         n.scratch.Create,
		Compressor:      n.compressor,
		ScratchRoom:     n.scratch.AvailableBytes,
		UploadDeadline:  b.TierUploadDeadline,
		DeleteDelay:     b.TierDeleteDelay,
		MakeRoom:        func(bytes int64) { n.replicas.Space.MakeRoom(b.Cache.Dir, bytes) },
		Replica:         replicaLookupAs(n, func(p *partition.Partition) tiercompaction.Replica { return p }),
		Due:             n.newTierWorkQueue(),
		Topic:           n.topic,
		Cleaner:         n.replicas.Compaction.Config,
		Pace:            n.replicas.Compaction.ThrottleIO,
		Permit:          n.location.MayUpload,
		CheckCatalog:    n.sweeper.CheckCatalog,
		ExpediteUpload:  n.expediteUpload,
		ReportBadObject: n.remote.ReportBadObject,
		MayRewrite:      n.location.MayRewrite,
		ConfirmRewrite:  n.location.ConfirmRewrite,
		IndexRoom:       n.replicas.Compaction.HasIndexSpace,
		OnBusy:          n.cfg.OnBusy,
		Hook:            n.cfg.Hook,
		Logger:          n.cfg.Logger,
		Now:             n.cfg.Now,
		Expiry:          n.meta.Clock(),
	})
	n.registry.MustRegister(metrics.TierCompaction(n.compactor))
	if n.attached() {
		return nil
	}
	n.compactor.Start()
	n.onClose("compaction of objects", func(context.Context) error { return n.compactor.Close() })
	return nil
}
