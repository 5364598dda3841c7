// Package forward carries the writes of bucket topics from the broker that received them
// (the receiver) to their leaders. The records go into a bundle in the object store, and
// only their references cross zones. Every step can send the bytes instead, which is
// called direct. docs/decisions/0027-bucket-topics.md gives the reasons.
//
// Owns: the open bundle, the memory of unanswered writes, the order in which they reach
// a leader, and the peer streams between receivers and leaders.
//
// May not touch: client connections, the meaning of Kafka's codes, log files.
//
// # Format
//
// Calls travel on the peer streams of internal/peer/ordered, and codec.go has their fields.
// A change of them needs another name for the peer stream.
//
// # Goroutines
//
// One for each PUT, one for each write that a leader serves, and those of the peer streams.
// Close ends them all.
//
// # Invariants
//
// Other packages keep some of these, and cite them by these labels.
//
//   - B1 No log, tier object or catalog entry holds a reference.
//   - B2 An acknowledgement means what I2 says. Losing every bundle loses no acknowledged record.
//   - B3 A reference is sent only after its PUT has succeeded, and carries a CRC. A key is
//     never used twice.
//   - B4 A connection's batches reach a partition in their order of arrival, whichever way
//     each travels. If one fails, those behind it that are not sent yet fail too. Only a
//     batch with acks=0 that an old leader relays can be overtaken (api A10).
//   - B5 The receiver never repeats an append. It keeps the bytes until the leader has
//     answered, so the leader can ask for them.
//   - B6 A transactional batch that arrived before its producer's last marker is not
//     appended after it.
//   - B7 A follower reports an offset only after it has appended the records below it.
//   - B8 The leader that is named to a client depends only on the image and the client's
//     zone. Its epoch is the true one, and rises when a bucket topic's ISR or write.path changes.
//   - B9 No lock, peer stream or fetch loop waits for the store. A full buffer pauses only the
//     connections that write to bucket topics.
//   - B10 A bundle is deleted by its age alone.
//   - B11 Only a member of the ISR forwards, and a leader takes writes only from one.
//
// # Errors
//
// A Result has the leader's code, or ErrNoLeader or ErrTimedOut. After either error the
// batch may have been appended.
//
// After producer.id.expiration.ms, a producer's next batch gets NOT_ENOUGH_REPLICAS once, which clients
// retry.
package forward
