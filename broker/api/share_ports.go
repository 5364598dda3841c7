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
	ShareHeartbeat(ctx context.Context, groupID string, req share.HeartbeatRequest) (group.ConsumerHeartbeatResponse, error)
	DescribeShare(ctx context.Context, groupID string) (share.Description, error)
	// Queues returns a group's queues, in the order of topic ids and partitions.
	Queues(ctx context.Context, groupID string) ([]group.StoredQueue, error)
	// ResetQueues gives queues new start offsets, and creates a missing group. Each comes with
	// the log's epoch as its SavedEpoch. It also fails with ErrNonEmptyGroup.
	ResetQueues(ctx context.Context, groupID string, queues []group.StoredQueue) error
	// DeleteQueues deletes the queues of topics, and says which topics had any. It also
	// fails with ErrNonEmptyGroup.
	DeleteQueues(ctx context.Context, groupID string, topics map[cluster.TopicID]bool) (had map[cluster.TopicID]bool, err error)
}

// shareGroupsEnabled reports whether the APIs of share groups are served.
func (h *Handler) shareGroupsEnabled() bool {
	return h.cfg.ShareGroups != nil && h.groupKindEnabled(image.ShareFeature)
}

// changeQueues runs a reset or a deletion, and then has the leaders of the group's queues
// apply it. A change that fails may have been made in part.
func (h *Handler) changeQueues(ctx context.Context, groupID string, change func() error) error {
	if h.cfg.ShareGroups == nil || h.cfg.Queues == nil {
		return change()
	}
	queues, _ := h.cfg.ShareGroups.Queues(ctx, groupID) // change() will report any coordinator error
	defer h.cfg.Queues.Refresh(ctx, queues)
	return change()
}
