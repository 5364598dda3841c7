package serve

import (
	"context"

	"strandline/metadata/image"
)

// reservePeerDescriptors reserves file descriptors for connections to the other nodes. It runs before the logs are
// opened.
func (n *Node) reservePeerDescriptors(context.Context) error {
	count := func() { n.descriptors.SetPeers(n.peerCount(), n.replicaFetchers()) }
	unsubscribe := n.meta.Subscribe(func(*image.Image, *image.Delta) { count() })
	count()
	n.onClose("count of peers", func(context.Context) error {
		unsubscribe()
		return nil
	})
	return nil
}

func (n *Node) peerCount() int { return max(len(n.meta.Image().Nodes())-1, 0) }
