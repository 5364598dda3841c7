// Package cases tests one broker over sockets: what it answers, and what it keeps
// through a crash.
//
// Most files repeat failures that users of Kafka and similar brokers have reported,
// together with their neighbours: other versions, several partitions, null and
// empty values, concurrent callers. A case's id, such as FE-07, is in its test's name
// or comment, here and in other packages. The letters name the area: WI wire, PR
// produce, FE fetch, LO log, RT retention, TI tier, GR groups, RP replication, AD
// administration, OP operations, CO compaction.
//
// The kill_*_test.go files send SIGKILL under load, at named steps and at random.
// The power_*_test.go files run the broker on a disk in memory and drop what was
// not synced.
//
// With STRANDLINE_REFERENCE=host:port, tests that need no settings of their own run
// against that broker instead. This compares their expectations with Apache Kafka,
// and it is how the answers in testdata were recorded.
package cases
