// Package flush gets records into the object store by a deadline. It enforces
// remote.copy.max.lag.ms, carries out `tier flush`, and uploads records before their
// deletion and when a disk is full.
//
// It seals segments, and leaves all writing to three packages below it: tiering/archive
// uploads the segments, tiering/sweep writes the manifests, and tiering/backup writes the
// metadata and the group offsets. None of them calls back.
//
// Owns: the progress of each flush. May not touch: objects in the store, and the catalog.
//
// Invariants:
//
//   - F1 A leader seals a segment before its first record is as old as the lag. It seals
//     inherited records within a sixtieth of the lag, which every leader keeps in reserve.
//
// Goroutines: one seals segments, and one flushes for full disks; Flusher.Close waits for
// them. An upload before a deletion has one for each leader, and one for the groups' offsets. It does not wait for
// them past its deadline, because a disk may hang.
//
// Errors: a flush fails only if it cannot begin, or during a recovery. Its Progress names
// all other obstacles.
package flush
