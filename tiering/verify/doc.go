// Package verify carries out `tier verify` on a broker. It compares the store with the
// catalog, and reads every live segment, manifest, backup object and object of the journal against its checksums.
//
// Owns: the runs and their findings. May not touch: the content of the store, the catalog,
// or the read cache.
//
// Invariants:
//
//   - Y1 A segment is bad only if the controller's catalog still has it live after the
//     failed read. Retention and compaction may go on during a run.
//   - Y2 An outage of the store, or a fault of the credentials, fails the run. It makes no object bad.
//   - Y3 A run ends when its command stops asking for it.
//   - Y4 Every broker that answers has a run's verdict before the command ends. So the findings
//     outlive a restart of this broker, and any leader's reads can lead to another check.
//   - Y5 A broker clears findings only if it reads the same store as most others. An object
//     that is intact in a copy of the store must not release the replicas' local segments. Any broker
//     may clear its own finding of an object that no replica can repair.
//   - Y6 A manifest or backup object is missing if the store has neither the last one that its writer
//     knows of, nor a later one. Without that knowledge, any version will do, and one is demanded only
//     once it is overdue. A restart starts that time anew for a recovered partition.
//     The report names the writers that did not answer.
//   - Y7 A part of the journal is missing if two listings in a row show the same gap after a partition's segments.
//     Nothing shows the loss of the newest objects until a later one follows them.
//
// Goroutines: one for each run, its readers, and one that checks findings again; Close cancels them and waits.
//
// Errors: StartOrPoll refuses a run beyond the limit. A run's own error is in its Report.
package verify
