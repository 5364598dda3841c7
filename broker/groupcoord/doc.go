// Package groupcoord runs consumer groups: it joins the pure groups of both
// protocols (broker/group/classic, broker/group/consumer) and the rules of
// committed offsets to the log that keeps them (broker/coordinator).
//
// Owns, for each partition of __consumer_offsets that this broker leads: the
// in-memory groups (those with members or waiting requests); the routing of
// requests to a group's protocol; waiting callers; group timers; the pass that
// removes expired offsets, offsets of deleted topics and unused groups; the
// metrics for these.
//
// May not touch: the rules of a group, Kafka's codes, the wire, the log.
//
// Goroutines: none of its own. A shard's methods run on the goroutine of the
// coordinator's shard, one at a time; the methods of Groups on their callers'.
//
// Memory: a group without members exists only in the view, so memory grows with
// members and waiting requests. A fixed-size filter per partition tracks which
// groups may have records other than offsets.
//
// # Invariants
//
//   - G1 Every caller that keeps waiting gets exactly one response or error.
//   - G2 A response is sent only after the records behind it are committed.
//   - G3 A group in memory matches its records, including those in flight. If an
//     append fails, the group's waiting requests fail and the group is reloaded.
//   - G4 A group with members is in memory wherever its partition is led.
//   - G5 Offsets of a transaction are appended only if its marker will follow. Until
//     then they hold off expiry, and only a client's deletion drops them.
//
// # Errors
//
// Those of packages group and txn. Log and view errors become ErrNotCoordinator,
// ErrCoordinatorLoading or ErrCoordinatorNotAvailable. Corruption errors are
// returned unchanged.
package groupcoord
