package serve

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/server/status/metrics"
	"strandline/tiering/attach"
	"strandline/tiering/location"
)

// attached reports whether the node's object store is another cluster's. The parts that write there then exist, for the
// status responses, but never start (attach A2).
func (n *Node) attached() bool { return n.cfg.Broker.Store.Attached }

// newFollower returns the part that follows the source of an attached node, and nil on any other node.
func (n *Node) newFollower() *attach.Follower {
	if !n.attached() {
		return nil
	}
	return attach.New(attach.Config{
		Self:     cluster.BrokerID(n.cfg.Broker.NodeID),
		Store:    n.store,
		Metadata: n.meta,
		CatchUp:  n.catchUpCatalog,
		Interval: n.cfg.Broker.TierAttachEvery,
		Logger:   n.cfg.Logger,
		Now:      n.cfg.Now,
	})
}

// startFollower starts following the source of an attached node.
func (n *Node) startFollower(context.Context) error {
	if n.follower == nil {
		return nil
	}
	n.registry.MustRegister(metrics.Attachments(metrics.AttachmentInputs{
		Self:           cluster.BrokerID(n.cfg.Broker.NodeID),
		Image:          n.meta.Image,
		Source:         n.follower,
		Now:            n.cfg.Now,
		MaxTopicSeries: int(n.cfg.Broker.PartitionSeriesMax),
	}))
	n.follower.Start()
	n.onClose("attached topics", func(context.Context) error {
		n.follower.Close()
		return nil
	})
	return nil
}

// attachAtStart carries out Config.Attach. If an earlier start has done that, a failure is only a warning. The source
// may since have deleted or replaced a topic, and that must not lock the user out of the data here.
func (n *Node) attachAtStart(ctx context.Context) error {
	if n.cfg.Attach == nil {
		return nil
	}
	r, logger := n.cfg.Attach.AtEarlierStart(n.meta.Image()), n.cfg.Logger
	if r.AsOfMs != n.cfg.Attach.AsOfMs {
		logger.Warn("--as-of keeps its time from the first start; for another time, use a new --data-dir",
			"as_of", time.UnixMilli(r.AsOfMs).UTC())
	}
	again := r.WasAttached(n.meta.Image())
	logger.Info("attaching", "store", n.store.Location())
	plan, err := n.recoveries.AttachAndWait(ctx, r)
	if plan != nil {
		for _, loss := range plan.Lost {
			logger.Warn("the attachment has a loss", "reason", loss.Text)
		}
		for _, warning := range plan.Warnings {
			logger.Warn("the attachment has a warning", "reason", warning)
		}
	}
	switch {
	case err != nil && (!again || ctx.Err() != nil):
		return &ExitError{Code: ExitFailed, Err: fmt.Errorf("--attach: %w", err)}
	case err != nil:
		logger.Warn("no further topics are attached; those of the earlier start stay", "err", err)
	case len(plan.Topics) == 0 && plan.AlreadyAttached == 0 && !again:
		logger.Warn("the store has no topic to attach", "store", n.store.Location())
	}
	return n.awaitLeadership(ctx)
}

// awaitLeadership waits until the replicas have taken their new roles. The wait for readiness misses those that are not
// open yet.
func (n *Node) awaitLeadership(ctx context.Context) error {
	for t := range n.meta.Image().Topics() {
		for p := range int32(len(t.Partitions)) {
			for !n.replicas.LeadershipApplied(cluster.TopicPartition{Topic: t.ID, Partition: p}) {
				if !chans.Sleep(ctx, time.Millisecond) {
					return context.Cause(ctx)
				}
			}
		}
	}
	return nil
}

// refreshObjects is called when a reader misses an object. An attached partition's source may have replaced or expired
// it.
func (n *Node) refreshObjects(ctx context.Context, tp cluster.TopicPartition, missedEnd cluster.Offset) error {
	if n.follower == nil {
		return nil
	}
	return n.follower.Refresh(ctx, tp, missedEnd)
}

// flush is `tier flush`, which an attached node refuses.
func (n *Node) flush(ctx context.Context, query url.Values) (any, error) {
	if n.attached() {
		return nil, location.ErrAttached
	}
	return n.flushes.Flush(ctx, query)
}
