// Package replicas hosts the replicas of this broker: it opens the log
// directories, opens, creates, promotes, demotes and deletes replicas as the
// image changes, and runs retention, compaction, flush and checkpoint passes over
// them.
//
// A log directory is full below disk.reserved.bytes of free space, after ENOSPC or EDQUOT, or with fewer than 8
// free inodes. In the last three cases, writes resume once a test write succeeds and an eighth of the disk or
// 128 MiB is free. Uploaded segments are evicted before that: near the reserve, or below a tenth of the inodes.
//
// Logs are synced in the background at a limited rate, those with the oldest unsynced records first. A few dozen busy
// logs are synced every second, and hundreds every 10 s (periodic_sync_age.go). After a kill, a record's age counts
// from the next start.
//
// Owns: the registry from partition to replica; when folders are made and removed,
// and when checkpoints and clean-shutdown files are written.
//
// May not touch: what is inside a partition's folder, other than through
// broker/storage/locallog and broker/partition; the object store; sockets.
//
// # Parts
//
// Manager applies the image, and opens and closes the logs. Four parts do the work
// beside that. Each reads the registry, and is given by New what else it needs:
//
//   - Retention removes segments that are past their topic's limits.
//   - Compaction picks the dirtiest logs and compacts them. It leaves a log alone
//     while Moves copies it.
//   - Space refuses clients on a full disk, and frees space through Retention. The
//     manager's goroutine for periodic tasks drives it.
//   - Moves copies replicas between log directories. It takes the manager's lock
//     (applying) to begin a move, and to put the copy into the registry.
//
// No periodic duty scans the registry. Each has a queue of the replicas that are due
// (internal/due), and Queue makes one for a duty of the tier.
//
// The first word of a source file's name is its part:
//
//	manager   the type, the registry, live settings and the stop
//	apply     follows the image: makes and removes replicas, and changes their roles
//	open      lists the folders at start, and opens logs
//	loss      finds, reports and heals lost or damaged records (M10, M11)
//	dir       log directories: their load, and which one gets a replica
//	periodic  checkpoints, syncs and other short tasks
//
// The files of the four parts above begin with retention, compaction, space and move.
//
// # Goroutines
//
// One each: applies image changes; runs retention; runs it for the full disks of followers; removes surplus small
// segments; schedules compaction; copies records back from a tier that was switched off; heals damaged replicas;
// runs short periodic tasks (free space, checkpoints, delayed deletions); plans the syncs by age, with one more for
// each log directory; reports replica directories to the controller. Compaction adds one per log, up to
// log.cleaner.threads. Each replica move adds one, though only a few copy at a
// time. Once a partition has a second replica, one more changes roles and one checks
// the ISRs. A new leader that must read the store adds one, and so does a damaged log that does not open.
// Each log directory has a few while it
// closes files (locallog.Writers). Recovery at start
// uses a bounded, temporary pool. Close stops them all. Load adds at most one for each log directory, which ends when
// the disk has told its free space.
//
// # Files
//
// broker/storage/logdir has the formats. This package adds the ballast to each log directory:
// room for the checkpoints and a start on a full disk. identifyFolder repairs a partition.metadata
// before M2 applies.
//
// # Invariants
//
//   - M1 A replica leads only under an image that shows this incarnation of the
//     broker registered and unfenced. Compaction starts with the first such image, and only
//     a leader expires records. So a file that the controller refuses discards nothing.
//
//   - M2 A folder is removed only once it is named -delete and that name is
//     durable; a folder that the image does not know is renamed -stray and kept.
//     A folder with records but no topic id is left alone, and its partition is
//     offline.
//
//   - M3 The clean-shutdown file of a directory is written after the records of all its logs
//     were synced, the logs are closed and all its checkpoints are durable, and removed,
//     durably, before anything in the directory changes.
//
//   - M4 A log directory that was known and is now empty or missing is refused. One that is unmounted later
//     gets no new folder, and goes offline at the next check of its space.
//
//   - M5 DeleteRecords is answered after log-start-offset-checkpoint holds the offset
//     durably. On a full disk the catalog alone suffices for a tiered partition.
//
//   - M7 Once the copy of a moving replica takes the replica's name, it is
//     authoritative. It is complete and durable, and has a higher move count than
//     the old folder, which a crash may leave behind.
//
//   - M6 Nothing is opened, and no folder taken for one of a deleted topic, under
//     metadata that went back in time: the indexes in partition.metadata and in
//     the clean-shutdown file are at most that of a complete image.
//
//   - M8 A folder's name and its partition.metadata are durable before the first
//     offset in it counts as flushed, not when it is made.
//
//   - M9 A role change waits neither for the store nor for other replicas' logs to
//     be opened or deleted.
//
//   - M10 A replica that has lost records takes no role before the controller knows:
//     from the registration (MissingReplicas, IncompleteReplicas), or from a report of its directory as lost.
//     It stays lost until another replica leads, or the controller has it down as incomplete.
//
//   - M11 A replica with a damaged segment serves on until other in-sync replicas have read and verified
//     all that it must remove. Only then does it take the way of a lost segment: it is reported as lost, reopened
//     and truncated, and fetches again. docs/decisions/0039-bad-blocks.md gives the reasons.
//
// # Errors
//
// logdir.Error where a directory is refused at start (the process exits 3);
// ErrUnknownPartition, ErrOffline and ErrClosed from lookups.
package replicas
