// Package catalog holds the pure rules for the authoritative list of remote
// segments: which segments a partition has in the object store, in which state
// each is, where the partition's log starts and where its remote part ends.
//
// Owns: the states of a segment, the events that change them and what each
// requires, lookups by offset, time and leader epoch over a sorted reader port,
// and the codec of one segment and of one partition summary. May not touch:
// files, sockets, the image, the store. Goroutines: none. Files: none; the
// state package keeps the encoded values.
//
// A segment goes
//
//	started -> live -> replaced | expired -> gone
//	started (known to have ended, or past its deadline) -> gone
//	live -> gone, in an attached partition, whose objects are another cluster's
//
// where gone means that the catalog has forgotten it. The segments of a
// deleted topic count as expired from the moment of the deletion, whatever
// their stored state says (DeletedTopic.SegmentAfterDeletion), until the sweeper has
// removed their objects.
//
// # Invariants
//
//   - C1 Live segments of a partition neither overlap nor leave a gap: each
//     starts where the previous one ends (I4). An upload may be announced ahead
//     of its turn, but is published only at RemoteEnd.
//   - C2 LogStart and Generation never go back. RemoteEnd, Floor, CleanPoint and
//     PurgePoint do so only when an import begins or the tier is reset.
//   - C3 Every live segment ends above LogStart; LogStart lies at or below
//     RemoteEnd, or in the first local batch, whose base is RemoteEnd.
//   - C4 Only the current leader epoch changes a partition that has a leader
//     (I3); an upload is published only under the epoch that started it.
//   - C5 An upload enters the catalog before its object can exist. A segment leaves only
//     when no upload of it can still be running (I5).
//   - C6 PrefixMaxTimestamp rises with the base offset of live segments.
//   - C7 Summary counts equal the sums over the segments.
//   - C8 Outside an import, every rewritten or imported live segment ends at or
//     below Floor. An import never discards the records between LogStart and Floor.
//   - C9 An edit that replaces live segments raises Generation, and stamps them
//     with it.
//   - C10 During an import, all live segments are uploads of one leader epoch, and
//     no lookup finds them.
//   - C11 Without swaps, clean points, imports, their repair and adoptions, every value is
//     stored in version 1.
//
// Errors: the sentinels of package request for refused events; *CorruptError
// for stored bytes that cannot be read.
package catalog
