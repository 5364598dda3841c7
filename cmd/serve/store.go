package serve

import (
	"context"

	"strandline/metadata/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
	"strandline/tiering/remotelog"
)

// startTier opens the store. A start depends on it only after a restore or a
// change of its address.
func (n *Node) startTier(ctx context.Context) error {
	b, s := n.cfg.Broker, n.cfg.Broker.Store
	n.store = n.cfg.Store
	if n.store == nil {
		guard := objstore.DefaultGuard()
		guard.Metrics, guard.Logger = objstore.NewMetrics(n.registry), n.cfg.Logger
		guard.Concurrency[objstore.VerbGet] = int(b.TierReaders)
		store, err := drivers.OpenGuarded(ctx, DriverConfig(s, n.cfg.FS, n.cfg.Logger), guard)
		if err != nil {
			return &ExitError{Code: ExitConfig, Err: err}
		}
		n.store = store
	}
	n.onClose("object store", func(context.Context) error { return n.store.Close() })
	n.ownership = manifest.NewOwnership(manifest.OwnershipConfig{
		Store: n.store, ClusterID: n.meta.ClusterID(), Logger: n.cfg.Logger, Expected: n.expectedLocation,
		Lease: n.leaseConfig(),
	})
	if err := n.reconcileStore(ctx); err != nil {
		return err
	}
	n.remote = remotelog.New(remotelog.Config{
		Store: n.store, Catalog: n.Catalog(), Submitter: n.meta, Cache: n.cache, ChunkBytes: b.Cache.ChunkBytes,
		Location: n.ownership.Location, Logger: n.cfg.Logger,
		TopicName: func(id cluster.TopicID) (string, bool) {
			topic, ok := n.meta.Image().TopicByID(id)
			if !ok {
				return "", false
			}
			return topic.Name, true
		},
	})
	n.onClose("remote reads", func(context.Context) error { return n.remote.Close() })
	n.registry.MustRegister(n.remote.Collectors()...)
	return nil
}
