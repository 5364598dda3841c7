package recovery

import (
	"context"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
)

const methodRestoreOffsets = "groups.restore"

// restoredOffsets is the request of methodRestoreOffsets.
type restoredOffsets struct {
	Group   string                  `json:"group"`
	Offsets []group.CommitPartition `json:"offsets"`
}

// Coordinators takes recovered offsets to the broker that coordinates their group.
type Coordinators struct {
	Self  cluster.BrokerID
	Image func() *image.Image
	// CatchUp returns once the metadata has all that the controller has committed.
	CatchUp  func(context.Context) error
	Mesh     *peer.Mesh
	Endpoint func(cluster.BrokerID) (peer.Endpoint, bool)
	// CreateTopic creates OffsetsTopic unless it exists.
	CreateTopic  func(context.Context)
	OffsetsTopic string
	// Restore gives offsets to this broker's coordinator.
	Restore func(ctx context.Context, groupID string, offsets []group.CommitPartition) error
}

// Answer begins to take the offsets that other brokers send.
func (c Coordinators) Answer() {
	peer.Handle(c.Mesh, methodRestoreOffsets, peer.InterBroker, func(ctx context.Context, _ peer.Identity, r restoredOffsets) (bool, error) {
		if err := c.CatchUp(ctx); err != nil { // offsets of unknown topics get dropped
			return false, err
		}
		return true, c.Restore(ctx, r.Group, r.Offsets)
	})
}

// RestoreOffsets implements ServiceConfig.RestoreOffsets.
func (c Coordinators) RestoreOffsets(ctx context.Context, id string, offsets []group.CommitPartition) error {
	c.CreateTopic(ctx)
	t, ok := c.Image().Topic(c.OffsetsTopic)
	if !ok {
		return group.ErrCoordinatorNotAvailable
	}
	leader := t.Partitions[cluster.CoordinatorPartition(id, int32(len(t.Partitions)))].Leader
	if leader == c.Self {
		return c.Restore(ctx, id, offsets)
	}
	to, ok := c.Endpoint(leader)
	if !ok {
		return group.ErrCoordinatorNotAvailable
	}
	_, err := peer.Call[bool](ctx, c.Mesh, to, methodRestoreOffsets, restoredOffsets{id, offsets})
	return err
}
