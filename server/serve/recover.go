package serve

import (
	"context"

	"strandline/broker/groupcoord"
	"strandline/internal/cluster"
	"strandline/tiering/recovery"
)

// startRecoveryService prepares `tier recover`, `tier resume` and `tier attach`.
func (n *Node) startRecoveryService(context.Context) error {
	coordinators := recovery.Coordinators{
		Self:         cluster.BrokerID(n.cfg.Broker.NodeID),
		Image:        n.meta.Image,
		CatchUp:      n.catchUpCatalog,
		Mesh:         n.mesh,
		CreateTopic:  n.handler.CreateGroupsTopic,
		OffsetsTopic: groupcoord.Topic,
		Restore:      n.groups.Restore,
		RestoreShare: n.groups.RestoreQueues,
		Partitions:   n.groups.PartitionsWithProgress,
	}
	coordinators.RegisterHandler()
	n.recoveries = recovery.NewService(recovery.ServiceConfig{
		Broker:          n.cfg.Broker,
		Store:           n.store,
		Ownership:       n.ownership,
		Metadata:        n.meta,
		CatchUp:         n.catchUpCatalog,
		RestoreOffsets:  coordinators.RestoreOffsets,
		Hook:            n.cfg.Hook,
		Logger:          n.cfg.Logger,
		Now:             n.meta.Clock().Stamp,
		ReplicaLimit:    n.descriptors.ReplicaLimit,
		RestoreQueues:   coordinators.RestoreQueues,
		GroupPartitions: coordinators.GroupPartitions,
		StoresDiffer:    n.location.Problem,
		History:         n.meta,
		Holds:           n.guard.Holds,
		StoreAhead:      n.guard.Ahead,
		SaveRecovered:   func(ctx context.Context) error { return n.flushes.SaveRecovered(ctx) },
	})
	n.onClose("recovery", func(context.Context) error {
		n.recoveries.Close()
		return nil
	})
	return nil
}
