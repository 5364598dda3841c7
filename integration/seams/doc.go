// Package seams checks a recovery where it meets the other features.
//
// A seed builds two equal clusters on a fake clock. One is destroyed and recovered from
// its store. The other, the twin, is never lost. Both get the same requests before and
// afterwards, and Kafka's APIs must show the same on both. Where the fields of a plan
// name a difference, the twin is given that difference too, so the comparison stays exact.
//
// TestSeams draws random features and injects no faults. It flushes before the loss, and
// recovers into a cluster of another size with other defaults: whole, topic by topic, or
// twice. Both clusters then get more writes and deletions, and their clocks jump a day for
// retention and compaction. They are compared after each stage. Some features add rules:
//
//   - A share group leaves records unfinished. Its next fetches must bring each record of
//     the log that it has not accepted.
//   - With a journal, its topics get records after the flush, which must return too.
//   - Streams groups join again and must keep their offsets.
//   - A protected topic stays protected. Other features lift that for the moment of their change.
//   - Each schema id must keep its schema.
//   - Some seeds mirror a third cluster into tiered, compacted and bucket topics. Those
//     must return read-only, and equal their source once a new mirror has adopted them.
//   - An attached cluster follows the store through all losses, and must show the tiered topics
//     and the schemas after each flush. At the end, another attaches as of one of those flushes.
//     A branch must show the last one, and take records, transactions and a schema of its own.
//     None may write to the store, or have the source's users, ACLs or quotas.
//
// The compared facts must not depend on timing. So a compacted topic shows only the last
// value of each key, and retention.bytes is never reached.
//
// TestOneSurvivorIsEnough destroys a majority of the voters under writes and transactions, and forces the quorum. Each
// acknowledged record that a remaining replica or the store had is then read at its offset. No transaction hangs or
// shows aborted records, and no group is beyond its log. Every second seed has a journal, which the plan must name as unused.
//
// The other tests recover after damaged objects were repaired, lose a cluster with a new
// queue without a flush, keep a share group's member through an undelete, and bring groups'
// offsets back after an undelete and after a forced quorum. journal_test.go has a damaged journal, and restored disks.
//
// seams_test.go has the course of a seed, and features_test.go the table of features.
package seams
