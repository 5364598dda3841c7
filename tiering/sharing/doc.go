// Package sharing finds out whether the brokers of a cluster use one object store,
// and tells a broker what it may do there.
//
// Equal addresses prove nothing: a directory or a localhost endpoint can be a
// different store on each machine. A broker therefore puts an object under a new
// random key and asks the others to read it. A copy of the store lacks that object.
//
// Owns: the objects owner/proof-<id>, each for the length of one comparison; the
// verdict on each other broker, in memory. May not touch: other objects; the metadata.
//
// Invariants:
//
//   - S1 While tiered topics exist, a node with another store neither joins nor
//     starts beside a running broker.
//   - S2 The first tiered topic is refused while stores differ. For a directory it
//     also needs a proof.
//   - S3 Nothing is uploaded while an unfenced broker has another store.
//   - S4 A broker deletes only while most brokers that answer hold their claims
//     (manifest M5). So a cloned cluster gains nothing from the one claim that a
//     stopped broker of the original has released.
//   - S5 A store or broker that does not answer is never taken for a different store.
//
// Goroutines: one that compares, from Start to Close, and one per broker asked.
//
// Errors: ErrDifferent and ErrUnproved, wrapped in a sentence with the remedy.
package sharing
