// Package partition holds the rules of one hosted replica: what a leader may
// append and acknowledge, what a follower copies, how far a reader may see, and
// which tier serves it.
//
// Owns: leader and follower roles and their fencing, the high watermark, the
// last stable offset, proposals for the in-sync set, truncation, the choice between
// local and remote reads, log start offsets, and the single-writer rule of the
// log below it. It declares the ports RemoteLog, LogStartKeeper,
// LogStartCheckpoint and ISRChanger.
//
// May not touch: sockets, Kafka error codes, object stores, the controller. It reads and
// writes local records only through broker/storage/locallog.
//
// # Parts
//
// A Partition is made of these types. Each uses only those above it, and none refers to Partition.
//
//	type            files                            job
//	replica         replica*                         identity, the log, checks of the role, the wording of errors
//	tierView        tier_*                           which tier has an offset, and what may leave the disk
//	committer       commit*                          what is synced and committed, who waits, the ISR, and going offline
//	producerChecks  producer_*                       whether a producer's batch may follow
//	reader          read*                            fetches, lookups, divergence and status
//	Partition       role_*, lead_*, follow_*, log_*  every change of the role, and of the log's records
//
// committer changes no record. But it syncs the log, and its raiseLogStart moves the log start with the watermarks.
// committer.handleLogError maps the log's errors, because a failed log must also fail the pending acks.
//
// Partition embeds reader, which embeds committer, and so on up to replica. So callers reach all exported methods
// directly. producerChecks is a field of Partition. Two calls go the other way, through functions that New sets:
// committer.adoptLogStart and reader.refreshLogStart. Two rules are pure: decideRoleChange and nextWatermarks.
//
// # Locks
//
// They are taken in this order, and only by these types. integration/archrules reads both tables, and checks the types.
//
//	lock       taken by
//	startMu    Partition
//	structure  Partition
//	writeMu    Partition, MirrorWriter
//	moving     Partition, reader, replica, swappableLog
//	mu         committer
//	marksMu    sharedWatermarks
//
// Each has one job:
//
//   - startMu orders writes of the log start checkpoint with truncations.
//   - structure serialises the rare operations that remove, truncate or replace segments. So a rewrite or a trim can
//     wait for the disk without blocking appends.
//   - writeMu serialises appends, rolls, truncations and role changes. It is held during the file write.
//   - moving is shared by those who read or sync files. A move or a truncation takes it alone.
//   - mu guards the watermarks, the waiters and the pending acks. It is never held over I/O.
//   - marksMu is held only to copy the two watermarks in or out.
//
// A consumer's read loads role, settings and offsets atomically, so it does not wait for an append.
//
// There is one exception to the order. publishRewrite takes moving before writeMu, while swapLog and runTruncation take
// it after. That is safe only because all three hold structure.
//
// # Goroutines
//
// One flusher while a sync is due, an early one included. One more while a follower
// persists its leader's log start offset. Both end by themselves, and Close waits for them.
//
// One for each read of a batch whose sequence numbers a client repeats, up to comparisonReadsMax. On a hung disk it
// outlives its append. It only reads, so Close does not wait for it.
//
// # Periodic duties
//
// The owner calls Sweep and CheckISR after Config.OnChange, and at the times that they
// return. So whatever changes their outcome must call OnChange.
//
// # Files
//
// None of its own; see broker/storage/locallog.
//
// # Invariants
//
//   - P1 (I1) LogStartOffset <= LastStableOffset <= HighWatermark <=
//     LogEndOffset, each rising only, unless the log is truncated or restarted.
//   - P2 (I2) With flush.messages=1 neither an acknowledgement nor the high
//     watermark of a leader passes its flushed offset, or that of a follower that counts.
//   - P3 (I3) Nothing is appended unless this replica leads or follows under the epoch that
//     it checked, and the epoch is in the epoch list before anything is served.
//   - P4 (I4) No local segment at or above LogStartOffset is removed unless it
//     lies below RemoteEndOffset as the catalog last published it, the tier is on,
//     and this broker can reach its objects.
//   - P5 (I6) Segments offered to the archive lie below the last stable and the
//     flushed offset of a leader.
//   - P6 (I8) A read in range returns a batch that reaches past its offset, or
//     nothing because the offset is at the bound of what the reader may see.
//   - P7 (I9) A serving leader's log reaches RemoteEndOffset, with the tier's
//     leader epoch there.
//   - P8 (I2) The high watermark waits for every follower that the controller has,
//     or may yet put, in the ISR. Below min ISR it stands still.
//   - P9 DeleteRecords is answered once every electable replica, or the catalog,
//     holds the new log start offset durably.
//   - P10 A follower that may have missed a removed tombstone or marker copies the log
//     again, unless it is electable. So does a follower whose leader lacks the records on which the
//     compaction of its log has relied (locallog L15).
//   - P11 The checkpoints are lowered durably before the log is shortened.
//   - P12 A leader opens a transaction only after its coordinator has confirmed it, with
//     no marker and no election in between. A marker will therefore end it.
//   - P13 A leader that is alone in the ISR syncs transactional batches and markers
//     before it acknowledges them, also those that came before the ISR shrank. It has other
//     records synced in the background.
//   - P14 Once the tier is off, a replica keeps every record from LogStartOffset on, and
//     copies those that it lacks from the tier before it is compacted. A tail of a topic that keeps whole logs copies
//     its head too. That tail has every tombstone from its first offset on, and the tier removes none during the copy.
//   - P15 A replica of a tiered topic has a whole log (HasWholeLog) or a tail. A whole log serves every offset. Its
//     compaction spares tombstones, markers and the newest sealed segment until they are uploaded. A tail is never
//     compacted, and the tier serves the offsets at which it may lack a tombstone. Until the tier has those, the log
//     keeps its head.
//   - P16 A tail's segment that starts in the remotely compacted range (RemoteLog.Floor) is sealed, and is removed as
//     soon as P4 and a running Backfill allow it. A whole log loses records only to compaction, the log start and
//     GiveUpWholeLog.
//   - P17 (forward B6) A forwarded transactional batch is not appended after a marker of its producer
//     that the receiver's log lacked when the batch arrived there.
//   - P18 In a bucket topic, the first batch of a producer is not overtaken by a later one.
//   - P19 Only a MirrorWriter appends to the leader of a mirror topic.
//   - P20 The leader of any other topic ends all open mirrored transactions before it serves.
//   - P21 (attach A3, A4) A replica of a followed or frozen topic writes nothing to its log. It takes its start and
//     end from the catalog, and a follower serves only up to its leader's high watermark.
//   - P22 A write waits for a sync only for the topic's flush settings, P13, an election, a truncation, the end of
//     a move between log directories, a lack of descriptors, or a disk that is several segments behind.
//   - P23 While a transaction from before a cut is open, the leader takes no batch or marker whose epoch shows that it
//     belongs to a later transaction of that producer.
//   - P24 Damage in a segment leaves the replica online. Its offsets are read from the tier if that has
//     them, and give an error otherwise.
//   - P25 A batch behind a refused one is appended only if the log's sequence numbers show that no batch of its
//     producer or its transaction is missing.
//   - P26 A batch with a Connection is not appended once its producer has been served here on a newer one.
//   - P27 A batch is a duplicate only of a stored batch with the same records, or of one that the local log no longer
//     has whole, unless the request has TrustSequences. A comparison holds no lock that an append needs, and never
//     reads the tier.
//   - P28 During a Pause, a leader's appends wait. Once Progress is not Busy, the log stays as it is until the pause ends.
//   - P29 A leader in doubt acknowledges acks=1 only below the high watermark, or as it steps down for a successor that
//     has the write. Min ISR never fails such a write.
//   - P30 A leader that has yet to learn the later epochs of its tenure serves its electable followers, and pauses for the
//     controller, as if the epoch had not risen. A leader that is ahead of the controller's question pauses too.
//
// # Errors
//
// Sentinels in errors.go, wrapped with the partition's name. InvalidRecordError
// lists the records that made a batch be refused. After ErrStorage the replica
// stays offline until it is opened again, unless the cause is Damage, a lack of descriptors or a read for P27.
package partition
