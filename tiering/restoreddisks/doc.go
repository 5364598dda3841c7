// Package restoreddisks notices that a broker runs on disks from a backup, and keeps it from harming the store.
//
// Check finds out at a start whether the disks were restored. Guard then has all topics held, and withholds the
// partitions whose store is ahead until `strandline tier recover` has repaired them. holds.go words each wait.
// Both are shells of the package rules, which judges the evidence and says which deletions wait.
//
// Owns: comparison-pending, restore-found, writes-unchecked and store-was-empty in metadata.log.dir (FORMAT.md).
//
// May not touch: records or objects; it only reads the store.
//
// Invariants:
//
//   - D1 After a start that suggests old metadata, a broker changes a tiered partition only
//     once its store is known not to be ahead. The check lasts, across restarts, until that
//     holds for every partition. A broker that finds one ahead has the others check.
//     A running broker checks too once the metadata records a restore, such as a forced quorum.
//   - D2 Disks count as restored if the quorum lacks a command or an upload that the store names, or if a lone
//     broker's metadata is older than its logs.
//     Until that is ruled out or in the metadata, a broker does not claim the store (location O6)
//     and expires no tiered record. Writes do not wait, and other deletions only for a bounded time.
//     A full disk does not end the wait. An operator can, for deletions and until the next start.
//   - D3 A broker remembers that it has taken writes before the store answered, until no partition's store can be
//     ahead. A lone broker takes them, like those of a copy, in leader epochs that the other history has not used.
//   - D4 A lone broker's log that ends below its uploads counts as a restore if remote-claim.json was removed. A whole
//     changelog of Kafka Streams then replaces its backup. With that file in place, such a changelog stops the start.
//     The same holds for a whole log with values that its objects lack (manifest.Shortfall). If that log reaches the end
//     of its uploads, it replaces them in either case.
//
// Goroutines: a Check and a Guard have one until Close, and a bounded number more while they read the store.
//
// Errors: ErrStoreAhead and ErrNotComparedWithStore, as the causes of holds.
package restoreddisks
