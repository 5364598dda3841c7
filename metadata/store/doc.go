// Package store keeps keys and values in Pebble. It is the only package that
// imports the engine.
//
// Owns: DB and Batch, the layout of the keys below (broker/storage/keyindex lays out its
// own), the adapter that lets Pebble reach files through internal/disk. May not touch: what
// the values mean.
//
// Goroutines: Pebble's own, of each DB; Close ends them.
//
// Files: one folder a DB, written by Pebble alone, in the format that formatVersion fixes.
// Opening raises an older database to it, whatever the cluster's level.
//
// # Keys
//
// All integers are big endian, so that keys sort by them.
//
//	Raft log database
//	  'l' index(8)                      entry of the Raft log
//	  's' name                          a value of the Raft stable store
//	cluster state database
//	  'a'                               what the state has applied
//	  'm'                               marks of the state's history
//	  'n'                               index up to which they are complete
//	  'i' entry key                     piece of the image
//	  'p' topic(16) partition(4)        summary of a partition's catalog
//	  'g' topic partition base(8)       live remote segment
//	  'h' topic partition segment(16)   base offset of a live remote segment
//	  'o' topic partition segment(16)   remote segment that is not live
//	  'd' topic(16)                     deleted topic
//	coordinators' views database
//	  'v' topic(16) partition(4)        how far the log is in the view
//	  'e' topic partition view key      latest record under a view key
//	  's' topic partition set           whether a set of view keys has entries
//	  't' topic partition producer(8)   record of a transaction that is open
//	      offset(8)
//
// # Invariants
//
//   - S1 A batch is applied whole or not at all, now and after a power loss.
//     Batches survive in the order of their commits: none survives that came
//     after one that was lost. A batch committed with Sync survives.
//   - S2 A file of a DB, once it is part of a checkpoint, is never written
//     again: the adapter's Create always makes a new inode.
//   - S3 A failed commit never reports success. Pebble signals the failure only
//     through its logger's Fatalf, so that method never returns: Config.Fatal
//     ends the process, or else the calling goroutine exits.
//
// Errors: ErrClosed; *CorruptError; else those of the disk.
package store
