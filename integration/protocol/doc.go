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
//   - When a login expires, requests in flight get up to 30 s for their answers.
//   - A bad OAUTHBEARER token fails at once, without a JSON challenge.
//   - An unknown SCRAM user fails like a wrong password.
//
// Reading:
//
//   - A fetch ends with a whole batch. Kafka fills the limit with a partial one, which clients discard.
//   - The latest tiered offset is -1 once all tiered records are deleted. Kafka still names the last one.
//   - Metadata 0 lists replicas that are down, as later versions do, without REPLICA_NOT_AVAILABLE.
//   - A fetch past a follower's end gets NOT_LEADER_OR_FOLLOWER, not OFFSET_OUT_OF_RANGE. A client's
//     fetch with a follower's replica id is refused.
//   - ListOffsets for the largest timestamp ignores deleted records.
//   - Metadata answers LEADER_NOT_AVAILABLE for a topic that it creates and that is not ready after 3 s.
//     Kafka answers UNKNOWN_TOPIC_OR_PARTITION, as Strandline does for a topic deleted in the last 10 s.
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
//   - A connection's requests are handled concurrently, and answered in order.
//   - A stopping leader that is alone in its ISR refuses acks=1 with NOT_ENOUGH_REPLICAS, if another
//     replica could be elected.
//   - If a batch gets a retriable error, the connection's later batches that are now out of order get
//     NOT_ENOUGH_REPLICAS. Kafka answers OUT_OF_ORDER_SEQUENCE_NUMBER, which can make an idempotent
//     librdkafka write duplicates. The later batches of a producer that the partition does not know yet
//     get it too. Kafka stores them, and librdkafka then reports the refused batch as delivered too.
//   - When the ISR falls below its minimum, waiting writes get NOT_ENOUGH_REPLICAS_AFTER_APPEND at once.
//   - A request waits up to 1 s for the previous transaction before it gets CONCURRENT_TRANSACTIONS.
//   - A commit after a timeout gets PRODUCER_FENCED. With the protocol of KIP-890, Kafka answers
//     INVALID_TXN_STATE.
//   - Under the older protocol, a batch that repeats one of an ended transaction gets
//     UNKNOWN_PRODUCER_ID, as do those in flight behind it. Kafka acknowledges it as a duplicate, and
//     stores nothing.
//   - Under the older protocol, an expired producer may go on at any sequence number after an abort.
//     Kafka demands 0, which is fatal to librdkafka (KAFKA-7298).
//   - Under the older protocol, an EndTxn or a Produce gets a retriable error if its producer has since
//     been served on a newer connection. Its connection is then closed. Kafka applies it to the next
//     transaction (KAFKA-17754).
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
//   - A static member that returns with other topics causes a rebalance, and keeps no earlier
//     subscription.
//   - A classic group rebalances for an unassigned partition when a member returns or the coordinator
//     changes.
//   - A static member may repeat its KIP-848 join.
//   - A share group's reset may also list the topic's higher partitions, without a start offset.
//   - A forbidden or unknown topic does not end a ShareFetch's wait. A session repeats a topic's denial
//     only every 10 s.
//   - The records of a closed share session wait 250 ms to 2 s. Kafka redelivers them at once.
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
//   - Expired tombstones trigger a pass of compaction if they fill much of a segment. Their removal waits
//     while the controller is unreachable.
//   - log.cleaner.dedupe.buffer.size does not limit the keys per pass, and there is no
//     cleaner-offset-checkpoint.
//
// Quotas:
//
//   - consumer_byte_rate counts only the records of a response. Responses that do not fit take turns, in
//     delays of at most 5 s. A ShareFetch is delayed before it locks records, not after.
//   - request_percentage includes acks=0. It can delay a client for over a second, and never makes a
//     fetch return empty.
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
