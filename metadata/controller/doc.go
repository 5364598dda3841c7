// Package controller decides changes to the cluster. Its pure rules take an image
// (including the controller's in-flight commands), a request or tick, and the
// time. They return commands and a response.
//
// Owns: validation and outcomes of every request of package request, replica
// placement, elections, reassignments, rebalances, drains, sessions and fencing. May
// not touch: files, sockets, Raft, timers. Goroutines: none; one goroutine of the node
// drives a Controller, which is not safe for concurrent use.
//
// # How it is driven
//
// When the node becomes quorum leader, it calls Start with the committed image and proposes
// the result. It then calls Handle for each request, Tick every TickInterval, and
// OnCommitted for each newly committed image. Each call returns an Output. The node proposes
// its commands in order, then calls its Reply with the resulting image to get the response.
//
// If a proposal fails or a command is refused, the node calls Reset with the
// committed image. Reset drops all in-flight commands, and their requests fail
// with request.ErrOutcomeUnknown. The node calls Stop when it loses leadership.
//
// A request edits a partitionDraft (draft.go). applyElectionRules (election.go) then
// chooses its leader and ISR, and a changeSet (change_set.go) collects the records.
//
// A partition without ISR and ELR waits for its last leader. The controller then asks the replicas about
// their logs, for at most longestlog.WaitMax (comparison.go). The node passes the answers to OnLogs.
//
// A planned change of leader waits for a handover (handover.go). The controller asks the leader to pause
// (handover_queries.go), and the node passes the answers to OnPaused. Stops and reassignments follow from the image.
// Preferred elections and cancellations are wishes in memory, and their requests wait for them (wishes.go).
//
// # Invariants
//
//   - N1 Records follow from the image with everything in flight applied, so
//     that a command that arrives in order is never refused.
//   - N2 Work that takes several commands is resumed from the image alone. The
//     controller looks for partitions with a fenced leader or ISR member, and for
//     leaderless partitions with an eligible replica.
//   - N3 A broker is unfenced only when no partition is led by it or has it in
//     its ISR from before its registration, and none in its ELR after an
//     unclean stop.
//   - N4 A leader epoch rises whenever the leader changes, to none included.
//   - N5 Validate-only runs the same checks as the real request.
//   - N6 A command has the finalised level. A starting controller raises it to image.BaseLevel, and the first
//     use of the key index to image.NewestLevel.
//   - N7 In a cluster, a replica counts in an election only with the directory in
//     which it was last in sync, unless no replica has that or an operator names it.
//   - N8 In a cluster, ISR, ELR and min ISR of a partition change in one record. The
//     ELR is empty whenever the leader may advance the high watermark.
//   - N9 A topic's catalog changes before the configuration that switches its tier.
//     A topic that is compacted when it becomes tiered is therefore importing already.
//   - N10 A topic with cluster.HoldOffline gets no leader.
//   - N11 The controller changes or cancels only the reassignments that it has started. It
//     records each as its own in the command that starts it.
//   - N12 Its moves end with at least as many racks and in-sync replicas as the old replicas
//     have. It takes no move back whose added replica stands in for one that is out of sync.
//   - N13 No request or move adds a replica to a broker at its limit, except for an internal
//     topic or a restore of replicas that the broker has on its disk.
//   - N14 No client's request deletes a protected topic, or makes any broker keep fewer of its
//     records. A request that lifts the protection changes no other key.
//   - N15 A new log start expires at most catalog.MaxExpiredPerCommand remote segments in one command.
//     After that many, only requests that remove a few are taken until AllowStep. Each step
//     validates the whole request first.
//   - N16 No broker registers with a file that shortens a protected topic. A client can protect
//     a topic only if all brokers keep the same records of it.
//   - N17 A rebalance by load starts only the moves of its request, under the controller that took it.
//   - N18 After a forced quorum, nothing else is decided until the topics are held, and leader epochs,
//     producer ids and schema ids have jumped (forced_quorum.go).
//   - N19 A working leader is replaced only after it has paused with its records on the whole ISR and on its successor.
//     Only a stop, a reassignment or a cancellation insists in the end. The replacement of a failed leader never waits.
//     A leader also pauses before a follower's stop takes its partition below min ISR.
//   - N20 A change that lets retention delete more follows the command that opens the topics' default recovery
//     windows, so no crash or election separates them (recovery_window.go). So does the end of an upgrade from 0.16,
//     and each step that switches a tier off.
//
// Errors: *request.Error with one of that package's sentinels; ErrUnfinished.
package controller
