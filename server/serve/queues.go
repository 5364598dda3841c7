package serve

import (
	"errors"

	"strandline/broker/api"
	"strandline/broker/groupcoord"
	"strandline/broker/partition"
	"strandline/broker/queuecoord"
	"strandline/broker/replicas"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// newSharePartitionManager starts the component that manages the share partitions led by this broker.
func (n *Node) newSharePartitionManager() *queuecoord.Queues {
	b := n.cfg.Broker
	queues := queuecoord.New(queuecoord.Config{
		Self:        cluster.BrokerID(b.NodeID),
		Watch:       n.meta,
		Groups:      n.groups,
		GroupsTopic: groupcoord.Topic,
		Expiry:      n.meta.Clock(),
		Submit:      tierCheckingSubmitter{n}.Submit,
		Replica: func(tp cluster.TopicPartition) (queuecoord.Replica, error) {
			p, err := n.replicas.Get(tp)
			if errors.Is(err, replicas.ErrOffline) {
				return nil, partition.ErrStorage
			} else if err != nil {
				return nil, partition.ErrNotLeader
			}
			return p, nil
		},
		Leads: func(tp cluster.TopicPartition) bool { return n.leadership == nil || n.leadership.Leads(tp) },
		TopicSettings: func(img *image.Image, t *image.Topic) config.Topic {
			return config.EffectiveTopic(api.ConfigLayers(&b, img, t))
		},
		SessionsMax:        int(b.Groups.Share.MaxSessions),
		RemoteLimit:        &n.tierLimits.fetch,
		RefuseAutoCreation: n.refuseAutoCreation,
		Mesh:               n.mesh,
		LimitHit:           n.metrics.LimitHit,
		Logger:             n.cfg.Logger,
	})
	n.metrics.DeclareLimit(queuecoord.LimitSessions)
	n.registry.MustRegister(queues)
	return queues
}
