package serve

import (
	"context"

	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/server/status/metrics"
	"strandline/tiering/backup"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
	"strandline/tiering/remotelog"
)

// openStore creates the object store client if it does not exist yet. It does not contact the store.
func (n *Node) openStore(ctx context.Context) error {
	if n.store != nil {
		return nil
	}
	b, s := n.cfg.Broker, n.cfg.Broker.Store
	n.store = n.cfg.Store
	implied := n.store == nil && !s.Explicit
	if n.store == nil {
		guard := objstore.DefaultGuardConfig()
		guard.Metrics, guard.Logger = objstore.NewMetrics(n.registry), n.cfg.Logger
		guard.Concurrency[objstore.VerbGet] = int(b.TierReaders)
		driver := drivers.ConfigOf(s, n.cfg.FS, n.cfg.Logger)
		driver.Answered = n.meter.Count
		driver.Lazy = implied
		store, err := drivers.OpenGuarded(ctx, driver, guard)
		if err != nil {
			return &ExitError{Code: ExitConfig, Err: err}
		}
		n.store = store
		if where := store.Location(); where.Scheme == objstore.SchemeFile && !s.Attached {
			n.makePrivate(where.Bucket)
		}
	} else if s.Attached {
		n.store = objstore.ReadOnly(n.store)
	}
	n.onClose("object store", func(context.Context) error { return n.store.Close() })
	n.location = location.New(location.Config{
		Broker:     b,
		Files:      n.storeFiles(),
		Mesh:       n.mesh,
		Store:      n.store,
		Logger:     n.cfg.Logger,
		Private:    n.cfg.Store == nil && !n.store.Location().IsBucket(),
		Implied:    implied,
		Metadata:   func() location.Metadata { return n.meta },
		LastWriter: backup.LastWriter,
		Point:      n.meta.HistoryPoint,
		// A closure, because the guard starts later.
		AwaitRestoreCheck: func(ctx context.Context) *hold.Hold { return n.guard.AwaitRestoreCheck(ctx) },
	})
	return nil
}

// startTier checks the object store and prepares remote reads. The store has to be reachable at startup only after a
// restore or a change of its address.
func (n *Node) startTier(ctx context.Context) error {
	if err := n.openStore(ctx); err != nil {
		return err
	}
	b := n.cfg.Broker
	n.ownership = n.location.InitOwnership(n.meta.ClusterID())
	if err := n.reconcileStore(ctx); err != nil {
		return err
	}
	n.location.Start()
	n.onClose("comparison of object stores", func(context.Context) error {
		n.location.Close()
		return nil
	})
	n.follower = n.newFollower()
	n.remote = remotelog.New(remotelog.Config{
		Store:      n.store,
		Catalog:    n.Catalog(),
		Submitter:  n.meta,
		Cache:      n.cache,
		ChunkBytes: b.Cache.ChunkBytes,
		Location:   n.ownership.Location,
		Clustered:  n.clustered,
		CatchUp:    n.catchUpCatalog,
		Logger:     n.cfg.Logger,
		Topic:      n.topic,
		Refresh:    n.refreshObjects,
	})
	cancel := n.meta.Catalog().SubscribeCatalog(func(tp cluster.TopicPartition) {
		if _, exists := n.meta.Image().TopicByID(tp.Topic); !exists {
			n.remote.Forget(tp)
		}
		n.remote.CatalogChanged(tp)
	})
	n.remote.Start()
	n.onClose("remote reads", func(context.Context) error {
		cancel()
		return n.remote.Close()
	})
	n.registry.MustRegister(append(n.remote.Collectors(), metrics.StoreCostCollector(n.status),
		metrics.CrossZoneTrafficCollector(n.status))...)
	return nil
}

// catchUpCatalog waits until this node's catalog of remote segments is up to date. A single-node cluster never waits.
func (n *Node) catchUpCatalog(ctx context.Context) error {
	if !n.clustered() {
		return nil
	}
	return n.meta.CatchUp(ctx)
}
