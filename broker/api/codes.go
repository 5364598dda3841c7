package api

import (
	"context"
	"errors"

	"strandline/broker/fetchsession"
	"strandline/broker/group"
	"strandline/broker/group/streams"
	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/broker/queuecoord"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/txn"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// The Kafka error codes that this package returns.
const (
	codeUnknownServerError         int16 = -1
	codeNone                       int16 = 0
	codeOffsetOutOfRange           int16 = 1
	codeCorruptMessage             int16 = 2
	codeUnknownTopicOrPartition    int16 = 3
	codeLeaderNotAvailable         int16 = 5
	codeNotLeaderOrFollower        int16 = 6
	codeRequestTimedOut            int16 = 7
	codeReplicaNotAvailable        int16 = 9
	codeMessageTooLarge            int16 = 10
	codeOffsetMetadataTooLarge     int16 = 12
	codeCoordinatorLoadInProgress  int16 = 14
	codeCoordinatorNotAvailable    int16 = 15
	codeNotCoordinator             int16 = 16
	codeInvalidTopic               int16 = 17
	codeRecordListTooLarge         int16 = 18
	codeNotEnoughReplicas          int16 = 19
	codeNotEnoughReplicasAppended  int16 = 20
	codeInvalidRequiredAcks        int16 = 21
	codeIllegalGeneration          int16 = 22
	codeInconsistentGroupProtocol  int16 = 23
	codeInvalidGroupID             int16 = 24
	codeUnknownMemberID            int16 = 25
	codeInvalidSessionTimeout      int16 = 26
	codeRebalanceInProgress        int16 = 27
	codeInvalidCommitOffsetSize    int16 = 28
	codeTopicAuthorizationFailed   int16 = 29
	codeGroupAuthorizationFailed   int16 = 30
	codeClusterAuthorizationFailed int16 = 31
	codeInvalidTimestamp           int16 = 32
	codeUnsupportedMechanism       int16 = 33
	codeUnsupportedVersion         int16 = 35
	codeTopicAlreadyExists         int16 = 36
	codeInvalidPartitions          int16 = 37
	codeInvalidReplicationFactor   int16 = 38
	codeInvalidReplicaAssignment   int16 = 39
	codeInvalidConfig              int16 = 40
	codeNotController              int16 = 41
	codeInvalidRequest             int16 = 42
	codeUnsupportedForMessage      int16 = 43
	codePolicyViolation            int16 = 44
	codeOutOfOrderSequence         int16 = 45
	codeInvalidProducerEpoch       int16 = 47
	codeInvalidTxnState            int16 = 48
	codeInvalidProducerIDMapping   int16 = 49
	codeInvalidTransactionTimeout  int16 = 50
	codeConcurrentTransactions     int16 = 51
	codeCoordinatorFenced          int16 = 52
	codeTxnIDAuthorizationFailed   int16 = 53
	codeSecurityDisabled           int16 = 54
	codeOperationNotAttempted      int16 = 55
	codeKafkaStorageError          int16 = 56
	codeLogDirNotFound             int16 = 57
	codeUnknownProducerID          int16 = 59
	codeNonEmptyGroup              int16 = 68
	codeGroupIDNotFound            int16 = 69
	codeFetchSessionIDNotFound     int16 = 70
	codeInvalidFetchSessionEpoch   int16 = 71
	codeListenerNotFound           int16 = 72
	codeTopicDeletionDisabled      int16 = 73
	codeFencedLeaderEpoch          int16 = 74
	codeUnknownLeaderEpoch         int16 = 75
	codeUnsupportedCompressionType int16 = 76
	codeStaleBrokerEpoch           int16 = 77
	codeOffsetNotAvailable         int16 = 78
	codeMemberIDRequired           int16 = 79
	codePreferredLeaderUnavailable int16 = 80
	codeGroupMaxSizeReached        int16 = 81
	codeFencedInstanceID           int16 = 82
	codeEligibleLeadersUnavailable int16 = 83
	codeElectionNotNeeded          int16 = 84
	codeNoReassignmentInProgress   int16 = 85
	codeGroupSubscribedToTopic     int16 = 86
	codeInvalidRecord              int16 = 87
	codeUnstableOffsetCommit       int16 = 88
	codeThrottlingQuotaExceeded    int16 = 89
	codeProducerFenced             int16 = 90
	codeResourceNotFound           int16 = 91
	codeDuplicateResource          int16 = 92
	codeUnacceptableCredential     int16 = 93
	codeInvalidUpdateVersion       int16 = 95
	codeUnknownTopicID             int16 = 100
	codeBrokerIDNotRegistered      int16 = 102
	codeInconsistentTopicID        int16 = 103
	codeInconsistentClusterID      int16 = 104
	codeTransactionalIDNotFound    int16 = 105
	codeFetchSessionTopicID        int16 = 106
	codeFencedMemberEpoch          int16 = 110
	codeUnreleasedInstanceID       int16 = 111
	codeUnsupportedAssignor        int16 = 112
	codeStaleMemberEpoch           int16 = 113
	codeMismatchedEndpointType     int16 = 114
	codeUnsupportedEndpointType    int16 = 115
	codeTransactionAbortable       int16 = 120
	codeInvalidRecordState         int16 = 121
	codeShareSessionNotFound       int16 = 122
	codeInvalidShareSessionEpoch   int16 = 123
	codeDuplicateVoter             int16 = 126
	codeVoterNotFound              int16 = 127
	codeInvalidRegularExpression   int16 = 128
	codeRebootstrapRequired        int16 = 129
	codeStreamsInvalidTopology     int16 = 130
	codeShareSessionLimitReached   int16 = 133
	codeControllerIDNotRegistered  int16 = 136
)

// errorCodes maps errors to Kafka's codes. The first match by errors.Is wins.
var errorCodes = []struct {
	err  error
	code int16
}{
	{partition.ErrNotLeader, codeNotLeaderOrFollower},
	{ErrReplicaNotAvailable, codeReplicaNotAvailable},
	{partition.ErrFencedLeaderEpoch, codeFencedLeaderEpoch},
	{partition.ErrUnknownLeaderEpoch, codeUnknownLeaderEpoch},
	{partition.ErrOffsetOutOfRange, codeOffsetOutOfRange},
	{partition.ErrOffsetNotAvailable, codeOffsetNotAvailable},
	{partition.ErrCorruptBatch, codeCorruptMessage},
	// Use the same code as Apache Kafka. Clients would retry CORRUPT_MESSAGE in vain.
	{partition.ErrBadCompression, codeUnknownServerError},
	{partition.ErrUnsupportedMagic, codeInvalidRecord},
	{partition.ErrUnsupportedCompression, codeUnsupportedCompressionType},
	{partition.ErrMessageTooLarge, codeMessageTooLarge},
	{partition.ErrRecordListTooLarge, codeRecordListTooLarge},
	{partition.ErrInvalidTimestamp, codeInvalidTimestamp},
	{partition.ErrInvalidRecord, codeInvalidRecord},
	{partition.ErrOutOfOrderSequence, codeOutOfOrderSequence},
	// librdkafka then aborts and takes a new epoch. OUT_OF_ORDER_SEQUENCE_NUMBER would be fatal to it.
	{partition.ErrSequenceReused, codeUnknownProducerID},
	{partition.ErrInvalidProducerEpoch, codeInvalidProducerEpoch},
	{partition.ErrInvalidTxnState, codeInvalidTxnState},
	{partition.ErrCoordinatorFenced, codeCoordinatorFenced},
	// Retriable: the retry verifies the transaction again.
	{partition.ErrUnverified, codeNotEnoughReplicas},
	{partition.ErrSendAgain, codeNotEnoughReplicas},
	{partition.ErrNotEnoughReplicas, codeNotEnoughReplicas},
	{partition.ErrNotEnoughReplicasAfterAppend, codeNotEnoughReplicasAppended},
	{partition.ErrPolicyViolation, codePolicyViolation},
	{partition.ErrMirrorTopic, codePolicyViolation},
	{partition.ErrAttachedTopic, codePolicyViolation},
	// A full or failed disk, a failed store and a closed replica get retriable codes that make
	// the client look for another replica.
	{partition.ErrDiskFull, codeKafkaStorageError},
	{partition.ErrWritesBlocked, codeKafkaStorageError},
	{partition.ErrStorage, codeKafkaStorageError},
	{partition.ErrRemote, codeKafkaStorageError},
	{partition.ErrRemoteTimeout, codeRequestTimedOut},
	{partition.ErrClosed, codeNotLeaderOrFollower},

	{request.ErrNotController, codeNotController},
	{request.ErrOutcomeUnknown, codeRequestTimedOut},
	{request.ErrTopicExists, codeTopicAlreadyExists},
	{request.ErrUnknownTopic, codeUnknownTopicOrPartition},
	{request.ErrUnknownTopicID, codeUnknownTopicID},
	{request.ErrInvalidTopicName, codeInvalidTopic},
	{request.ErrInvalidPartitions, codeInvalidPartitions},
	{request.ErrInvalidReplicas, codeInvalidReplicationFactor},
	{request.ErrInvalidAssignment, codeInvalidReplicaAssignment},
	{request.ErrInvalidConfig, codeInvalidConfig},
	{request.ErrPolicyViolation, codePolicyViolation},
	{request.ErrInvalidRequest, codeInvalidRequest},
	{request.ErrFencedLeaderEpoch, codeFencedLeaderEpoch},
	{request.ErrInvalidFeatureUpdate, codeInvalidUpdateVersion},
	{request.ErrUnknownBroker, codeBrokerIDNotRegistered},
	{request.ErrStaleBrokerEpoch, codeStaleBrokerEpoch},
	{request.ErrOffsetOutOfRange, codeOffsetOutOfRange},
	{request.ErrElectionNotNeeded, codeElectionNotNeeded},
	{request.ErrPreferredUnavailable, codePreferredLeaderUnavailable},
	{request.ErrNoEligibleLeader, codeEligibleLeadersUnavailable},
	{request.ErrNoReassignment, codeNoReassignmentInProgress},
	{request.ErrBrokersPending, codeInvalidReplicationFactor},
	{request.ErrDuplicateVoter, codeDuplicateVoter},
	{request.ErrUnknownVoter, codeVoterNotFound},
	{request.ErrUnsupportedFeatureLevel, codeUnsupportedVersion},
	{config.ErrInvalid, codeInvalidConfig},

	{streams.ErrInvalidTopology, codeStreamsInvalidTopology},
	{group.ErrUnknownMember, codeUnknownMemberID},
	{group.ErrIllegalGeneration, codeIllegalGeneration},
	{group.ErrInconsistentProtocol, codeInconsistentGroupProtocol},
	{group.ErrRebalanceInProgress, codeRebalanceInProgress},
	{group.ErrFencedInstance, codeFencedInstanceID},
	{group.ErrGroupMaxSize, codeGroupMaxSizeReached},
	{group.ErrMemberIDRequired, codeMemberIDRequired},
	{group.ErrInvalidSessionTimeout, codeInvalidSessionTimeout},
	{group.ErrInvalidGroupID, codeInvalidGroupID},
	{group.ErrNonEmptyGroup, codeNonEmptyGroup},
	{group.ErrGroupIDNotFound, codeGroupIDNotFound},
	{group.ErrSubscribedToTopic, codeGroupSubscribedToTopic},
	{group.ErrUnreleasedInstance, codeUnreleasedInstanceID},
	{group.ErrUnsupportedAssignor, codeUnsupportedAssignor},
	{group.ErrStaleMemberEpoch, codeStaleMemberEpoch},
	{group.ErrUnsupportedVersion, codeUnsupportedVersion},
	{group.ErrFencedMemberEpoch, codeFencedMemberEpoch},
	{group.ErrInvalidRegex, codeInvalidRegularExpression},
	{group.ErrInvalidRequest, codeInvalidRequest},
	{group.ErrInvalidCommitOffsetSize, codeInvalidCommitOffsetSize},
	{group.ErrOffsetMetadataTooLarge, codeOffsetMetadataTooLarge},
	{group.ErrCoordinatorLoading, codeCoordinatorLoadInProgress},
	{group.ErrNotCoordinator, codeNotCoordinator},
	{group.ErrCoordinatorNotAvailable, codeCoordinatorNotAvailable},
	{group.ErrUnknownTopicOrPartition, codeUnknownTopicOrPartition},
	{group.ErrUnknownTopicID, codeUnknownTopicID},
	{group.ErrUnstableOffset, codeUnstableOffsetCommit},

	{txn.ErrInvalidRequest, codeInvalidRequest},
	{txn.ErrInvalidTimeout, codeInvalidTransactionTimeout},
	{txn.ErrInvalidProducerIDMapping, codeInvalidProducerIDMapping},
	{txn.ErrProducerFenced, codeProducerFenced},
	{txn.ErrInvalidState, codeInvalidTxnState},
	{txn.ErrAbortable, codeTransactionAbortable},
	{txn.ErrIDNotFound, codeTransactionalIDNotFound},
	{txn.ErrCoordinatorFenced, codeCoordinatorFenced},
	{txn.ErrConcurrent, codeConcurrentTransactions},
	{txn.ErrNotCoordinator, codeNotCoordinator},
	{txn.ErrCoordinatorLoading, codeCoordinatorLoadInProgress},
	{txn.ErrCoordinatorNotAvailable, codeCoordinatorNotAvailable},
	{txn.ErrAbandonedConnection, codeCoordinatorNotAvailable},

	{fetchsession.ErrUnknownSession, codeFetchSessionIDNotFound},
	{fetchsession.ErrInvalidEpoch, codeInvalidFetchSessionEpoch},
	{fetchsession.ErrTopicIDUsageMismatch, codeFetchSessionTopicID},

	{queue.ErrMalformedAcks, codeInvalidRequest},
	{queue.ErrRecordNotLocked, codeInvalidRecordState},
	{queue.ErrLockRenewalDisabled, codeInvalidRecordState},
	{group.ErrQueueNotFound, codeUnknownTopicOrPartition},
	{queuecoord.ErrSessionNotFound, codeShareSessionNotFound},
	{queuecoord.ErrSessionEpoch, codeInvalidShareSessionEpoch},
	{queuecoord.ErrSessionLimit, codeShareSessionLimitReached},

	{recordbatch.ErrCorrupt, codeCorruptMessage},
	{context.DeadlineExceeded, codeRequestTimedOut},
	{context.Canceled, codeRequestTimedOut},
}

// codeOf returns the Kafka error code for an error.
func codeOf(err error) int16 {
	if err == nil {
		return codeNone
	}
	for _, c := range errorCodes {
		if errors.Is(err, c.err) {
			return c.code
		}
	}
	return codeUnknownServerError
}

// Apache Kafka's default messages for some error codes.
const (
	textUnknownTopic   = "This server does not host this topic-partition."
	textUnknownTopicID = "This server does not host this topic ID."
	textInvalidRequest = "This most likely occurs because of a request being malformed by the client library or the message was sent to an incompatible broker. See the broker logs for more details."
	textDeletionOff    = "Topic deletion is disabled."
)

// outcome is a Kafka error code with an optional message.
type outcome struct {
	code int16
	text *string
}

func errorOutcome(code int16, text string) outcome { return outcome{code, &text} }

// outcomeOf returns the Kafka error code and message for an error.
func outcomeOf(err error) outcome {
	if err == nil {
		return outcome{}
	}
	return errorOutcome(codeOf(err), messageOf(err))
}

// messageOf returns the error message to send to a client. It hides the details of a storage error, because they may
// name a file of a topic that the client is not authorized to describe.
func messageOf(err error) string {
	if errors.Is(err, partition.ErrStorage) {
		return "The broker cannot use the partition's files; see `strandline cluster status` and the broker's log."
	}
	return err.Error()
}

// groupErrorCode returns the Kafka error code for a group request's error. A cancelled or timed-out request gets a
// retriable code.
func (h *Handler) groupErrorCode(apiKey int16, groupID string, err error) int16 {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return codeCoordinatorNotAvailable
	}
	code := codeOf(err)
	if code == codeUnknownServerError {
		h.cfg.Logger.Error("a request about a group failed",
			"key", apiKey, "group", groupID[:min(len(groupID), loggedGroupIDBytesMax)], "error", err)
	}
	return code
}

// loggedGroupIDBytesMax bounds the bytes of a group id in a log line.
const loggedGroupIDBytesMax = 200
