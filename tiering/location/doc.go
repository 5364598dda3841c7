// Package location answers two questions: is this object store the cluster's own, and
// may this process upload or delete there?
//
// Ownership is the cluster's claim to a store and one process's lease of it. Checker
// finds out whether the brokers use one store. Gate joins both with the metadata: it
// checks the store at a start, and answers the sweeper and the requests that tier a topic.
//
// Equal addresses prove nothing: a directory or a localhost endpoint can be a
// different store on each machine. A broker therefore puts an object under a new
// random key and asks the others to read it. A copy of the store lacks that object.
//
// A new cluster's search for data without an owner ends after 8,000 unrelated objects, of which one folder
// counts for at most 1,000.
//
// Owns: the objects under owner/ (see tiering/manifest/FORMAT.md); the node's files
// remote-store.json, remote-claim.json and accept-data-loss; the verdict on each other
// broker, in memory. May not touch: the metadata and segment objects, which it only reads.
//
// Invariants:
//
//   - O1 A location belongs to the cluster of its owner object with the highest
//     generation. A broker of another cluster, or with a lower generation,
//     neither writes nor deletes there.
//   - O2 Of the processes of one broker (one and a copy of its disk, or one
//     before and after a kill) at most one deletes or writes manifests: the one
//     whose claim has the highest number and was renewed within three intervals.
//     A successor writes a higher claim only after the old one was released, or
//     went unrenewed for four intervals of the successor's clock.
//   - O3 Another cluster takes a location over only after every claim was released, or
//     went unrenewed for four of its intervals. It supersedes them all. A process
//     whose lease has lapsed reads the owner object again before it uploads.
//   - O4 A store with a cluster's data and no owner object is claimed only by that
//     cluster. The catalog, the latest snapshot or the claim record identifies it.
//   - O5 A store that nobody has configured is claimed only once the metadata depends on it,
//     a caller needs the claim, or the store already belongs to this cluster. Until then
//     the Ownership is dormant, and only reads.
//   - O6 A claim says how far the metadata had got. A process neither claims nor uploads before
//     the earlier claim has been checked for a restore of the disks (restoreddisks D2).
//   - O7 A file:// store seems unmounted if a starting broker finds no owner there, although the
//     catalog lists uploads, remote-claim.json was removed, or the disks are known to be restored.
//     The broker then writes no owner, unless accept-data-loss exists.
//     A member of a cluster does not start, unless a running broker shares the folder. Others wait.
//   - S1 While tiered topics exist, a node with another store neither joins nor
//     starts beside a running broker.
//   - S2 The first tiered topic is refused while stores differ. For a directory it
//     also needs a proof.
//   - S3 Nothing is uploaded while an unfenced broker has another store.
//   - S4 A broker deletes only while most brokers that answer hold their claims
//     (O2). So a cloned cluster gains nothing from the one claim that a
//     stopped broker of the original has released.
//   - S5 A store or broker that does not answer is never taken for a different store.
//   - S6 A path can change while a broker runs. So a repair replaces an object only after
//     another broker has found the new one, unless the cluster has no other broker.
//   - S7 The output of compaction or of an import goes live only after another broker has
//     found it, and most brokers that answer have it. It does not wait for fenced brokers.
//   - S8 (attach A2, A7) An attached broker has no claim and writes no proof. It compares location ids,
//     and does not start with the metadata of a store's owner.
//   - S9 Brokers with the same bucket and endpoint repeat a failed proof for a while. During
//     that doubt, uploads pause (S3), but nothing lasting is decided: a join, a start and
//     the first tiered topic all wait.
//
// Goroutines: one renews the claim and one compares stores, each from Start to Close.
// There is one more per broker asked, and one that cancels a deletion with the lease.
// One releases the claim, and outlives Close if the store hangs.
//
// Errors: *RefusedError for a start with the wrong store. ErrOwnedByOtherCluster for a location of
// another cluster, ErrClaimedByDiskCopy for one that another process of this broker has, and
// ErrClaimUncertain while that is not known or the claim cannot be renewed. ErrAwaitsClaim is its ordinary case.
// ErrDifferentStores and ErrSharingUnproved for a comparison, and ErrUnconfirmed for S6 and S7.
// ErrUnmounted for O7. Damaged and newer objects give the errors of tiering/manifest.
package location
