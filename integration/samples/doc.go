// Package samples opens data directories and buckets that earlier builds wrote. No other test shows that the
// data of releases before the previous one opens, so never delete a sample.
//
// A sample is a folder with two files. data.tar.gz holds the log and metadata directories,
// and the bucket of a directory store. expected.json holds what a client read before they
// were packed. A committed sample never changes.
//
// The samples directly under testdata are lone brokers of format level 1. Those under
// testdata/clusters have three nodes, and each was written by the release of its level.
// CONTRIBUTING.md says how to add a cluster. `SAMPLE=NAME go test -run TestMakeSample` adds
// lone brokers of this build.
//
// The current build must show clients the same data, and go on using it. Each cluster
// sample also has the features of the clusters before it:
//
//   - Level 1 has local, tiered and compacted topics, and groups.
//   - Level 2 has the same on three nodes. One was stopped, and two were killed.
//   - Level 3 adds committed, aborted and open transactions.
//   - Level 4 adds a user, an ACL, a quota, compaction in the tier, a drained node, a
//     deleted topic and a recovered one.
//   - Level 5 adds a bucket topic, a share group, a Streams group and a schema.
//   - Level 6 adds a repaired object, and a mirror whose source is gone.
//   - Level 7 adds a protected topic, and three lone brokers that are attached to the bucket:
//     one follows, one is frozen, and one is a branch.
//   - Level 8 adds a recovery window that was set at run time, balancing by load, and offsets
//     that a mirror has skipped.
//   - Level 9 adds compressed objects, beside plain ones and as rewrites.
//   - Level 10 adds an archive with a gap, and objects with a bound on their oldest record.
//   - Level 11 adds objects with a key index, plain and compressed.
//
// From level 5 on, a lone broker also attaches to the sample's bucket, and follows its cluster.
//
// A lone broker must also grow into a cluster.
//
// A cluster stores its nodes' addresses, so the sample of level N needs the ten loopback ports from
// 26000 + 10 × N.
package samples
