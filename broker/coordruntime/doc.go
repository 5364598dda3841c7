// Package coordruntime runs state machines whose state is stored in an internal
// topic. The log is the source of truth. A view in Pebble holds the latest record
// of each key. The leader of each partition runs a caller-supplied machine on top
// of that view. See docs/architecture.md.
//
// Owns: one shard per led partition, which runs events in order, appends their
// records in batches and reports when they are committed; the overlay of appended
// records that are not yet in the view; the views, their log positions and their
// rebuilding.
//
// May not touch: the meaning of records, Kafka's codes, sockets, the log's files.
//
// # Goroutines
//
// Each led partition has a shard goroutine, which also syncs its appends if the topic
// requires it. One watcher tracks the leadership and high watermark of local replicas. Up
// to Limits.Appliers goroutines feed followers' views. One goroutine syncs the views
// periodically and replaces damaged ones. Runtime.Close stops them all.
//
// # Files
//
// One Pebble database for the views of all partitions (OpenViews). It is a
// cache: one that is lost or damaged is built again from the logs.
//
// # Invariants
//
//   - C1 (I10) A view reflects exactly the log below its position. The position
//     includes the leader epoch of the preceding record, and changes in the same
//     batch as the contents. A view is rebuilt if the log ends before the
//     position, starts after it, has another epoch there, or has lost later
//     tombstones to compaction. Every non-empty key set (Schema.SetBytes) has a
//     mark. A set marked as non-empty has entries; readers must check a set marked
//     as maybe empty.
//   - C2 A view is fed from records below the high watermark only. Records of a
//     transaction wait, by producer id, for their marker. A later tombstone of
//     their key drops them. They are also kept in memory.
//   - C3 One goroutine at a time moves a view forward: the shard where this
//     replica leads, else an applier.
//   - C4 The records of one event are in one batch. An event sees the records of
//     all earlier events. A Tx.AfterCommit callback gets nil only after every record
//     visible to its event is in the view.
//   - C5 A machine gets events only between its load and Unload. It is loaded
//     after the view has reached the log end at which this replica became leader.
//   - C6 Every function that Do or Tx.QueueEvent has taken runs once, and so does every
//     function given to Tx.AfterCommit, in order.
//
// # Errors
//
// Sentinels in errors.go. An append that fails gives the partition's error.
package coordruntime
