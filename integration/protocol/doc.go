// Package protocol tests what one broker answers over a socket. TestWalk compares every
// API version with responses recorded from Apache Kafka 4.4.
//
// Most files repeat failures that users of Kafka and similar brokers have reported,
// together with their neighbours: other versions, several partitions, null and
// empty values, concurrent callers. A report's id, such as FE-07, is in its test's name
// or comment. integration/reports.md gives each id its symptom and source.
//
// With STRANDLINE_REFERENCE=host:port, tests that need no settings of their own run
// against that broker instead. This compares their expectations with Apache Kafka,
// and it is how the answers in testdata were recorded.
//
// # Rare differences from Apache Kafka
//
// docs/divergence.md has the differences that most users can meet. These are the others. The tables
// walkDiffers here and transitionDifferences in integration/transactions name single answers.
//
// All APIs:
//
//   - Error messages and the details of a Streams status may have other words. A response may have a
//     message where Kafka sends only the code.
//   - Groups, members and topics may be listed in another order.
//   - ApiVersions between SaslHandshake and SaslAuthenticate closes the connection. Kafka first answers
//     ILLEGAL_SASL_STATE.
//   - The kernel sizes socket buffers by default, and connections.max.idle.ms may be as low as 1.
//   - The repeated SCRAM nonce of librdkafka before 2.6.1 is accepted.
//
// Reading:
//
//   - A fetch ends with a whole batch. Kafka fills the limit with a partial one, which clients discard.
//   - The latest tiered offset is -1 once all tiered records are deleted. Kafka still names the last one.
//   - Metadata 0 lists replicas that are down, as later versions do, without REPLICA_NOT_AVAILABLE.
//   - A fetch past a follower's end gets NOT_LEADER_OR_FOLLOWER, not OFFSET_OUT_OF_RANGE. A client's
//     fetch with a follower's replica id is refused.
//   - ListOffsets for the largest timestamp ignores deleted records.
//
// Producers and transactions:
//
//   - These records get INVALID_RECORD, although Kafka stores them: those with wrong length fields or
//     lengths below -1, and uncompressed ones with irregular offset deltas. So do bytes after the
//     batch. Bytes after a compressed frame are dropped.
//   - The response to a duplicate has a log append time only if the topic uses it.
//   - If a marker overtakes a batch's verification, the batch gets the retriable NOT_ENOUGH_REPLICAS,
//     not INVALID_TXN_STATE.
//   - EndTxn 5 from a fenced producer never passes for a retry.
//   - DescribeTransactions also lists the partitions that already have their marker.
//   - Until a deletion of records inside an open transaction reaches the followers, the last stable
//     offset is unavailable. ListOffsets answers OFFSET_NOT_AVAILABLE, and a fetch shows -1.
//   - zstd has four effective compression levels, and lz4 ten.
//   - producer.id.expiration.ms counts from when the broker last saw the producer, not from its last
//     record's timestamp.
//   - After a restart, duplicates of a producer's last five batches are detected, not only of the last.
//
// Groups:
//
//   - A commit larger than one batch gets INVALID_COMMIT_OFFSET_SIZE, not UNKNOWN_SERVER_ERROR.
//   - If a request that describes groups or reads offsets has more than two repeated entries, each is
//     answered only once.
//   - A group that has only offsets disappears with its last offset, not at the next expiry check.
//   - In a KIP-848 group, an unknown classic member that claims partitions gets UNKNOWN_MEMBER_ID.
//   - A refused JoinGroup leaves an empty KIP-848 or Streams group as it is.
//   - During the rebalance that follows a downgrade, members show their partitions, not their targets.
//   - In a share group, acknowledging offsets past all delivered ones always gives
//     INVALID_RECORD_STATE.
//   - A deleted topic leaves a share member's assignment with the next target assignment, up to
//     group.share.assignment.interval.ms later than in Kafka.
//   - ShareFetch does not split the ranges of acquired records at BatchSize. The records are the same.
//   - A member that joins a Streams group without endpoints gets an empty list of them, not null. The
//     epoch of the endpoints is a hash, not a counter.
//   - An empty or repeated name in streams.rack.aware.assignment.tags is accepted.
//   - A member of a Streams group that reports the wrong tasks gets its assignment again.
//   - If Create is denied for some internal topics of a Streams group, the others are still created.
//   - Only FindCoordinator creates __consumer_offsets, and by default it does not wait for three
//     brokers.
//   - A restarted static member of a classic group shows its new client id and host.
//   - A share group's acknowledgement that cannot be saved gets REQUEST_TIMED_OUT after 5 s. The broker
//     keeps trying to save it, whereas Kafka undoes it.
//   - A share group's reset to an offset above 0 stops at the log's end, and needs the partition's
//     leader.
//   - Changing a Streams member's client id, rack or endpoint starts no rebalance.
//
// Administration:
//
//   - Topics are created, deleted and grown even with a timeout of 0 or less.
//   - A retention.ms that comes from the file's log.retention.hours or log.retention.minutes has the
//     source STATIC_BROKER_CONFIG.
//   - If AlterReplicaLogDirs fails because the replica does not exist yet, the directory is not
//     remembered. kafka-reassign-partitions repeats the request until it succeeds.
//   - AlterReplicaLogDirs also moves a replica whose topic has a name of 249 characters.
//   - DescribeConfigs lists another set of keys; docs/configuration.md has them.
//   - DescribeQuorum always shows the voters' directory ids, as Kafka does for a dynamic quorum.
//   - A change of broker keys may repeat a key store's password for a listener without TLS.
//   - A reassignment may name a cordoned broker that already has the replica.
//   - A request that changes over 256 KiB of users, ACLs or quotas is stored in steps, first those that
//     take rights away. Kafka stores it atomically, but refuses more than 10,000 changes.
//   - An ACL or filter with an unknown type, operation or permission gets INVALID_REQUEST for that
//     item.
//   - A quota gets INVALID_REQUEST and is not stored if its ip is a host name, its value is NaN or
//     infinity, or its entity is repeated.
//   - A failed compaction is retried after a configuration change, as well as after a restart.
//   - DescribeConfigs normalises values (true for TRUE), and shows min.insync.replicas as a default, not
//     a cluster-wide setting.
//
// Message formats v0 and v1, compared with Kafka 3.9:
//
//   - A response holds at most 8 MiB beyond its first message, and partitions take turns to be first.
//     All converted responses share 64 MiB.
//   - ListOffsets 0 counts a log's remote part as one segment.
//   - A message set may have several compressed messages, or exceed max.message.bytes.
//   - zstd batches are sent uncompressed, whereas Kafka answers with an error.
//   - A response holds its whole first message, even above the fetch limit.
package protocol
