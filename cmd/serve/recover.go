package serve

import (
	"context"

	"strandline/broker/group"
	"strandline/broker/groupcoord"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/tiering/recovery"
)

const methodRestoreOffsets = "groups.restore"

// restoredOffsets is the request of methodRestoreOffsets.
type restoredOffsets struct {
	Group   string                  `json:"group"`
	Offsets []group.CommitPartition `json:"offsets"`
}

// offerRecovery prepares `tier recover` and `tier resume`.
func (n *Node) offerRecovery(context.Context) error {
	peer.Handle(n.mesh, methodRestoreOffsets, peer.InterBroker, func(ctx context.Context, _ peer.Identity, r restoredOffsets) (bool, error) {
		if err := n.catchUpCatalog(ctx); err != nil { // offsets of unknown topics get dropped
			return false, err
		}
		return true, n.groups.Restore(ctx, r.Group, r.Offsets)
	})
	n.recoveries = recovery.NewService(recovery.ServiceConfig{
		Broker: n.cfg.Broker, Store: n.store, Ownership: n.ownership, Metadata: n.meta, CatchUp: n.catchUpCatalog,
		RestoreOffsets: n.restoreOffsets, Hook: n.cfg.Hook, Logger: n.cfg.Logger, Now: n.cfg.Now, ReplicaLimit: n.descriptors.CurrentLimit,
		SaveRecovered: func(ctx context.Context) error { return n.flushes.SaveRecovered(ctx) },
	})
	n.onClose("recovery", func(context.Context) error {
		n.recoveries.Close()
		return nil
	})
	return nil
}

// restoreOffsets takes offsets to their group's coordinator.
func (n *Node) restoreOffsets(ctx context.Context, id string, offsets []group.CommitPartition) error {
	n.handler.CreateGroupsTopic(ctx)
	t, ok := n.meta.Image().Topic(groupcoord.Topic)
	if !ok {
		return group.ErrCoordinatorNotAvailable
	}
	leader := t.Partitions[cluster.CoordinatorPartition(id, int32(len(t.Partitions)))].Leader
	if leader == cluster.BrokerID(n.cfg.Broker.NodeID) {
		return n.groups.Restore(ctx, id, offsets)
	}
	to, ok := n.brokerEndpoint(leader)
	if !ok {
		return group.ErrCoordinatorNotAvailable
	}
	_, err := peer.Call[bool](ctx, n.mesh, to, methodRestoreOffsets, restoredOffsets{id, offsets})
	return err
}
