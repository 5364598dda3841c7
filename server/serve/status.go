package serve

import (
	"context"
	"fmt"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/server/status"
	"strandline/tiering/billing"
)

// newReporter creates the status reporter, once the metadata is open. The broker's components are added later.
func (n *Node) newReporter() *status.Reporter {
	return &status.Reporter{
		Self:         cluster.BrokerID(n.cfg.Broker.NodeID),
		Broker:       &n.cfg.Broker,
		Version:      n.cfg.Version,
		Now:          n.cfg.Now,
		Began:        n.began,
		Meta:         n.meta,
		Mesh:         n.mesh,
		Disks:        n.disks,
		CPU:          n.cfg.CPU,
		Serving:      n.ready.Load,
		Authorizer:   n.authorizer,
		Audit:        n.audit,
		Logger:       n.cfg.Logger,
		LogLevel:     n.cfg.LogLevel,
		Events:       n.cfg.Events,
		ReplicaLimit: n.descriptors.ReplicaLimit(),
	}
}

func (n *Node) attachBrokerToStatusReporter(context.Context) error {
	n.status.Parts = &status.BrokerParts{
		Lifecycle:      n.lifecycle,
		Clients:        n.server.Clients(),
		Store:          n.store.Location(),
		Meter:          &n.meter,
		Cache:          n.cache,
		Remote:         n.remote,
		Archiver:       n.archiver,
		Sweeper:        n.sweeper,
		Compactor:      n.compactor,
		Compressor:     n.compressor,
		CopyLimit:      &n.tierLimits.copy,
		Guard:          n.guard,
		Gate:           n.location,
		Ownership:      n.ownership,
		PlanRecovery:   n.recoveries.Plan,
		Quotas:         n.quotas,
		Follower:       n.follower,
		PlanAttachment: n.recoveries.PlanAttachment,
		Verifier:       n.newVerifier(),
		Backup:         n.backup,
		Groups:         n.groups,
		Queues:         n.queues,
		Mirrors:        n.mirrors,
		Bundles:        n.bundles,
		Zones:          &billing.ZoneMeter{Traffic: n.traffic, Direct: n.forwarder.StoreBypassBytesByCause},
		Journal:        n.journal,
		Flusher:        n.flushes,
		ReadBackBytes:  n.metrics.RemoteFetchBytes,
		CoordinatorsReady: func() (bool, []string) {
			if n.coordinatorsReady.Load() {
				return true, nil
			}
			return false, n.coordinated.LoadingReasons()
		},
	}
	if n.leadership != nil {
		n.status.Parts.LeadershipReady = n.leadership.Ready
	}
	return nil
}

// Replica returns a replica of this node, by topic name.
func (n *Node) Replica(topic string, index int32) (*partition.Partition, error) {
	t, ok := n.meta.Image().Topic(topic)
	if !ok {
		return nil, fmt.Errorf("no topic %q", topic)
	}
	return n.replicas.Get(cluster.TopicPartition{Topic: t.ID, Partition: index})
}

// PartitionStatus describes a replica of this node, by topic name.
func (n *Node) PartitionStatus(topic string, index int32) (partition.Status, error) {
	p, err := n.Replica(topic, index)
	if err != nil {
		return partition.Status{}, err
	}
	return p.Status(), nil
}
