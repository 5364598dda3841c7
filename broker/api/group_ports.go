package api

import (
	"context"

	"strandline/broker/group"
	"strandline/broker/group/consumer"
	"strandline/broker/group/streams"
)

// Groups serves the members of consumer groups. A call returns once its records
// are committed. If ctx ends first, the request may still take effect. Tokens in
// requests are ignored.
//
// In addition to its request-specific errors, every method can return ErrInvalidGroupID, ErrNotCoordinator,
// ErrCoordinatorLoading, ErrCoordinatorNotAvailable or ctx's error.
type Groups interface {
	// Join returns a member id even with an error.
	Join(ctx context.Context, groupID string, req group.JoinRequest) (group.JoinResponse, error)
	Sync(ctx context.Context, groupID string, req group.SyncRequest) (group.SyncResponse, error)
	Heartbeat(ctx context.Context, groupID string, req group.HeartbeatRequest) error
	// Leave fails as a whole with ErrUnknownMember where there is no group.
	Leave(ctx context.Context, groupID string, req group.LeaveRequest) (group.LeaveResponse, error)
	ConsumerHeartbeat(
		ctx context.Context, groupID string, req group.ConsumerHeartbeatRequest,
	) (group.ConsumerHeartbeatResponse, error)
	// Commit stores offsets of existing topics. It fails as a whole if the group refuses the
	// commit, and with ErrGroupIDNotFound if a member commits to an unknown group.
	Commit(ctx context.Context, groupID string, req group.CommitRequest) (group.CommitResponse, error)
	// CommitInTransaction is Commit for offsets that are pending until the transaction
	// ends. It also fails with the errors of package txn.
	CommitInTransaction(
		ctx context.Context, groupID string, t group.Transaction, req group.CommitRequest,
	) (group.CommitResponse, error)
	// StreamsHeartbeat handles a Streams group member's heartbeat. Its errors include streams.ErrInvalidTopology.
	StreamsHeartbeat(ctx context.Context, groupID string, req streams.Request) (streams.Response, error)
	// FetchOffsets returns committed offsets only. An unknown group has none.
	FetchOffsets(ctx context.Context, groupID string, req group.OffsetFetchRequest) (group.OffsetFetchResponse, error)
}

// GroupAdmin lists, describes and deletes groups. It returns the same errors as Groups.
type GroupAdmin interface {
	// List returns the groups that this broker coordinates, unordered. It fails with ErrCoordinatorLoading if any offsets
	// partition is still loading.
	List(ctx context.Context, filter group.ListFilter) ([]group.Listing, error)
	// Describe shows a classic group; ErrGroupIDNotFound if there is none.
	Describe(ctx context.Context, groupID string) (group.Description, error)
	// DescribeStreams shows a Streams group; ErrGroupIDNotFound if there is none.
	DescribeStreams(ctx context.Context, groupID string) (streams.Description, error)
	// DescribeConsumer shows a KIP-848 group; ErrGroupIDNotFound if there is none.
	DescribeConsumer(ctx context.Context, groupID string) (consumer.Description, error)
	// Delete deletes an empty group with its offsets. Errors: ErrNonEmptyGroup,
	// ErrGroupIDNotFound.
	Delete(ctx context.Context, groupID string) error
	// DeleteOffsets deletes offsets of topics that the group does not read.
	DeleteOffsets(ctx context.Context, groupID string, req group.OffsetDeleteRequest) (group.OffsetDeleteResponse, error)
}

// noGroups implements Groups and GroupAdmin for a broker without a group coordinator.
type noGroups struct{}

func (noGroups) Join(_ context.Context, _ string, req group.JoinRequest) (group.JoinResponse, error) {
	return group.JoinResponse{MemberID: req.MemberID}, group.ErrCoordinatorNotAvailable
}

func (noGroups) Sync(context.Context, string, group.SyncRequest) (group.SyncResponse, error) {
	return group.SyncResponse{}, group.ErrCoordinatorNotAvailable
}

func (noGroups) Heartbeat(context.Context, string, group.HeartbeatRequest) error {
	return group.ErrCoordinatorNotAvailable
}

func (noGroups) Leave(context.Context, string, group.LeaveRequest) (group.LeaveResponse, error) {
	return group.LeaveResponse{}, group.ErrCoordinatorNotAvailable
}

func (noGroups) ConsumerHeartbeat(
	context.Context, string, group.ConsumerHeartbeatRequest,
) (group.ConsumerHeartbeatResponse, error) {
	return group.ConsumerHeartbeatResponse{}, group.ErrCoordinatorNotAvailable
}

func (noGroups) Commit(context.Context, string, group.CommitRequest) (group.CommitResponse, error) {
	return group.CommitResponse{}, group.ErrCoordinatorNotAvailable
}

func (noGroups) CommitInTransaction(
	context.Context, string, group.Transaction, group.CommitRequest,
) (group.CommitResponse, error) {
	return group.CommitResponse{}, group.ErrCoordinatorNotAvailable
}

func (noGroups) FetchOffsets(context.Context, string, group.OffsetFetchRequest) (group.OffsetFetchResponse, error) {
	return group.OffsetFetchResponse{}, group.ErrCoordinatorNotAvailable
}

func (noGroups) StreamsHeartbeat(context.Context, string, streams.Request) (streams.Response, error) {
	return streams.Response{}, group.ErrCoordinatorNotAvailable
}

func (noGroups) DescribeStreams(context.Context, string) (streams.Description, error) {
	return streams.Description{}, group.ErrCoordinatorNotAvailable
}

func (noGroups) List(context.Context, group.ListFilter) ([]group.Listing, error) {
	return nil, group.ErrCoordinatorNotAvailable
}

func (noGroups) Describe(context.Context, string) (group.Description, error) {
	return group.Description{}, group.ErrCoordinatorNotAvailable
}

func (noGroups) DescribeConsumer(context.Context, string) (consumer.Description, error) {
	return consumer.Description{}, group.ErrCoordinatorNotAvailable
}

func (noGroups) Delete(context.Context, string) error { return group.ErrCoordinatorNotAvailable }

func (noGroups) DeleteOffsets(context.Context, string, group.OffsetDeleteRequest) (group.OffsetDeleteResponse, error) {
	return group.OffsetDeleteResponse{}, group.ErrCoordinatorNotAvailable
}
