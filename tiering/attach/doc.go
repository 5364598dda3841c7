// Package attach keeps followed topics in step with another cluster's object store, the source. The plan and the first
// list of objects come from tiering/recovery, and tiering/history reads the later ones.
// docs/decisions/0033-attach.md has the reasons.
//
// Owns: when a partition is compared with its source, and why it waits; when a branch gives up inherited records that
// are gone; which object may take the place of one that an erasure has deleted (erasure.go). May not touch: objects,
// other than to read them; replicas, which take their offsets from the catalog.
//
// The source's snapshot gives new partitions, configs, an archive's gaps and the schemas topic (growth.go). It also
// tells which names no client may create automatically (source.go).
//
// These invariants hold across packages:
//
//   - A1 An attached node's store passes only Get, Head and List (objstore.ReadOnly).
//   - A2 Nothing claims, proves, uploads, expires, sweeps, compacts, repairs or backs up. Brokers
//     compare location ids instead of proofs.
//   - A3 A read-only partition lists one manifest's objects. While it takes a large change, it lists
//     the new manifest up to some offset, and the old one from there. Its offsets never fall.
//   - A4 Nothing takes an offset in a read-only topic: no client, marker or dead letter.
//   - A5 A partition's leader epoch exceeds that of every served batch. A branch's producer ids exceed
//     those that it inherits.
//   - A6 No record is skipped silently. A frozen topic changes in one way only, which a branch shares: an object
//     that is gone gives way to the copy that the source's erasures have made of it. That copy lacks only the erased
//     records, and moves no offset.
//   - A7 Attached metadata never owns a store, and a store's owner never attaches.
//   - A8 The store is outside input. Bad content stops one partition or the plan, never a broker.
//
// Goroutines: one from Start to Close, a bounded number for the steps of a round, and one for each
// partition in which a reader has missed an object.
//
// Errors: a step's error is the partition's reason to wait, and the next round tries again.
package attach
