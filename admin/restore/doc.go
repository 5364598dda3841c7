// Package restore is `strandline topic restore`: it produces a topic's earlier records to a new topic.
// tiering/recovery finds the topic, and tiering/history chooses the objects and offsets (history H1).
//
// Owns: finding the store, the plan, the target's settings, and the producer. May not touch: the old topic; the store,
// other than to get and list.
//
// Invariants:
//
//   - U1 Records pass only through this process's memory. It has no listener or file that another user could read.
//   - U2 A run that succeeds has written each committed record of its plan once, in order, except for accepted losses.
//     The offset in each of the broker's answers proves that.
//   - U3 The target has never had a record. It is created only when there is a record to write, and is never deleted.
//   - U4 Memory grows with the number of objects and the largest batch, not with the number of records.
//   - U5 Whom the ACLs keep from reading the old topic, they keep from reading the target.
//
// Goroutines: a bounded number for the partitions, which end with the call.
//
// Errors: ErrNothingToRestore; those of the store and the brokers, with a remedy.
package restore
