// Package metadatarepair repairs a lone broker's metadata when it is older than the logs, for example after
// metadata.log.dir was restored from a backup.
//
// A Repairer runs at start, before any log is opened. It takes the topics from the log directories. The start then
// counts as a restore (tiering/restoreddisks), and `tier recover` brings back the remote segments. In a cluster,
// AdoptClusterMetadata does the opposite: it fits the logs of a diverged node to the metadata.
//
// Owns: metadata-checkpoint in each log directory; recovery-pending and recovery-count in metadata.log.dir
// (FORMAT.md).
//
// May not touch: records or the store.
//
// Invariants:
//
//   - R1 Once the metadata is found to be older, every later start knows it until
//     the repair is complete.
//   - R2 A cluster's metadata is never repaired from one node's logs: the quorum has it.
//     AdoptClusterMetadata only raises its counters.
//   - R3 A log that was written under diverged metadata is set aside, or its
//     partition goes on above every leader epoch in it.
//
// Goroutines: a Checkpointer has one until Close.
//
// Errors: ErrAttached; errors of the disk and the controller.
package metadatarepair
