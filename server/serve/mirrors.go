package serve

import (
	"context"
	"maps"

	"strandline/broker/groupcoord"
	"strandline/broker/mirror/fetcher"
	"strandline/broker/mirror/source"
	"strandline/broker/mirrorcoord"
	"strandline/internal/cluster"
	"strandline/server/status/metrics"
)

// openMirrorSources prepares the clients of the mirrors' sources, without connecting.
func (n *Node) openMirrorSources(context.Context) error {
	n.mirrorSources = source.NewPool(source.Config{
		Lookup: func(name string) (source.Settings, bool) {
			m, ok := n.meta.Image().Mirror(name)
			return mirrorcoord.SourceOf(m), ok
		},
		OwnClusterID: n.meta.ClusterID,
		IAM:          n.cfg.Broker.MirrorIAM,
		Dial:         n.cfg.Network.Dial,
	})
	n.onClose("mirror sources", func(context.Context) error {
		n.mirrorSources.Close()
		return nil
	})
	return nil
}

func (n *Node) refuseAutoCreation(ctx context.Context, topics []string) map[string]error {
	refusals := map[string]error{}
	maps.Copy(refusals, mirrorcoord.NameGuard{Metadata: n.meta, Sources: n.mirrorSources}.Refusals(ctx, topics))
	if n.follower != nil {
		maps.Copy(refusals, n.follower.RefuseAutoCreation(ctx, topics))
	}
	return refusals
}

// startMirrors starts the parts that copy other clusters. They are idle while there is no mirror.
func (n *Node) startMirrors(context.Context) error {
	self := cluster.BrokerID(n.cfg.Broker.NodeID)
	sources := n.mirrorSources
	n.mirrorFetchers = fetcher.New(fetcher.Config{
		Self:               self,
		Metadata:           n.meta,
		Replicas:           n.replicas,
		LowDirsOfFollowers: n.replication.LowDirsOfFollowers,
		Sources:            sources,
		Logger:             n.cfg.Logger,
	})
	offsets := groupcoord.NewOffsetMirror(n.groups, n.mesh, n.handler.CreateGroupsTopic)
	n.mirrors = mirrorcoord.New(mirrorcoord.Config{
		Self:          self,
		Metadata:      n.meta,
		Submit:        tierCheckingSubmitter{n}.Submit,
		Mesh:          n.mesh,
		Sources:       sources,
		CopyOffsets:   offsets.Copy,
		ShareStarts:   offsets.ShareStarts,
		CheckACL:      n.handler.CheckACL,
		HasAuthorizer: n.cfg.Broker.Authorizer,
		Schemas:       n.schemas.mirror,
		States:        n.mirrorFetchers.States,
		Logger:        n.cfg.Logger,
		Writable: func(tp cluster.TopicPartition) bool {
			p, err := n.replicas.Get(tp)
			if err != nil || p.Role().Mirror {
				return false
			}
			_, leading := p.Leading()
			return leading
		},
	})
	n.registry.MustRegister(metrics.Mirrors(metrics.MirrorInputs{
		Image:          n.meta.Image,
		States:         n.mirrorFetchers.States,
		CopiedBytes:    n.mirrorFetchers.CopiedBytes,
		Problems:       n.mirrors.Problems,
		MaxTopicSeries: int(n.cfg.Broker.PartitionSeriesMax),
	}))
	n.onClose("mirrors", func(context.Context) error {
		n.mirrors.Close()
		n.mirrorFetchers.Close()
		return nil
	})
	return nil
}
