// Package cost counts what a request costs a running server: the allocations of
// its process and the system calls that it makes, both over a real socket and
// down to the file. Counts, unlike times, do not depend on the machine, so each
// has a bound here that fails the build. So have a bucket topic's bytes between zones.
// The benchmarks give the figures of docs/performance.md, and of the decisions that it links.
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
// In a round, each side does one of the following loads, which LOAD names. These run by default:
//
//   - Fetch: One connection reads 2 GB from the page cache for at least a second. They are one partition in batches of
//     1 MiB. It reads on shared cores, and then with one core for the client and another for the broker.
//   - CatchUp: On those separate cores, one connection reads 1 GB that was written over 2 s ago to 48 partitions, in
//     batches of 16 KiB. It asks for 1 MiB of each. It reads from the page cache, also under TLS.
//     Each turn has new records, and is repeated if the machine has evicted those that should be cached.
//   - DiskCatchUp: This is CatchUp from the disk, without TLS. Just before each side's turn, 2 GB of free memory are
//     touched and freed, so that nobody waits for a virtual machine's host to return pages.
//   - Compaction: A first pass covers 2 million records of 125 bytes, with 400,000 random keys, in segments of 32 MiB.
//     A later pass follows the change of a tenth of the keys. The clock runs from a lowering of
//     min.cleanable.dirty.ratio until the dead records have left the files. Both sides sync what they rewrite.
//   - Copy: A second broker copies 1 GB in four partitions, in batches of 16 KiB and without a throttle. The clock runs
//     from the reassignment until the ISR is whole and a sync has ended.
//   - Start: A lone broker with 2,000 small partitions gets SIGKILL. The clock runs from the start of its process until
//     every partition has acknowledged a write. There are three rounds.
//   - Gzip: Four connections write JSON for 2 s, in batches of 16 KiB and then of 256 KiB. Bytes
//     count before compression.
//   - Upload: Four connections write 1 GB to four tiered partitions, in batches of 1 MiB. The
//     clock runs until every sealed segment of 32 MiB is in the tier, and a sync has ended.
//   - MemoryUpload: This is Upload with each side's tier in /dev/shm, and without the sync. The logs stay on the disk.
//   - Replay: One connection reads 2 GB that are only in the tier, 1 MiB at a time.
//   - Production: Three brokers use SASL_SSL and ACLs, among themselves too. Four idempotent
//     producers together write batches of 16 kB of JSON, at the rate of -kafka.rate before lz4 compresses them.
//     They choose unevenly among 200 partitions. Three groups of two members read all, and commit every second.
//     A round lasts 15 s. The benchmark warns if a side and the clients keep over 70 % of the cores busy.
//   - LightProduction: This is Production with 100 batches of 4 KiB a second, and rounds of 6 s.
//   - Commit: One consumer waits for a commit after each record. Every sync of the three brokers
//     takes 2 ms, as on a cloud volume, and writes nothing.
//   - UnsyncedCommit: This is Commit with the syncs of Strandline's offsets topic off, as Kafka's are.
//   - FastDiskCommit: This is Commit with syncs of 0.2 ms, as on a local NVMe disk.
//
// These run only if LOAD names them:
//
//   - Saturation: 48 connections write batches of 16 KiB for 8 s, each with five in flight. Six
//     partitions each retain 256 MiB, in segments of 32 MiB.
//   - Failover: The leader gets SIGSTOP or SIGKILL. The clock runs until another broker
//     acknowledges a write.
//   - Produce: One connection writes batches of 1 MiB for 4 s. The partition retains 4 GiB, in
//     segments of 512 MiB.
//   - DiskRead: One connection reads the one partition of Fetch after it was dropped from the page cache.
//     Its rate is given as a share of a plain read of the same files in the same turn.
//   - Steady: The requests of Saturation are sent for 10 s on a fixed schedule, at half of Kafka's
//     rate in Saturation.
//   - Java: Kafka's ProducerPerformance writes records of 1 kB to that topic for about 5 s, with
//     batch.size=131072. One client JVM serves both sides.
//
// Production and Commit use franz-go. Except there and in Java, the benchmark's own client sends
// prebuilt batches, so it takes little CPU time from the brokers. Writes use acks=all.
// Latency runs from the time when a request was due until its acknowledgement. So in Steady,
// a stall counts for every request that it delays. In Saturation, latency is mostly queueing, so
// compare it in Steady. The client's timer adds up to 1 ms on both sides.
//
// # The method of the comparison
//
// Kafka is warm. It gets each load in steps, until its CPU time per byte has stopped falling and
// its compiler is nearly idle. The rule needs at least twelve steps without a fall of over 3 %. The
// benchmark prints each series, and warns if one hits its time limit. In Saturation, Kafka went
// from 141 to 27 CPU-s/GB in 140 s. Its CPU time never includes the compiler. Before the production shape, it
// gets 1,000 single records a second on six partitions, for at least four minutes, and then that shape for
// at least three. Failovers get no further warm-up, because Kafka's default session timeout of 9 s decides them.
//
// On two cores, the first compaction has hit that limit, so Kafka may improve further there. At 3 or 4 MB/s, the
// production shape has left the cores too busy for fair latencies. Between runs, some rates of both sides have differed
// by a factor of two, and those that write to the disk by four. With the same heap, Kafka's resident memory has been
// 790 MB in one run and 3,800 MB in another.
//
// The sides take turns, in alternating order, while the other side idles. Each turn prints what
// that idling cost. Before each load that writes much, and each turn of Produce, free memory
// is filled with page cache.
// Otherwise a virtual machine must first get those pages back from its host. Before each
// turn, all files are synced. That sync is not timed, and turns last seconds. So except in Upload
// and Copy, a write rate can exceed what the disk sustains.
//
// Settings are the defaults, with these exceptions. Retention runs twice a second, and deletes files after 100 ms. With
// a tier it waits 10 s, or Kafka would delete segments before it has synced them. In Saturation, Steady and Java,
// min.insync.replicas is 3, so neither side gains by dropping a follower. In Compaction, the cleaners look for work
// every 10 ms. Every broker is also a controller. Kafka gets socket buffers that the kernel sizes, as Strandline's are.
// Each Kafka broker gets the JVM's flags and the heap of 6 GiB that Kafka's manual advises. The used part of that heap
// is most of its resident memory. The benchmark warns if the machine has too little memory for that, or if java is
// older than the manual recommends.
//
// Only the uploads and Replay have a tier, which is a directory. Kafka uses
// LocalTieredStorage from its test fixtures. That copies and reads files, without the syncs and
// checksums of Strandline's directory store. Strandline's cache is too small to hold the replay.
//
// # The other loads
//
// CPU time is that of whole brokers, in user and kernel mode. The benchmarks touch free memory
// first, because a virtual machine's first write to a page is slow.
//
//   - Codecs: one raw connection produces JSON events of 200 bytes.
//   - Replicated: each connection has five batches of 16 KiB in flight, for up to 3 s a round.
//   - Transactions: each has 100 records over 10 partitions.
//   - Syncs: the cluster of Commit, with and without flush.messages=1 on the internal topics. One thread of Kafka
//     Streams copies 1,000 records a second exactly once, and commits every 100 ms, which is its default. Its time in
//     commits is what its producer counts for flushing, sending offsets and committing. The latency runs from when a
//     record was due until a read_committed consumer has its copy. The count of syncs includes those of all topics.
//   - Tier: a load moves 1 to 4 GiB in batches of 64 KB. A reader has one fetch in flight, asks
//     for 1 MiB of each partition, and decodes nothing. The producer sends 1 KB a millisecond.
//     Plain GETs ask for 8 MiB, and plain PUTs send 16 MiB. The store is in memory and verifies
//     no checksums. If busy-cores is near the number of cores, they were the limit.
//   - Attach, a load of Tier: each of 1,000 partitions has one object, and the time runs from the
//     start of the process. The readers on the source and on the attached broker take turns.
//   - BucketDefaults: a producer in each zone writes those JSON events to 30 partitions, together
//     10 MB/s. A consumer of three partitions takes the latency from their timestamps. Bytes between
//     zones are the brokers' own count, and all figures are for each byte of keys and values.
//   - WritesBesideUploads: each partition's connection writes on a fixed schedule, and all segments are sealed
//     together. Large has four partitions with segments of 32 MiB, and Small has 64 with segments of 1 MiB.
//   - Year: the commands are in year_questions_test.go, and the records in year_orders_test.go. The topic with the key
//     index and the one without have a broker and a store each. Each row also prints the broker's and the command's
//     shares of the CPU time, and the number of GETs.
//   - Mirror: 8 partitions hold uncompressed records of 1 kB.
//   - Drain: one of four brokers is emptied of a topic with 12 partitions of three replicas.
//
// # Growing and replacing
//
// BenchmarkGrowAndReplace writes records of 64 KiB to a tiered topic with three replicas. A cycle is the time in which
// every partition fills one segment. Each turn has a new cluster, and warms up for two of its own cycles. A round of
// the steady phase lasts one cycle of the large size, so both sizes upload the same bytes. The figures are:
//
//   - CPU-ms/MB: the CPU time of all brokers, for each MB that the producer wrote.
//   - busy-cores: brokers, store and client together. If that is near the number of cores, lower -growth.write.
//   - p50-ms, p99-ms: the time from when a write was due until its acknowledgement.
//   - at-risk: the acknowledged records that are not in the tier, averaged over time. A sealed segment counts until its
//     upload has ended. That takes more of a cycle if a broker leads few partitions.
//   - planned: the bytes in the plan of the rebalance.
//   - backlog: what the new replicas lacked when each began to copy. A throttle counts only these bytes.
//   - copied: what they held when each joined the ISR. That includes the records that arrived meanwhile.
//   - time-explained: for a rebalance, the backlog of the busiest sender or receiver, divided by the rate. A
//     replacement has no throttle, so it is the copied bytes divided by the highest rate that lasted 100 ms.
//   - time-before-copying, time-after-copying: the parts of the unexplained time before the first byte, and after the
//     last replica is in sync. The flag -v adds each replica's times.
//
// The store discards the bodies of the steady phase's objects. So the last check compares each log's first and last
// offset with the acknowledgements, and reads back only the later records.
package cost
