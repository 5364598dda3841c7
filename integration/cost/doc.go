// Package cost counts what a request costs a running server: the allocations of
// its process and the system calls that it makes, both over a real socket and
// down to the file. Counts, unlike times, do not depend on the machine, so each
// has a bound here that fails the build. So have a bucket topic's bytes between zones.
// The benchmarks give the figures of docs/performance.md.
//
// It holds tests alone, and does not run with the race detector, which allocates
// too.
//
// # The comparison with Apache Kafka
//
// Only BenchmarkKafka compares speeds with Kafka, and docs/performance.md has its method. Its
// files begin with kafka_. To add a load, describe it as a workload, pass that to compare, and
// list it in parts. It then gets the warm-up, whose rule is isWarm.
//
// # The other loads
//
// CPU time is that of whole brokers, in user and kernel mode. The benchmarks touch free memory
// first, because a virtual machine's first write to a page is slow.
//
//   - Codecs: one raw connection produces JSON events of 200 bytes.
//   - Replicated: each connection has five batches of 16 KiB in flight, for up to 3 s a round.
//   - Transactions: each has 100 records over 10 partitions.
//   - Tier: a load moves 1 to 4 GiB in batches of 64 KB. A reader has one fetch in flight, asks
//     for 1 MiB of each partition, and decodes nothing. The producer sends 1 KB a millisecond.
//     Plain GETs ask for 8 MiB, and plain PUTs send 16 MiB. The store is in memory and verifies
//     no checksums. If busy-cores is near the number of cores, they were the limit.
//   - Attach, a load of Tier: each of 1,000 partitions has one object, and the time runs from the
//     start of the process. The readers on the source and on the attached broker take turns.
//   - Mirror: 8 partitions hold uncompressed records of 1 kB.
//   - Drain: one of four brokers is emptied of a topic with 12 partitions of three replicas.
package cost
