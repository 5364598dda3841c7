// Package samples opens data directories and buckets that earlier builds wrote.
//
// A sample is a folder with two files. data.tar.gz holds the log and metadata directories,
// and the bucket of a directory store. expected.json holds what a client read before they
// were packed. A committed sample never changes.
//
// The samples directly under testdata are lone brokers of format level 1. Those under
// testdata/clusters have three nodes, and each was written by the release of its level.
// docs/testing.md says how to add a cluster. `SAMPLE=NAME go test -run TestMakeSample` adds
// lone brokers of this build.
package samples
