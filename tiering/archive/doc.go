// Package archive copies sealed segments of the partitions that this broker
// leads to the object store and has them published in the catalog.
//
// Owns: upload scheduling, intents, uploads, publishing, and the store's health
// status. May not touch: log files other than through the partition; retention; objects
// other than the ones it uploads.
//
// A small segment spends most of its upload in round trips, so a partition with a backlog
// sends up to 1 GiB of segments at once, or two larger ones. A large segment goes in parts:
// 16 at once and 32 for the broker, or 4 and 8 on a slow link. Uploads stream from the files.
// Each holds a buffer of 1 MiB, the producer snapshot, and indexes of about 1 % of its segment.
//
// Invariants:
//
//   - A1 (I5) The intent is in the catalog before the upload begins; it outlives
//     the deadline after which the upload is cancelled. A segment is published
//     only after the store has the object and has verified its checksum.
//   - A2 (I4) An upload starts exactly at RemoteEndOffset, or where the upload before
//     it ends. That is the start of a batch or of a range of lost offsets. Segments
//     are published in order, and a failure cancels the uploads after it.
//   - A3 (I6) Only records of sealed segments are uploaded, below the last stable
//     offset and the flushed offset.
//   - A4 (I3) Every command names the leader epoch under which the segment was
//     offered.
//   - A5 One partition's failures never delay another. A failed upload releases
//     its worker and retries indefinitely with its own backoff. The further uploads
//     of a backlog take no worker.
//   - A6 A store that does not answer delays nothing but uploads.
//   - A7 Replicas may roll at different offsets, so an upload may start inside a segment.
//     An urgent one may end inside a segment whose end stays undecided.
//   - A8 Replicas compact their logs independently, so one may hold a value whose
//     tombstone another has removed. The part of a log that has lost tombstones therefore
//     comes from one replica under one leader epoch, in an import. A whole log does that past rewritten objects too.
//   - A9 Segments of a compacted topic are uploaded with a key block. A whole log may compact
//     them while they wait, so an upload checks that it has opened the file that it was planned for.
//   - A10 A slow link does not stop uploads. A partition overlaps only as many as the
//     link has just carried in an eighth of the deadline. The deadline stretches, see
//     tiering/upload.
//   - A11 An imported object is published only after other brokers have found it (location S7).
//     It may take the place of intact objects, and no replica can repair it.
//   - A12 The uploads of a compressed topic with a long lag are patient: they wait minutes for an
//     encoder. Meanwhile they lend their workers to other topics, and to records that a deletion
//     waits for. Both may then briefly upload at once.
//   - A13 A large upload that nothing waits for is paced, see tiering/pace. It takes a worker only
//     once it has its turn. Any other large upload lifts the pace for the whole broker. So does
//     whatever suspends compression, a partition that paced uploads keep from a worker, and a disk
//     without room for another segment of each paced partition.
//   - A14 A large upload is cancelled once its leader epoch or its topic has ended, and any upload by Close. The
//     archiver then tells the controller whether the object can still arrive. If not, no deletion waits for it.
//   - A15 An object from which local compaction has removed records has the log's basis in its id. So every reader of
//     the store can tell whether the objects end before the records that they rely on (manifest.Shortfall).
//   - A16 The large segments that go at full speed together fit a quarter of the memory, or are only two. So the disk
//     is read once for both passes. An upload counts for at most a minute, and those of compressed topics not at all.
//
// Goroutines: a scheduler, one for each busy worker and each upload, and three that
// probe, watch and inspect the store; Close cancels them and waits.
//
// Objects: segment objects, see tiering/segmentobject.
//
// Errors: none are returned after New; they are logged, shown in Status, and
// tried again.
package archive
