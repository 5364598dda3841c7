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
// Only BenchmarkKafka compares speeds with Kafka, and docs/performance.md has its results. Its
// files begin with kafka_. To add a load, describe it as a workload, pass that to compare, and
// list it in parts. It then gets the warm-up, whose rule is isWarm.
//
// In a round, each side does one of these, which LOAD names:
//
//   - Produce: One connection writes batches of 1 MiB for 4 s. The partition retains 4 GiB, in
//     segments of 512 MiB.
//   - Fetch: One connection reads 2 GB repeatedly for 2 s, 1 MiB at a time.
//   - CatchUp: One connection reads those 2 GB after they were dropped from the page cache. A plain
//     read of the same files, without a broker, shows the disk's speed.
//   - Saturation: 48 connections write batches of 16 KiB for 8 s, each with five in flight. Six
//     partitions each retain 256 MiB, in segments of 32 MiB.
//   - Steady: The requests of Saturation are sent for 10 s on a fixed schedule, at half of Kafka's
//     rate in Saturation.
//   - Java: Kafka's ProducerPerformance writes records of 1 kB to that topic for about 5 s, with
//     batch.size=131072. One client JVM serves both sides.
//   - Failover: The leader gets SIGSTOP or SIGKILL. The clock runs until another broker
//     acknowledges a write.
//
// Except in Java, the benchmark's own client sends prebuilt batches, so it takes little CPU time
// from the brokers. Writes use acks=all, without compression or TLS, and no consumer runs beside
// them. Latency runs from the time when a request was due until its acknowledgement. So in Steady,
// a stall counts for every request that it delays. In Saturation, latency is mostly queueing, so
// compare it in Steady. The client's timer adds up to 1 ms on both sides.
//
// # The method of the comparison
//
// Kafka is warm. It gets each load in steps, until its CPU time per byte has stopped falling and
// its compiler is nearly idle. The rule needs at least twelve steps without a fall of over 3 %. The
// benchmark prints each series, and warns if one hits its time limit. In Saturation, Kafka went
// from 141 to 27 CPU-s/GB in 140 s. Its CPU time never includes the compiler. Failovers get no
// further warm-up, because Kafka's default session timeout of 9 s decides them.
//
// The sides take turns, in alternating order, while the other side idles. Each turn prints what
// that idling cost. Before each load, and each turn of Produce, free memory is filled with page
// cache. Otherwise a virtual machine must first get those pages back from its host. Before each
// turn, all files are synced. That sync is not timed, and turns last seconds. So a write rate can
// exceed what the disk sustains.
//
// Settings are the defaults, with these exceptions. Retention runs twice a second, and deletes
// files after 100 ms. Except in Failover, min.insync.replicas is the number of replicas, so neither
// side gains by dropping a follower. Every broker is also a controller. Strandline's tier is off,
// so no figure includes uploads. Kafka gets socket buffers that the kernel sizes, as Strandline's
// are, and G1 regions of 16 MB. Its heap has the start script's 1 GB, which is most of its resident
// memory.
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
