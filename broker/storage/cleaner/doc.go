// Package cleaner applies local retention to a replica's log and compacts it.
//
// Owns: the retention policy (PlanRetention) and the compaction policy (MeasureBacklog, PlanRewrites),
// pure functions of a replica's state, the topic's limits and the time; the
// Compactor, which adds decided records to the key index and rewrites the
// segments that the policy chooses.
//
// May not touch: the catalog, objects, roles. Total retention of remote segments
// belongs to tiering/sweep.
//
// # Rules of retention
//
// A pass walks the segments from the oldest and stops at the first that no rule
// removes. The order of the rules therefore does not matter, and a second pass at
// the same time removes nothing.
//
//   - R1 A segment wholly below LogStartOffset is removed. A follower takes
//     LogStartOffset from its leader.
//   - R2 Without a tier, a segment wholly below the high watermark is removed if
//     its largest timestamp is older than retention.ms, or if the remaining log
//     still has retention.bytes. LogStartOffset moves to its end first. A retention.ms of over
//     two days spares a segment for a day after its last write (retention.AgeUnder).
//   - R3 With a tier, a segment wholly below RemoteEndOffset is removed by the
//     same rules under local.retention.* (-2: the total limits), or under disk
//     pressure; LogStartOffset stays. Nothing at or above RemoteEndOffset is
//     removed that way (I4).
//   - R4 With a tier, R2 applies to segments that were never uploaded once
//     LogStartOffset has reached RemoteEndOffset.
//   - R5 The active segment is sealed first where R1, R2 or R4 removes it.
//   - R6 A segment whose largest timestamp is missing, before March 1973 or in the future ages from its last
//     write. Otherwise timestamps in seconds would expire at once, and one bad clock would keep every later
//     segment forever. It ages with
//     the next segment only if it is empty, or if the time of that write is unknown or in the future too,
//     because the next segment may hold replayed records with old timestamps.
//   - R7 If only its uncommitted end saves a segment from R2, LogStartOffset moves to the
//     high watermark. Followers may need that room to copy the end.
//   - R8 Under the built-in local retention, R3 also removes the oldest segments while more
//     than SmallSegmentsMax uploaded ones are small. A quiet partition never reaches the
//     limit in bytes, so its files would otherwise grow with its age.
//   - R9 In an open recovery window, R4 and R7 first only seal the records of a topic that uploads (UploadWait).
//     A later pass removes them once they are uploaded, or once a bounded time has passed. No pass waits.
//   - R10 Where local.retention.* is set, the leader seals a committed active segment that R3 would remove
//     once it is uploaded. A pass stops at an earlier segment that awaits its upload, so an outage of the
//     store makes only one such segment.
//   - R11 A topic inherits the longest total retention of all brokers' files (config G3). While a disk is low and no
//     upload can free it, R2 applies with the leader's own file, so that the longer retention stops no writes. A topic
//     that does not upload needs a value that is written in that file. Differing policies still suspend R2. The tier
//     goes only if it has expired too, and only together with a segment that was never uploaded (PlanWithoutUploads).
//
// # Rules of compaction
//
//   - C1 Only sealed segments that are decided (below the last stable offset),
//     durable and past min.compaction.lag.ms are compacted, and only records among
//     them make others dead.
//   - C2 A pass is due when more than min.cleanable.dirty.ratio of the bytes are
//     unindexed or dead, when a record is older than max.compaction.lag.ms, when
//     enough tombstones have expired, or when many small segments are unindexed.
//   - C3 A pass rewrites segments whose dead share reaches a fifth of that ratio.
//     With max.compaction.lag.ms set, it rewrites every segment with a dead
//     record.
//   - C4 A surviving record keeps its offset, timestamp, key, value and headers.
//     Its batch keeps its offsets, codec, epochs, producer and sequence. An
//     emptied batch is removed, unless it is its producer's last or the last in
//     the range of the pass.
//   - C5 A tombstone at offset o gets a delete horizon in its batch header
//     (KIP-534) once no earlier segment holds a record superseded at or below o.
//     It is removed delete.retention.ms later.
//   - C6 Records of aborted transactions are dead. A marker is removed
//     delete.retention.ms after a pass finds no batch of its transaction left.
//   - C7 Rewritten segments are joined up to segment.bytes, 31 bits of relative
//     offsets and positions, and the size of an index. Where retention.ms applies too, the
//     timestamps of a joined segment span at most a tenth of the retention.
//   - C8 The highest offset of a removed tombstone or marker is durable before
//     the removal takes effect.
//   - C9 min.compaction.lag.ms counts from a segment's last write or its largest timestamp,
//     whichever is later. A rewrite does not restart it.
//   - C10 Tombstones and markers from Source.PurgeableEnd on get no delete horizon and do not expire. A tombstone
//     there still goes if a later record supersedes it.
//
// Goroutines: none. Files: through broker/storage/locallog. Errors: the Compactor returns
// log and index errors, and ErrInterrupted.
package cleaner
