// Package timers tests that every timer of the manual fires for a partition that no client
// touches. Brokers look at a partition only when it is due, so a wake-up could get lost.
// It also searches every replica's files for the records that a setting or a deletion removes, and checks
// that no write waits for the syncs of these tasks. One wrong clock must make none of them expire anything early.
// None may keep a removed replica in memory.
//
// It holds tests alone. They run three brokers on a fake clock.
//
// # The periodic tasks
//
// A partition enters the queues of all tasks when its log, offsets, role, topic or catalog entry
// changes. On its leader, it also enters them when its ISR changes. After a failure, or while work is
// pending, it is due again in the task's next round. The frequent tasks poll at most about 2,000
// waiting partitions a second. Each item gives a task's interval, and then when an untouched partition
// is due.
//
//   - Housekeeping and checkpoints run every 100 ms. That becomes 500 ms while no partition is due, and
//     up to 1 s while thousands are. Due at segment.ms, flush.ms, file.delete.delay.ms and
//     producer.id.expiration.ms.
//   - Syncs by age are planned every second. Due each round while the log has unsynced records.
//   - ISR checks run at least every 250 ms, and at least every second while thousands of partitions are
//     due. Due at replica.lag.time.max.ms while a follower lacks records, each round while a proposal
//     must wait, and each second in a bucket topic.
//   - Local retention runs every log.retention.check.interval.ms. Due at retention.ms and
//     local.retention.ms of the oldest segment, sealed or not, and each round while expired records wait
//     for their upload.
//   - The limit on small local segments runs at the same interval. Never due.
//   - Local compaction runs every log.cleaner.backoff.ms. Due at min.compaction.lag.ms,
//     max.compaction.lag.ms and delete.retention.ms.
//   - Compaction in the tier runs at least every second. Due at the same times as local compaction.
//   - Sealing for the backup runs every second. Due at remote.copy.max.lag.ms.
//   - Uploads run every remote.log.manager.task.interval.ms. Due each round while a sealed segment
//     waits.
//   - Retention and deletion in the tier run at the same interval. Due at retention.ms of the oldest
//     object, remote.object.delete.delay.ms and remote.recovery.window.ms.
//   - Manifests are written every remote.manifest.interval.ms. Never due.
//   - Following an attached store runs every remote.attach.interval.ms. Due each round.
//   - Copying back from a tier that is off runs every second. Never due.
package timers
