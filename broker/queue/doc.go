// Package queue holds the rules of a queue: the state of one share group for one
// partition, as the partition's leader keeps it. broker/queuecoord runs them.
//
// A queue is a start offset and a list of runs that follow it without a gap. A run is
// available, held by a member, waiting for the dead-letter topic, or done. The offsets
// after the last run have never been delivered.
//
// The package is pure. An event is a method that is given the time. The shell reads the
// effects from Version (save), NextDeliverable (read), Deadline (set a timer) and
// HasPendingDeadLetters (write dead letters). Goroutines: none.
//
// # Invariants
//
//   - U1 An offset is held by at most one member.
//   - U2 A done offset stays done, unless Truncate removes it from the log.
//   - U3 An offset becomes done only by an acknowledgement, by its last attempt, by its
//     dead letter, or because the log has no record there that a consumer may read.
//   - U4 Version changes whenever the runs or the start of Stored do.
//   - U5 A partition's acknowledgements apply all or none.
//   - U6 A record whose holder leaves is not delivered for leaveBackoffMin, unless the queue is loaded again.
//   - U7 With late attempts, a release drops a record only if a later offset was accepted.
//   - U8 A late attempt whose release would not count is not delivered before an untried record that the window allows.
package queue
