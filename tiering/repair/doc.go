// Package repair uploads a damaged or missing object again from a replica's log, on a leader
// or a follower. The new object gets a new key, and a swap makes it live. So no cache and no
// manifest can take one object for the other.
//
// A follower that cannot repair an object gives up its copy once it falls behind the leader's local log.
//
// Owns: the repairs, and the file bad-objects.json. May not touch: the logs, other than to
// read them. It deletes only its own unconfirmed uploads. tiering/remotelog keeps the findings
// and the local copies.
//
// Invariants:
//
//   - M1 An object is replaced only after this broker has read it and found it bad.
//   - M2 The new object has the same records and leader epochs (catalog.Segment.CanBeRepairedBy).
//     They were uploaded once, so they are committed. The replica knows the outcome of
//     each transaction among them.
//   - M3 Every replica of the partition learns of a bad object. A starting broker reads its
//     file and asks the other brokers before it opens its logs.
//   - M4 Several replicas may repair one object. The catalog takes the first swap, and the
//     sweeper deletes the other uploads.
//   - M5 In a cluster, the swap waits until another broker has found the new object (location S6).
//     This broker's path may lead to a copy of the store, where an intact object only looks bad.
//   - M6 The file and the exchange of M3 cover every damaged or missing object, also one that no
//     replica can repair. All brokers learn of those without records. A refused read is left out.
//     A broker reads each object again that it learns of in these ways, so a wrong report ends.
//   - M7 If compaction rules a repair out, a leader with a whole log has the controller replace all objects by an
//     import. M1 and M5 hold for that too. Every replica must be in sync and whole, and the leader has read its log.
//
// Goroutines: one shares the findings, with one more for each broker that it calls, and one
// repairs. Close cancels them and waits.
//
// Errors: none are returned; they are logged and tried again.
package repair
