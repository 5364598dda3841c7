// Package simulation runs seeded faults against whole clusters on a fake clock.
//
// Each seed runs in a child process that holds all brokers of its cluster. A panic or
// a deadlock then ends one seed only, and no sync.Pool carries a channel from one
// synctest bubble into the next.
//
// integration/README.md says how to run a seed. The parts are in
// integration/kit: sim runs the brokers over memnet, chaos has the workloads, the fault
// scenarios and the final audit, and history has the rules that the events must satisfy.
//
// Two brokers in three compress their objects, so partitions mix both forms.
//
// # Faults
//
// TestSeeds has kills between two disk calls, power losses, store faults and clock jumps.
// Disks are wiped, fill up, fail, slow down and hang. Links are cut, slow or refusing, and
// ports are dropped. Partial failures are also checked while they last, with a session of 2
// s:
//
//   - One node's disk hangs, or the controller cannot be dialled, in an otherwise whole
//     cluster. After 6.7 s, which stands for 30 s, each replicated partition acknowledges
//     acks=all, and a replaced leader refuses consumers.
//   - No leader of a whole cluster moves when syncs take up to 45 ms, all disks pause
//     together, or all links refuse connections for up to 130 ms.
//   - No leader answers OFFSET_OUT_OF_RANGE for an acknowledged offset that was not
//     deleted.
//
// The simulation does not cover sendfile, errors in metadata.log.dir, SIGTERM while a disk
// hangs, or timers that stop during SIGSTOP. Of Pebble's calls, only the writes and syncs
// of the Raft log's WAL are slow or hang. Those of the metadata state, the coordinators'
// views and the key index always return at once.
//
// TestPlantedBugsAreCaught builds the simulation with the deliberate bugs of testdata/planted.patch. For two rare
// bugs, its short form plays only the scenario that exposes them. Those of mirrors run only in the long form.
//
// # Blackouts
//
// TestBlackouts cuts the power of all machines of a whole cluster at once, and reads their disks.
//
//   - After the start, each partition has the last record of its longest replica. Compacted
//     topics and those with unclean elections are held only to the other rules.
//
// # Transactions
//
// Four of five seeds have two transactional producers, which use both protocols while
// transaction.version changes. They commit, abort and abandon transactions, write while a
// transaction ends, and send requests of fenced epochs.
//
//   - A transaction's records and offset are all visible or all hidden, on every replica,
//     also if its producer never learned the outcome.
//   - Nothing of an open or aborted transaction is visible, and a fenced epoch writes
//     nothing.
//   - The last stable offset never goes back, and no transaction stays open after healing.
//
// Under the first protocol, a producer starts a new epoch after any unanswered request.
// That protocol cannot tell a delayed request from one of the next transaction. In a
// cluster, transactions avoid the topics that may lose records, since those may lose
// markers too.
//
// # Short-lived producers
//
// On one partition, new producers keep starting, also during outages. They have up to five batches in flight. Like
// librdkafka, they take an acknowledgement for that of the earlier batches too. The transactional ones abort after a
// failed batch, and use its sequence numbers again.
//
// Another producer acts as kafkajs does. It loses every sixth answer, takes the sequence numbers of a failed batch
// back, and chooses a partition anew for each retry. So it sends other records under numbers that a log has.
//
//   - Each record that a producer takes for delivered is in the final log.
//
// # Lost records and markers
//
// TestCuts cuts the power of all machines just after commits and markers, in turn with clean
// restarts and failovers. Producers of both protocols then idle, finish, or go on.
//
//   - A group's first answer is its commit or the lowest later cut, whichever is lower.
//   - No transaction stays open, no aborted one is visible, and one that was open ends as
//     its producer says.
//   - A committed transaction stays visible if its epoch proves the outcome.
//
// # Lost objects
//
// TestLostObjects replaces a machine while transactions run. The new one finds no segment object,
// and must still join every ISR. It is then asked to lead.
//
// # Local compaction
//
// Every in-sync replica ends with the latest value of each key that its leader has, even in a topic
// that may lose records. TestLostBasis lets a leader compact alone before an unclean election replaces it.
//
// # Compaction in the tier
//
// TestTables has three topics. One is compacted in the tier from the start. One is
// compacted locally and then tiered, directly or by way of the policy delete. The third has
// unclean elections, switches between delete and compact, or leaves the tier and returns.
// Further scenarios depose a leader after a step of a rewrite or during an import, let one
// replica compact later than the others, lose the store's answers, and keep a replica away
// until tombstones are purged. In half of the seeds, also of TestTotalLoss, the tables keep whole logs.
//
//   - A fetch from any replica lacks a record only if a successor was sent, or if it is a
//     tombstone older than delete.retention.ms.
//   - If a fetch lacks a tombstone, no replica that knows of the switch has served the
//     deleted value within delete.retention.ms. Whole logs, like local topics, do not promise that.
//   - Only the current leader epoch swaps, and the latest manifest never names a missing
//     object.
//   - After healing, each replica gives the map of the uncompacted log, from its start and
//     from a random offset. No marker has gone before its records, and no leader epoch ends
//     earlier.
//   - With max.compaction.lag.ms, the tier and all disks then come to hold only the latest
//     values.
//   - At the end, the store has the catalog's live objects and no others.
//
// Clocks may jump in every fifth seed, which therefore checks no waits and allows leftover
// objects. A run of three or more seeds fails if it did too few rewrites, purges or
// imports.
//
// TestWholeLogs takes the store down until a table is compacted past the tier's end. Leaders change and a replica is
// replaced, in the outage and while the uploads catch up. A local limit makes tails, which must grow back among faults.
// Every second seed then loses all machines, usually during one more catch-up, and is recovered.
//
//   - The recovered table has each key's last value below its end, unless the plan has named that loss.
//   - Every replica becomes whole, also in the recovered cluster. It then gives the map of the uncompacted log while
//     the store is down.
//
// # Bucket topics
//
// TestBuckets puts the nodes into three zones. Every fifth seed compacts its topics in the
// tier. One or two topics switch write.path to and fro. Clients change their zone, or have
// none. Further scenarios cut a receiver from its leader, end it with open bundles, and
// make bundles slow, unwritable, unreadable, damaged or deleted.
//
//   - The pipelined batches of one connection stay in order without idempotence (forward B4).
//   - An idempotent producer's batches, also its very first, are written once and in order
//     when it sends later ones to another receiver.
//   - A batch that is in its bundle while a transaction of the first protocol ends does not
//     join the next transaction (forward B6).
//   - While the store of a whole cluster fails, each partition acknowledges acks=all, and
//     no ISR changes.
//   - After healing, the metrics show new bundles and references, and the replicas of
//     uncompacted topics have the same bytes.
//   - At the end, the idle cluster deletes every bundle.
//
// # Share groups
//
// TestQueues adds share groups to the plans of TestSeeds, TestBuckets, TestTables and
// TestMoves, in turn. Each queue has two consumers, with either isolation level and both
// acquire modes. They accept, release, reject and renew records, stall past their locks,
// and vanish with or without closing their connection. Those of tiered topics fall behind,
// so they read the store. Further scenarios cut a leader from the group coordinator or from
// the dead-letter topic, and end a leader together with the coordinator.
//
//   - No record is delivered whose acceptance or rejection was confirmed before the fetch
//     was sent.
//   - A delivery's count is within the limit, and above that of a confirmed release.
//   - With read_committed, a delivered record's transaction has committed.
//   - After healing, each queue drains to a lag of 0.
//   - Each record of the final log was accepted, or has a dead letter.
//   - Each dead letter has the value of a rejected or exhausted record.
//
// An acknowledgement without an answer may or may not count. Topics that may lose records
// are held only to the drain and to the rule for the final log.
//
// # Mirrors
//
// TestMirrors mirrors one cluster into another while faults strike both and cut them apart.
// The source trims and compacts topics, and loses records in unclean elections. Every third
// seed fails over under load, and the others promote.
//
//   - A promoted topic equals its source. Any other holds a prefix of one history of the
//     source, and stops only with cause.
//   - No aborted record shows as committed, and a group that has moved keeps its commit.
//
// # Attach
//
// TestAttach attaches a cluster to the store of a source that has transactions, compacts,
// trims and expires. Nodes are killed during the attachment, and faults strike both
// clusters. The source then loses all machines, is recovered, and goes on. Every fourth seed
// attaches one topic as of a time. The rules compare with what the store's manifests listed.
//
//   - The attached cluster sends no write and no deletion to the store (attach A1).
//   - Each of its lists of objects is one manifest's, and its offsets never fall (attach A3).
//   - No client writes or deletes a record, and the replicas' files stay empty (attach A4).
//   - A fetch lacks a record only if a rewrite has removed it, and shows no aborted record as
//     committed. Only the source's log start resets a consumer (attach A6).
//   - A frozen topic has what was uploaded by its time, and never changes (attach A6).
//   - After healing, each replica of a followed topic serves the newest manifest.
//
// # Rebalances and drains
//
// TestMoves grows three nodes to five under load. It rebalances, drains and cancels while
// faults strike. Some seeds have racks, and some auto.rebalance.enable.
//
//   - A move keeps its partition's racks, and ends only when its new replica is in sync.
//   - A drained broker ends without replicas and without a vote.
//   - After the last rebalance, a second plan is empty.
//
// # Planned changes of leader
//
// These plans add two producers without idempotence to each topic, one with acks=1 and one with acks=all. Like real
// clients, they have several batches in flight, follow the hint in a refusal, and retry until they succeed.
//
// TestPlannedOperations has no faults, only distant and briefly stalled followers. It restarts nodes in order, elects
// preferred leaders, removes leaders and followers, cancels reassignments that an added replica leads, drains and
// rebalances. Every second seed has bucket topics, and one topic or all have flush.messages=1.
//
// Three operations meet slow disks. A leader's syncs stall for up to 6 s during an election, and during its stop. A
// leader stops while its followers need up to 3.3 s for their backlog.
//
//   - Each acknowledged record is in the final log once, at its acknowledged offset. Only the stop of a stalled leader
//     may double one.
//   - A write is answered within a second, or 7 s on slow disks, and is refused only with NOT_LEADER_OR_FOLLOWER.
//   - ElectLeaders and cancellations succeed, and the leader has moved by then.
//
// TestInterruptedHandovers kills, freezes or cuts off the controller, the leader or the successor. It does so when the
// leader has been asked, has paused or has answered, or when the election is committed. Nine seeds in a row have all
// of these cases, and the same faults without a handover. A retry may then double a record, and acks=1 may lose one.
//
//   - The old leader of an ordinary topic answers a write by the time that every pause must have ended.
//   - The node that failed leaves the ISR, and the partition has another leader, as soon as without a handover.
//   - A stopping leader is replaced within two seconds, also if its successor fails.
//
// # Total loss
//
// TestTotalLoss cuts the power of every machine under load, and keeps only the store. The
// topics are tiered and have transactions. One is compacted, and one gets DeleteRecords. A
// cluster of another size recovers them, and its nodes are killed at two steps of the
// recovery. It runs with --accept-loss, because a deletion may leave a gap outside the
// published range.
//
//   - Each partition holds all that the catalog had published, and nothing that was not
//     written.
//   - It then takes and uploads a new producer's records.
//
// Half of the seeds with a recovery have a journal with an interval of 1 s, also in TestWholeLogs and TestAttach. In
// TestTotalLoss, such a cluster is lost just after the faults, or when it has been whole for 5 s, or after a clean stop.
//
//   - The recovery of a whole cluster has each record, commit and deletion that was acknowledged 1.5 s before the loss.
//     That stands for 15 s. After a clean stop, it has every acknowledged record. A deletion counts only once the
//     brokers that crashed have their claims to the store again.
//
// # Erasures
//
// In TestErasures, an operator keeps running `topic erase` on two topics with transactions. One keeps its segments on
// the disks, and gets DeleteRecords in some seeds. Further scenarios interrupt the command, depose a leader before or
// after its upload, fail the store, and keep a replica away. Every fourth seed has a journal. All machines are then lost
// during one more erasure. In three seeds of five, the manifests vanish or are damaged before the recovery.
//
//   - A read lacks a record only if its erasure was asked for. The other rules hold for the rest.
//   - When the command succeeds, no file of any machine and no object has the bytes of its records, or of earlier ones.
//   - No later read, replica or recovery has them.
//   - A recovery returns no record that a swap had removed, with or without a manifest (inventory N5).
//   - A repeated command succeeds in a healed cluster, and without a journal also in the recovered one.
//
// # Examining a failure
//
// A failed seed keeps a folder:
//
//   - history.jsonl has every event.
//   - nodes.log has the logs of all nodes, with lines for each FAULT and partition STATE.
//   - stacks.txt has the stacks after a panic, a deadlock or a leaked goroutine.
//
// Code that holds a sync.Mutex while it waits for the disk, the network or a timer stops the fake
// clock, and fails the seed. Use disk.Mutex or disk.RWMutex for a lock that is held over a call to
// the disk.
package simulation
