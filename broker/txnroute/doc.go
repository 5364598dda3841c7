// Package txnroute carries the calls between transaction coordinators and partition
// leaders. A coordinator sends markers to the leaders. A leader asks a coordinator
// whether a partition belongs to a transaction. A call to this broker uses no socket.
//
// Owns: finding leaders and coordinators in the image, retries, and the order of
// markers.
//
// May not touch: the state of transactions, Kafka's codes, log files.
//
// # Format
//
// Calls travel on the streams of internal/peer/ordered. Numbers are those of
// internal/varint. Readers ignore bytes after the fields that they know.
//
//	call:  kind | its fields (codec.go)
//	reply: count | one code for each partition of the call
//
// # Goroutines
//
// One per call being served, and those of the streams. Close ends them all.
//
// # Invariants
//
// A marker names its producer but not its transaction. So a late copy would end the
// producer's next transaction. R1 follows from R2 to R4.
//
//   - R1 After WriteMarkers has returned nil, no copy of its marker is committed.
//   - R2 A marker names the leader epoch that it was sent to. Only the reply to the
//     last copy counts.
//   - R3 A broker admits the calls of a stream in order, and none once the sender has
//     a newer stream. It appends one call's markers at a time for each producer.
//   - R4 A broker refuses the markers and ignores the verdicts of a coordinator once
//     it knows of a successor.
//   - R5 A call never waits for the call of another producer.
//
// # Errors
//
// Those of package txn, and the context's.
package txnroute
