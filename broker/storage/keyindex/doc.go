// Package keyindex tracks the latest offset of every key in a compacted
// partition, and the dead (superseded) records of each segment.
//
// Owns: the key index database. It is a view of the log (I10 in
// docs/architecture.md), and is rebuilt if it is lost or no longer matches the
// log.
//
// May not touch: log files, compaction policy.
//
// # How
//
// A key is stored as a 128-bit SipHash. Each index has its own random secret, so
// a producer cannot construct a collision.
//
// A Feed reads decided records in log order into a bounded table that keeps the
// last record of each key. When the table is full or the input ends, it is sorted
// by hash and merged into the database atomically. Database access is thus
// sequential, and memory does not grow with the number of keys. Large merges are
// ingested as sorted tables; small ones use a batch.
//
// When a key moves to a later offset, its old offset joins its segment's dead
// list. So do aborted records and records without a key. A segment rewrite reads
// only this list and looks up no keys.
//
// The index of a tiered partition is fed with the entries of its objects instead
// (Feed.BeginObject). Its segments carry the id of their object. A whole log has a
// second index, under WholeLogName.
//
// # Database
//
//	'm' topic(16) partition(4)          position, id and secret of the index
//	'n'                                 next id
//	'k' id(4) hash(16)                  offset, bytes and kind of the latest record
//	's' id base(8)                      what is known of a segment
//	'd' id base(8) first(8)             dead offsets of it, the first in the key
//	'f' id number(4)                    hashes of keys to forget if a rewrite commits
//
// # Invariants
//
//   - K1 Moved keys, the resulting dead offsets and counts, and the position are
//     written atomically.
//   - K2 An offset is put on the list of dead ones once.
//   - K3 A segment's counts hold for a file of size Segment.Bytes and for all
//     records below the position. An index that lacks the counts of a file below
//     its position must be Reset. The file may come from another copy of the log,
//     with a value whose key the index has forgotten. That value would outlive its tombstone.
//   - K4 A key is forgotten only after its last record has durably left the log.
//     Otherwise that record would never be found dead.
//
// Concurrency: an Index is safe for concurrent use. A Partition and the values
// that it creates are not; Index.Claim keeps a second user away.
//
// Goroutines: none. Errors: those of the database and of records that do not
// parse; ErrCorrupt.
package keyindex
