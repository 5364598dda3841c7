package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// clientFault is what the log says about an error code that a client has caused.
type clientFault struct{ message, remedy string }

var (
	oversizedRecords = clientFault{
		"refused records that are too large",
		"make the producer's records or batches smaller, or raise the limit that the error names",
	}
	sharedInstanceID = clientFault{
		"refused a consumer because another has its group.instance.id",
		"give each running consumer its own group.instance.id",
	}
	fencedProducer = clientFault{
		"refused a producer that is fenced",
		"give each running producer its own transactional.id, and end transactions within transaction.timeout.ms",
	}
	oversizedCommit = clientFault{
		"refused an offset commit that is too large",
		"commit less metadata, or fewer partitions at once",
	}
	impossibleLayout = clientFault{
		"refused a topic's partitions or replicas",
		"correct what the error names",
	}
)

// clientFaults lists the error codes for which the log names the client. It leaves out:
//   - codes that a correct client gets too, as after a moved leader, a rebalance, retention or a topic's deletion;
//   - denied rights and failed logins, which the audit log has;
//   - refused configs and credentials, whose errors can quote a secret.
var clientFaults = map[int16]clientFault{
	codeMessageTooLarge:          oversizedRecords,
	codeRecordListTooLarge:       oversizedRecords,
	codeFencedInstanceID:         sharedInstanceID,
	codeUnreleasedInstanceID:     sharedInstanceID,
	codeProducerFenced:           fencedProducer,
	codeInvalidProducerEpoch:     fencedProducer,
	codeOffsetMetadataTooLarge:   oversizedCommit,
	codeInvalidCommitOffsetSize:  oversizedCommit,
	codeInvalidPartitions:        impossibleLayout,
	codeInvalidReplicationFactor: impossibleLayout,
	codeInvalidReplicaAssignment: impossibleLayout,
	codeCorruptMessage: {
		"refused a malformed batch, or one that is too large when decompressed",
		"check the producer's client and compression libraries, or the limit that the error names",
	},
	codeInvalidRecord: {
		"refused invalid records",
		"correct what the error names; a compacted topic needs a key in every record",
	},
	codeInvalidTimestamp: {
		"refused records for their timestamps",
		"correct the producer's clock or this broker's, or raise message.timestamp.after.max.ms or message.timestamp.before.max.ms",
	},
	codeInvalidRequiredAcks: {
		"refused a producer's acks",
		"set acks to all, 1 or 0",
	},
	codeUnsupportedCompressionType: {
		"refused a client that is too old for the records' compression",
		"upgrade the client, or use another compression.type",
	},
	codeInvalidTopic: {
		"refused a topic name that is invalid or internal",
		"correct the name in the client",
	},
	codePolicyViolation: {
		"refused a write or a new topic that the cluster does not allow",
		"correct what the error names; mirror topics and attached topics are read-only",
	},
	codeInconsistentGroupProtocol: {
		"refused a member whose protocol or assignors do not match its group",
		"give all members a common partition.assignment.strategy, or use another group.id",
	},
	codeUnsupportedAssignor: {
		"refused a consumer's assignor",
		"set group.remote.assignor to one of group.consumer.assignors",
	},
	codeInvalidSessionTimeout: {
		"refused a consumer's session timeout",
		"set session.timeout.ms between group.min.session.timeout.ms and group.max.session.timeout.ms",
	},
	codeInvalidGroupID: {
		"refused an invalid group id",
		"correct the client's group.id",
	},
	codeGroupIDNotFound: {
		"refused a member whose group is missing or of another type",
		"give consumers, share consumers and Streams applications different group ids",
	},
	codeGroupMaxSizeReached: {
		"refused a member because its group is full",
		"run fewer members, or raise the limit for this type of group, such as group.max.size",
	},
	codeInvalidRegularExpression: {
		"refused a subscription's pattern",
		"write the pattern in the syntax of RE2",
	},
	codeStreamsInvalidTopology: {
		"refused a Streams topology",
		"correct what the error names",
	},
	codeInvalidTransactionTimeout: {
		"refused a producer's transaction timeout",
		"lower transaction.timeout.ms, or raise transaction.max.timeout.ms",
	},
	codeInvalidTxnState: {
		"refused a request that does not fit the state of its transaction",
		"restart the producer, and check that its transactions end within transaction.timeout.ms",
	},
	codeInvalidProducerIDMapping: {
		"refused a producer whose transactional.id has expired or has another producer",
		"restart the producer; if it is often idle, raise transactional.id.expiration.ms",
	},
	codeInvalidRequest: {
		"refused an invalid request",
		"check the client's settings and library",
	},
}

// clientFaultAPIs restricts the codes that have other causes in other APIs.
var clientFaultAPIs = map[int16][]kmsg.Key{
	codeCorruptMessage:  {kmsg.Produce},
	codePolicyViolation: {kmsg.Produce, kmsg.AddPartitionsToTxn, kmsg.CreateTopics},
	codeGroupIDNotFound: {kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat},
	codeInvalidRequest: {
		kmsg.Produce, kmsg.ApiVersions, kmsg.FindCoordinator, kmsg.InitProducerID, kmsg.JoinGroup,
		kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat,
		kmsg.ShareFetch, kmsg.ShareAcknowledge,
	},
}

func isClientFault(apiKey, code int16) bool {
	if apis, restricted := clientFaultAPIs[code]; restricted {
		return slices.Contains(apis, kmsg.Key(apiKey))
	}
	_, listed := clientFaults[code]
	return listed
}
