package serve

import (
	"context"
	"errors"
	"iter"

	"strandline/broker/groupcoord"
	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/tiering/backup"
	"strandline/tiering/recovery"
)

const methodFlush = "backup.flush"

// startBackup begins to keep the store close behind the cluster, and prepares `tier flush`.
func (n *Node) startBackup(context.Context) error {
	b := n.cfg.Broker
	n.backup = backup.NewKeeper(backup.Config{
		Broker: b, Store: n.store, Ownership: n.ownership, Image: n.meta.Image, Catalog: n.Catalog(),
		Replicas: func() iter.Seq[backup.Replica] {
			return changeableAs(n, func(p *partition.Partition) backup.Replica { return p })
		},
		Replica: func(tp cluster.TopicPartition) (backup.Replica, bool) {
			p, err := n.replicas.Get(tp)
			return p, err == nil
		},
		Wanted: func() bool {
			return n.location.InUse() || b.Static["remote.store.url"] != "" && !n.location.TierIsOff()
		},
		Confirm: n.confirmBackup, Committed: n.groups.Committed, OffsetsTopic: groupcoord.Topic,
		Urge: n.archiver.Urge, UploadError: n.archiver.LastError, Manifested: n.sweeper.Manifested, Logger: n.cfg.Logger, Now: n.cfg.Now,
	})
	n.flushes = &backup.Flushes{Keeper: n.backup, Begin: n.beginFlush, Ask: n.askToFlush}
	peer.Handle(n.mesh, methodFlush, peer.InterBroker, func(ctx context.Context, _ peer.Identity, items []backup.Item) ([]backup.Item, error) {
		if err := n.catchUpCatalog(ctx); err != nil {
			return nil, err
		}
		return n.backup.Advance(ctx, items), nil
	})
	n.registry.MustRegister(n.backup.Collectors()...)
	n.backup.Start()
	n.onClose("backup", func(context.Context) error {
		n.backup.Close()
		return nil
	})
	return nil
}

func (n *Node) confirmBackup(ctx context.Context) error {
	if err := n.guard.Problem(); err != nil || !n.clustered() {
		return err
	}
	if err := n.location.MayUpload(); err != nil {
		return err
	}
	return n.location.ConfirmSweep(ctx)
}

func (n *Node) beginFlush(ctx context.Context) error {
	if err := n.guard.Problem(); errors.Is(err, recovery.ErrAhead) {
		return err
	}
	return n.catchUpCatalog(ctx)
}

func (n *Node) askToFlush(ctx context.Context, broker cluster.BrokerID, items []backup.Item) ([]backup.Item, error) {
	to, ok := n.brokerEndpoint(broker)
	if !ok {
		return nil, errors.New("it has registered no address")
	}
	return peer.Call[[]backup.Item](ctx, n.mesh, to, methodFlush, items)
}
