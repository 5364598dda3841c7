// Package replicaquota decides how fast a replica may be copied: from a leader, to a
// follower, or between two log directories.
//
// A replica in the ISR has no limit. Any other has the first of these that applies:
//
//  1. The broker's leader or follower rate, if it is set and the topic's list of
//     throttled replicas names this broker. This is Kafka's throttle.
//  2. The rate of the reassignment that adds the replica: the topic's
//     reassignment.throttled.rate, or that of the controller's rebalance or drain.
//     Reassignments with the same rate share it. It covers only the backlog. As many
//     records as arrive meanwhile are copied on top, so a busy partition catches up too.
//
// Owns: the limiters. May not touch: logs and connections. The caller also knows
// whether a replica has caught up, and asks only for one that has not.
//
// Goroutines: none.
//
// Errors: only those of the caller's context.
package replicaquota
