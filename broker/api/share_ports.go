package api

import (
	"context"

	"strandline/broker/group"
	"strandline/broker/group/share"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// ShareGroups serves the members of share groups, and the tools that manage their queues.
// Errors are those of Groups, and ErrGroupIDNotFound for a group of another type.
type ShareGroups interface {
	ShareHeartbeat(
		ctx context.Context, groupID string, req share.HeartbeatRequest,
	) (group.ConsumerHeartbeatResponse, error)
	DescribeShare(ctx context.Context, groupID string) (share.Description, error)
	// Queues returns the stored state of a group's share partitions, sorted by topic id and partition.
	Queues(ctx context.Context, groupID string) ([]group.StoredQueue, error)
	// ResetQueues sets new start offsets for share partitions, and creates the group if needed. Each entry's SavedEpoch
	// must be the log's leader epoch. It can also fail with ErrNonEmptyGroup.
	ResetQueues(ctx context.Context, groupID string, queues []group.StoredQueue) error
	// DeleteQueues deletes a share group's state for the topics, and reports which topics had any. It can also fail with
	// ErrNonEmptyGroup.
	DeleteQueues(
		ctx context.Context, groupID string, topics map[cluster.TopicID]bool,
	) (had map[cluster.TopicID]bool, err error)
}

// shareGroupsEnabled reports whether the APIs of share groups are served.
func (h *Handler) shareGroupsEnabled() bool {
	return h.cfg.ShareGroups != nil && h.groupKindEnabled(image.ShareFeature)
}

// changeShareOffsets runs change, which resets or deletes a share group's offsets, and then has the partition leaders
// apply the result. A failed change may have been partly applied.
func (h *Handler) changeShareOffsets(ctx context.Context, groupID string, change func() error) error {
	if h.cfg.ShareGroups == nil || h.cfg.Queues == nil {
		return change()
	}
	queues, _ := h.cfg.ShareGroups.Queues(ctx, groupID) // change() will report any coordinator error
	defer h.cfg.Queues.Refresh(ctx, queues)
	return change()
}
