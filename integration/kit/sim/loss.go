package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strandline/integration/kit/chaos"
	"strandline/integration/kit/history"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/server/serve"
	"strandline/tiering/backup"
	"strandline/tiering/location"
)

var _ chaos.Losable = (*Cluster)(nil)

// Stored implements chaos.Losable. It reads the live objects of the latest catalog.
func (c *Cluster) Stored() (all []history.Event, _ error) {
	var node *serve.Node
	for _, m := range c.machines {
		if n := m.readyNode(); n != nil && (node == nil || n.Image().Index() > node.Image().Index()) {
			node = n
		}
	}
	if node == nil {
		return nil, errors.New("no node is ready")
	}
	for topic := range node.Image().Topics() {
		if !topic.Tiered {
			continue
		}
		tp := cluster.TopicPartition{Topic: topic.ID}
		summary, segments, err := node.Catalog().Snapshot(tp, 0)
		if err != nil {
			return nil, err
		}
		latest, err := c.manifestsAt(summary.Location).Latest(context.Background(), tp)
		if latest == nil {
			return nil, errors.Join(fmt.Errorf("%s has no manifest, so the store lacks its configs", topic.Name), err)
		}
		e := history.Event{
			Kind:       history.Stored,
			Partition:  topic.Name,
			Offset:     int64(summary.LogStart),
			Generation: summary.Generation,
		}
		for _, s := range segments {
			if s.State != catalog.Live {
				continue
			}
			records, err := c.recordsOf(s)
			if err != nil {
				return nil, err
			}
			e.Records, e.End = append(e.Records, records...), max(e.End, int64(s.End))
		}
		all = append(all, e)
	}
	return all, nil
}

// TopicsInSnapshot implements chaos.Losable.
func (c *Cluster) TopicsInSnapshot() (names []string, _ error) {
	ctx := context.Background()
	owner, found, err := location.NewOwnership(location.OwnershipConfig{Store: c.store}).PeekOwner(ctx, time.Minute)
	if !found {
		return nil, err
	}
	snapshot, _, err := backup.ReadSnapshotAfter(ctx, c.store, c.manifestsAt(owner.LocationID).Layout, "")
	if snapshot == nil {
		return nil, err
	}
	for _, topic := range snapshot.Topics {
		names = append(names, topic.Name)
	}
	return names, nil
}

// Successor implements chaos.Losable. Close closes the successor too.
func (c *Cluster) Successor(plan chaos.Plan, recorder *history.Recorder) chaos.Cluster {
	c.successor = newCluster(plan, recorder, c.log, c.store)
	return c.successor
}
