package serve

import (
	"context"

	"strandline/broker/partition"
	"strandline/broker/replicaquota"
	"strandline/broker/replication"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// startReplication starts the replication manager. It must run before the replicas start, because they report role
// changes to it. It must also run before the broker registers: a follower that it has refused keeps to one connection
// until it sees a new registration.
func (n *Node) startReplication(context.Context) error {
	b := n.cfg.Broker
	if class := b.Static["replica.selector.class"]; class != "" && !b.RackAwareReads {
		n.cfg.Logger.Warn("replica.selector.class is ignored: only Kafka's RackAwareReplicaSelector is built in",
			"class", class)
	}
	n.throttles = replicaquota.New(replicaquota.Config{
		Self:     cluster.BrokerID(b.NodeID),
		Static:   b.Static,
		Image:    n.meta.Image,
		Logger:   n.cfg.Logger,
		Registry: n.registry,
	})
	n.replication = replication.Start(replication.Config{
		Self:       cluster.BrokerID(b.NodeID),
		Mesh:       n.mesh,
		Source:     n.replicationSource,
		Controller: n.meta,
		LogDirs:    b.LogDirs,
		BrokerEpoch: func() cluster.BrokerEpoch {
			if l := n.registered.Load(); l != nil {
				return l.Epoch()
			}
			return cluster.NoBrokerEpoch
		},
		ServesConsumers: func(id cluster.BrokerID) bool {
			follower, ok := n.meta.Image().Broker(id)
			return b.RackAwareReads && ok && follower.Rack != ""
		},
		CheckFiles: func(tp cluster.TopicPartition, c partition.CopyCheck) (partition.CopyProgress, error) {
			return n.replicas.CheckCopy(tp, c)
		},
		LowDirs:        func() []cluster.DirectoryID { return n.replicas.Space.LowDirs() },
		Fetchers:       n.replicaFetchers,
		PartitionBytes: b.ReplicaFetchBytes,
		ResponseBytes:  b.ReplicaResponseBytes,
		Wait:           b.ReplicaFetchWait,
		Backoff:        b.ReplicaFetchBackoff,
		SocketTimeout:  b.ReplicaSocketTimeout,
		LagMax:         b.ReplicaLagMax,
		Logger:         n.cfg.Logger,
		Throttles:      n.throttles,
		Bundles:        n.bundles,
		Traffic:        n.traffic,
		Registry:       n.registry,
		LimitHit:       n.metrics.LimitHit,
	})
	unsubscribe := n.meta.Subscribe(func(img *image.Image, d *image.Delta) {
		n.throttles.Observe(img, d)
		if len(d.Brokers) > 0 {
			n.replication.BrokersChanged()
		}
		if len(d.Brokers) > 0 || d.BrokerConfigsChanged() {
			n.replication.FetchersChanged()
		}
	})
	n.onClose("replication", func(ctx context.Context) error {
		unsubscribe()
		_ = n.replication.Close(ctx) // ctx may have expired while the logs closed
		return nil
	})
	return nil
}

// replicaFetchers returns num.replica.fetchers as of the latest image, or as many as the file descriptors allow.
func (n *Node) replicaFetchers() int {
	img := n.meta.Image()
	wanted := config.EffectiveReplicaFetchers(config.Layers{
		Broker:  img.BrokerConfig(cluster.BrokerID(n.cfg.Broker.NodeID)),
		Cluster: img.BrokerConfig(cluster.NoBroker),
		Static:  n.cfg.Broker.Static,
	})
	return min(wanted, n.descriptors.FetchersMax(n.peerCount()))
}

func (n *Node) replicationSource(id cluster.BrokerID) (s replication.FetchSource) {
	s.Endpoint, _ = n.mesh.Broker(id)
	if b, ok := n.meta.Image().Broker(id); ok {
		s.Epoch = b.Epoch
	}
	return s
}

// roleObserver notifies the replication manager when a replica becomes leader or follower.
type roleObserver struct{ *replication.Manager }

func (r roleObserver) RoleChanged(p *partition.Partition) { r.Manager.RoleChanged(p) }
