package serve

import (
	"context"

	"strandline/internal/descriptors"
	"strandline/metadata/image"
)

// followPeers keeps descriptors free for the connections to each other node. It runs before
// the logs are opened.
func (n *Node) followPeers(context.Context) error {
	count := func() { n.descriptors.SetPeers(max(len(n.meta.Image().Nodes())-1, 0)) }
	unsubscribe := n.meta.Subscribe(func(*image.Image, *image.Delta) { count() })
	count()
	n.onClose("count of peers", func(context.Context) error {
		unsubscribe()
		return nil
	})
	if total := n.descriptors.Total(); total < descriptors.Few {
		n.cfg.Logger.Warn("few file descriptors (ulimit -n): replicas and connections share them",
			"limit", total, "replica_limit", n.descriptors.StatedLimit())
	}
	if limit, room := n.descriptors.StatedLimit(), n.descriptors.ReplicasLeft(); limit > room {
		n.cfg.Logger.Warn("the limit of replicas is above what the file descriptors allow, and those beyond stay offline; raise ulimit -n or lower broker.replicas.max",
			"replica_limit", limit, "room", room)
	}
	return nil
}
