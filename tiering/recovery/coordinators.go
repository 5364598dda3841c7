package recovery

import (
	"context"
	"errors"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
)

const (
	methodRestoreOffsets  = "groups.restore"
	methodGroupPartitions = "groups.partitions"
	methodOutdatedOffsets = "groups.outdated"
)

// restoredOffsets is the request of methodRestoreOffsets and methodOutdatedOffsets.
type restoredOffsets struct {
	Group   string                  `json:"group"`
	Offsets []group.CommitPartition `json:"offsets"`
	// Queues holds a share group's per-partition state. It is set instead of Offsets.
	Queues []group.StoredQueue `json:"queues,omitempty"`
}

// Coordinators sends recovered offsets to the broker that coordinates their group.
type Coordinators struct {
	Self  cluster.BrokerID
	Image func() *image.Image
	// CatchUp waits until this broker has applied all metadata that the controller has committed.
	CatchUp func(context.Context) error
	Mesh    *peer.Mesh
	// CreateTopic creates OffsetsTopic unless it exists.
	CreateTopic  func(context.Context)
	OffsetsTopic string
	// Restore restores a group's committed offsets in this broker's group coordinator.
	Restore func(ctx context.Context, groupID string, offsets []group.CommitPartition) error
	// RestoreShare restores a share group's per-partition state in this broker's group coordinator.
	RestoreShare func(ctx context.Context, groupID string, queues []group.StoredQueue) error
	// Partitions asks this broker's group coordinator in which partitions a group has an offset or a queue.
	Partitions func(ctx context.Context, groupID string) ([]cluster.TopicPartition, error)
	// WouldRestore asks this broker's group coordinator which of the offsets Restore would commit.
	WouldRestore func(groupID string, offsets []group.CommitPartition) ([]group.CommitPartition, error)
}

// RegisterHandler starts serving other brokers' requests to restore group offsets.
func (c Coordinators) RegisterHandler() {
	peer.Handle(c.Mesh, methodRestoreOffsets, peer.InterBroker,
		func(ctx context.Context, _ peer.Identity, r restoredOffsets) (bool, error) {
			if err := c.CatchUp(ctx); err != nil { // offsets of unknown topics get dropped
				return false, err
			}
			return true, c.restore(ctx, r)
		})
	peer.Handle(c.Mesh, methodGroupPartitions, peer.InterBroker,
		func(ctx context.Context, _ peer.Identity, groupID string) ([]cluster.TopicPartition, error) {
			return c.Partitions(ctx, groupID)
		})
	peer.Handle(c.Mesh, methodOutdatedOffsets, peer.InterBroker,
		func(_ context.Context, _ peer.Identity, r restoredOffsets) ([]group.CommitPartition, error) {
			return c.WouldRestore(r.Group, r.Offsets)
		})
}

// OutdatedOffsets implements ServiceConfig.OutdatedOffsets. It does not create OffsetsTopic, because a plan calls it.
func (c Coordinators) OutdatedOffsets(
	ctx context.Context, id string, offsets []group.CommitPartition,
) ([]group.CommitPartition, error) {
	t, ok := c.Image().Topic(c.OffsetsTopic)
	if !ok {
		return offsets, nil
	}
	leader := coordinatorOf(t, id)
	if leader == c.Self {
		return c.WouldRestore(id, offsets)
	}
	req := restoredOffsets{Group: id, Offsets: offsets}
	return peer.CallBroker[[]group.CommitPartition](ctx, c.Mesh, leader, methodOutdatedOffsets, req)
}

// GroupPartitions implements ServiceConfig.GroupPartitions. It does not create OffsetsTopic, because a plan calls it.
func (c Coordinators) GroupPartitions(ctx context.Context, id string) ([]cluster.TopicPartition, error) {
	t, ok := c.Image().Topic(c.OffsetsTopic)
	if !ok {
		return nil, nil
	}
	leader := coordinatorOf(t, id)
	if leader == c.Self {
		return c.Partitions(ctx, id)
	}
	return peer.CallBroker[[]cluster.TopicPartition](ctx, c.Mesh, leader, methodGroupPartitions, id)
}

func coordinatorOf(offsetsTopic *image.Topic, groupID string) cluster.BrokerID {
	return offsetsTopic.Partitions[cluster.CoordinatorPartition(groupID, int32(len(offsetsTopic.Partitions)))].Leader
}

func (c Coordinators) restore(ctx context.Context, r restoredOffsets) error {
	if len(r.Queues) > 0 {
		return c.RestoreShare(ctx, r.Group, r.Queues)
	}
	return c.Restore(ctx, r.Group, r.Offsets)
}

// RestoreQueues implements ServiceConfig.RestoreQueues.
func (c Coordinators) RestoreQueues(ctx context.Context, id string, queues []group.StoredQueue) error {
	return c.send(ctx, restoredOffsets{Group: id, Queues: queues})
}

// RestoreOffsets implements ServiceConfig.RestoreOffsets.
func (c Coordinators) RestoreOffsets(ctx context.Context, id string, offsets []group.CommitPartition) error {
	return c.send(ctx, restoredOffsets{Group: id, Offsets: offsets})
}

func (c Coordinators) send(ctx context.Context, r restoredOffsets) error {
	c.CreateTopic(ctx)
	t, ok := c.Image().Topic(c.OffsetsTopic)
	if !ok {
		return group.ErrCoordinatorNotAvailable
	}
	leader := coordinatorOf(t, r.Group)
	if leader == c.Self {
		return c.restore(ctx, r)
	}
	_, err := peer.CallBroker[bool](ctx, c.Mesh, leader, methodRestoreOffsets, r)
	if errors.Is(err, peer.ErrNoAddress) {
		return group.ErrCoordinatorNotAvailable
	}
	return err
}
