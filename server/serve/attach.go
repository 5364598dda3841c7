package serve

import (
	"context"
	"net/url"

	"strandline/internal/cluster"
	"strandline/tiering/attach"
	"strandline/tiering/location"
)

// attached reports whether the node's object store is another cluster's. The parts that write there then exist, for the status
// responses, but never start (A2).
func (n *Node) attached() bool { return n.cfg.Broker.Store.Attached }

// newFollower returns the part that follows the source of an attached node, and nil on any other node.
func (n *Node) newFollower() *attach.Follower {
	if !n.attached() {
		return nil
	}
	return attach.New(attach.Config{
		Self: cluster.BrokerID(n.cfg.Broker.NodeID), Store: n.store, Metadata: n.meta, CatchUp: n.catchUpCatalog,
		Interval: n.cfg.Broker.TierAttachEvery, Logger: n.cfg.Logger, Now: n.cfg.Now,
	})
}

// startFollower starts following the source of an attached node.
func (n *Node) startFollower(context.Context) error {
	if n.follower == nil {
		return nil
	}
	n.follower.Start()
	n.onClose("attached topics", func(context.Context) error {
		n.follower.Close()
		return nil
	})
	return nil
}

// refreshObjects is called when a reader misses an object. The source of a followed partition may have replaced it.
func (n *Node) refreshObjects(ctx context.Context, tp cluster.TopicPartition) error {
	if n.follower == nil {
		return nil
	}
	return n.follower.Refresh(ctx, tp)
}

// flush is `tier flush`, which an attached node refuses.
func (n *Node) flush(ctx context.Context, query url.Values) (any, error) {
	if n.attached() {
		return nil, location.ErrAttached
	}
	return n.flushes.Flush(ctx, query)
}
