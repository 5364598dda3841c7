package group

import "errors"

// Errors of group requests. Each is a protocol outcome, not a failure of the
// state machine. broker/api maps them to codes.
var (
	// ErrUnknownMember: the group has no member of that id.
	ErrUnknownMember = errors.New("the group has no such member")
	// ErrIllegalGeneration: the generation is not the group's.
	ErrIllegalGeneration = errors.New("not the generation of the group")
	// ErrInconsistentProtocol: the members have no protocol in common, or the request's protocol is not the group's.
	ErrInconsistentProtocol = errors.New("the protocols do not agree with those of the group")
	// ErrRebalanceInProgress: the member has to join again.
	ErrRebalanceInProgress = errors.New("the group is rebalancing")
	// ErrFencedInstance: another member has taken the instance id over
	// (KIP-345).
	ErrFencedInstance = errors.New("another member has the group instance id")
	// ErrGroupMaxSize: the group has as many members as it may have (KIP-389).
	ErrGroupMaxSize = errors.New("the group is full")
	// ErrMemberIDRequired: the client must rejoin with the id that it is given (KIP-394).
	ErrMemberIDRequired = errors.New("the member has to join again with the id it was given")
	// ErrInvalidSessionTimeout: outside group.min.session.timeout.ms and
	// group.max.session.timeout.ms.
	ErrInvalidSessionTimeout = errors.New("the session timeout is not in the allowed range")
	// ErrInvalidGroupID: the group id is not valid, for example "".
	ErrInvalidGroupID = errors.New("not a group id")
	// ErrNonEmptyGroup: the operation needs a group without members.
	ErrNonEmptyGroup = errors.New("the group has members")
	// ErrGroupIDNotFound: there is no such group, or not of that type.
	ErrGroupIDNotFound = errors.New("no such group")
	// ErrSubscribedToTopic: members of the group read the topic (KIP-496).
	ErrSubscribedToTopic = errors.New("the group is subscribed to the topic")
	// ErrUnreleasedInstance: the static member that has the instance id is
	// still there (KIP-848).
	ErrUnreleasedInstance = errors.New("the group instance id is still in use")
	// ErrUnsupportedAssignor: no server-side assignor of that name (KIP-848).
	ErrUnsupportedAssignor = errors.New("no such assignor")
	// ErrStaleMemberEpoch: the member epoch is an older one (KIP-848).
	ErrStaleMemberEpoch = errors.New("the member epoch is stale")
	// ErrUnsupportedVersion: the request's version is too old for this kind of group.
	ErrUnsupportedVersion = errors.New("the version of the request is too old for the group")
	// ErrFencedMemberEpoch: the member has to give up its partitions and join
	// again (KIP-848).
	ErrFencedMemberEpoch = errors.New("the member is fenced by its epoch")
	// ErrInvalidRegex: the subscribed regular expression is not valid (KIP-848).
	ErrInvalidRegex = errors.New("not a regular expression")
	// ErrInvalidRequest: fields of the request that contradict each other.
	ErrInvalidRequest = errors.New("the request is malformed")
	// ErrInvalidCommitOffsetSize: the commit is larger than a batch may be.
	ErrInvalidCommitOffsetSize = errors.New("the committed offsets do not fit a batch")
	// ErrOffsetMetadataTooLarge: longer than offset.metadata.max.bytes.
	ErrOffsetMetadataTooLarge = errors.New("the metadata of the offset is too long")
	// ErrCoordinatorLoading: this broker is the coordinator, but is still loading its groups.
	ErrCoordinatorLoading = errors.New("the coordinator is loading")
	// ErrNotCoordinator: another broker coordinates the group.
	ErrNotCoordinator = errors.New("not the coordinator of the group")
	// ErrCoordinatorNotAvailable: the coordinator cannot serve the request now; the client should retry.
	ErrCoordinatorNotAvailable = errors.New("the coordinator is not available")
	// ErrUnknownTopicOrPartition: no such topic or partition.
	ErrUnknownTopicOrPartition = errors.New("no such topic or partition")
	// ErrUnknownTopicID: no topic of that id (KIP-848).
	ErrUnknownTopicID = errors.New("no topic of that id")
	// ErrQueueNotFound: the share group has no stored state for the partition. Either the partition was never assigned to
	// a member, or the state, the topic or the group was deleted.
	ErrQueueNotFound = errors.New("the share group has no state for the partition")
	// ErrQueueFenced: the share partition's state was reset or loaded again after the caller loaded it. The caller must
	// discard its copy and reload.
	ErrQueueFenced = errors.New("the state of the share group's partition has changed")
	// ErrQueueLeaderFenced: a partition leader with a newer epoch has loaded the share partition's state.
	ErrQueueLeaderFenced = errors.New("the share group's partition has a later leader")
	// ErrUnstableOffset: a transaction that commits the offset is open
	// (KIP-447).
	ErrUnstableOffset = errors.New("a transaction is about to change the offset")
)
