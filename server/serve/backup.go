package serve

import (
	"context"

	"strandline/broker/groupcoord"
	"strandline/broker/partition"
	"strandline/tiering/backup"
)

// startBackup starts the continuous backup to the object store, and prepares `tier flush`.
func (n *Node) startBackup(context.Context) error {
	b := n.cfg.Broker
	n.backup = backup.NewKeeper(backup.Config{
		Broker: b, Store: n.store, Ownership: n.ownership, Image: n.meta.Image, Catalog: n.Catalog(),
		Replicas: replicasAs(n, func(p *partition.Partition) backup.Replica { return p }),
		Replica:  replicaAs(n, func(p *partition.Partition) backup.Replica { return p }), Due: n.dueReplicas(),
		Gate: n.location, Guard: n.guard, Committed: n.groups.Committed, Queues: n.groups.AllQueues, NewQueues: n.groups.NewQueues(), OffsetsTopic: groupcoord.Topic,
		Damage: n.remote.Damage, Urge: n.archiver.Urge, UploadError: n.archiver.LastError, Manifested: n.sweeper.Manifested, Logger: n.cfg.Logger, Now: n.cfg.Now,
	})
	n.flushes = &backup.Flushes{Keeper: n.backup, CatchUp: n.catchUpCatalog, Mesh: n.mesh, OnFullDisks: n.replicas.Space.OnFullDisks}
	n.flushes.Answer()
	n.registry.MustRegister(n.backup.Collectors()...)
	n.backup.Start(n.flushes.MakeRoom)
	unsubscribe := n.meta.Subscribe(n.backup.Follow)
	n.onClose("backup", func(context.Context) error {
		unsubscribe()
		n.backup.Close()
		return nil
	})
	return nil
}
