package txncoord

import (
	"context"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/txn"
	"strandline/internal/chans"
	"strandline/internal/cluster"
)

const (
	// markersWaitMax is how long after its decision a commit is waited for. A marker that takes longer is for a partition
	// that lacks a leader or replicas, which must not hold up the caller for good.
	markersWaitMax = 30 * time.Second
	markersPoll    = 10 * time.Millisecond
)

func (t *txnStart) noteState(state txn.State) {
	if state == txn.PrepareCommit {
		t.commitsMs.CompareAndSwap(0, time.Now().UnixMilli())
	} else {
		t.commitsMs.Store(0)
	}
}

// AwaitCommits waits until each transaction that this broker has decided to commit has all its markers, has moved to
// another broker, or is older than markersWaitMax.
func (c *Coordinator) AwaitCommits(ctx context.Context) error {
	if err := c.awaitLoads(ctx); err != nil {
		return err
	}
	for key := range c.starts.Range {
		t := key.(*txnStart)
		for decidedMs := t.commitsMs.Load(); c.awaitsMarkers(t, decidedMs); {
			if !chans.Sleep(ctx, markersPoll) {
				return ctx.Err()
			}
		}
	}
	return nil
}

func (c *Coordinator) awaitsMarkers(t *txnStart, decidedMs int64) bool {
	_, open := c.starts.Load(t)
	return open && decidedMs != 0 && t.commitsMs.Load() == decidedMs &&
		time.Since(time.UnixMilli(decidedMs)) < markersWaitMax
}

// awaitLoads returns an error unless this broker knows the transactions of every partition that it leads.
func (c *Coordinator) awaitLoads(ctx context.Context) error {
	topic, exists := c.cfg.Image().Topic(txn.Topic)
	if !exists {
		return nil
	}
	for i, p := range topic.Partitions {
		if p.Leader != c.cfg.Node {
			continue
		}
		tp := cluster.TopicPartition{Topic: topic.ID, Partition: int32(i)}
		if err := c.readView(ctx, tp, func(coordruntime.Reader) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}
