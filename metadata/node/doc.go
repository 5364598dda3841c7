// Package node runs the metadata plane of one node: it joins the state to the
// quorum, drives the controller where this node leads, and implements watch.
//
// Owns: metadata.log.dir with its lock and meta.properties, founding and joining a
// cluster, the Raft membership, the controller's goroutine and timers, delivery of
// changes to subscribers. May not touch: log directories, other than through Logs;
// sockets, other than through the mesh.
//
// Goroutines: those of state and quorum; the controller's loop, the one that
// waits for its proposals, one for barriers, the dispatcher, a watcher for each
// other node, one of this node's own fitness as controller, and one that keeps
// the connections to the voters open. A request that runs in steps has one too. Close ends them.
// AwaitProtection has one for each other broker until it returns. Each query about a broker's logs has its own.
//
// Files, under Config.Dir:
//
//	.lock             held while the node runs, with the process id
//	meta.properties   Kafka's: version, cluster.id, node.id, directory.id; and
//	                  strandline.format
//	rejoin            made by an operator: fetch the metadata from the cluster again
//	diverged          marks diverged metadata; every start fails until a rejoin
//	state/            package state
//	raft/ snapshots/  package quorum
//
// # Invariants
//
//   - D1 A directory of another node, cluster or program, of a newer format, or
//     one that is locked, is refused before anything in it changes.
//   - D2 A new cluster begins only where metadata.log.dir and every log
//     directory are new. An empty metadata.log.dir below known log directories
//     is a loss, and refused.
//   - D3 Submit succeeds only after the change is committed and visible in Image
//     and Catalog. A request that changes nothing waits for the commands then in
//     flight, and for proof that the controller still leads.
//   - D4 One goroutine computes changes. After any failure, it drops the
//     in-flight commands, and their requests fail with ErrOutcomeUnknown.
//   - D5 A node that has failed (Config.Fatal) answers nothing more, and its
//     Close neither waits for quorum and state nor closes their files.
//   - D6 The lowest voter founds a cluster only if every other voter is empty and
//     names that very process as the founder. It begins as the only voter, and every
//     other node joins.
//   - D7 The first join marks the metadata directory, then the log directories, then
//     registers the nodes, and only then changes the Raft membership.
//   - D8 A directory that has lost Raft entries or votes never takes part under its
//     old id. Only a node with log directories can notice an older copy.
//   - D9 No Raft stream opens between nodes whose histories differ (state.History).
//     A node stops for that only if most voters agree with the controller (divergence.go).
//   - D10 In a cluster, Start returns only after an exchange of clocks with the controller. A controller whose clock
//     is in doubt (clocks.View) stores no stamp that expiry reads; Submit repeats such a request.
//   - D11 A directory that a forced quorum has given up gets no Raft stream and no answer to a request. Its node stops
//     once it meets one that knows, and its logs count as diverged. A controller that has missed a forced quorum stops
//     no node that knows of it (given_up.go).
//   - D12 A node of a release before the previous one gets no Raft stream, and may not join. A starting node that
//     meets one stops before it starts Raft. See releases.go.
//
// # Joining
//
// A node probes the others (probe.go) and evaluates their answers (probe_round.go). It
// then applies to the controller, follows the log, and reports that it has caught up
// (join.go). One goroutine repeats that report until Close. The controller checks and
// records the node (admit.go) and changes the voters (raft_members.go, voters.go). Its
// reply has the median of the nodes' clocks (clock.go).
//
// # Failover
//
// The controller takes heartbeats before other requests, so a queue of changes ends no broker's lease.
// A request that expires many remote segments runs in steps for the same reason (steps.go).
//
// Submit forwards to the quorum's leader (forward.go). It repeats a request only if that was not carried
// out, or if it is idempotent. Every node watches the others' processes (liveness.go). The controller
// fences dead brokers, and the voters replace a dead or stopping controller (succession.go). A
// controller that cannot do its job nominates a successor (resign.go). See docs/decisions/0011 and 0023.
//
// A node that an error stops tells the voters why (stop_reports.go). They keep that only in memory and in their events.
//
// # Forcing a quorum
//
// ForceQuorum takes the place of Start. It asks the other nodes, lets package force judge their answers, and makes this
// node the only voter (force.go). See docs/decisions/0046.
//
// Errors: *force.RefusedError from ForceQuorum; *DirError from it, Open, Start and Config.Fatal; *ConfigError from Start; from
// Submit the sentinels of package request.
package node
