// Package logdir reads and writes the files that a log directory has around its logs,
// and refuses a directory that is foreign, unmounted or in use.
//
// After a kill in the first moments of a run, the copy of log-start-offset-checkpoint is out of date. If
// untiered topics depend on that file, evident damage then stops the start with a remedy. A removed file, or a
// wrong offset inside the log, does not.
//
// Owns: the identity and lock of each directory (Dirs), the list of known directories
// in metadata.log.dir, the names of folders (Key, Folder), partition.metadata, the
// checkpoints (Checkpoint, Loader) and the clean-shutdown file.
//
// May not touch: open logs, the metadata image, sockets. broker/replicas decides when
// each file is written.
//
// Goroutines: none.
//
// # Files
//
// In each log directory: .lock, meta.properties, .kafka_cleanshutdown,
// recovery-point-offset-checkpoint, log-start-offset-checkpoint,
// replication-offset-checkpoint, one folder per replica (`<topic>-<partition>`),
// folders being deleted (`<topic>-<partition>.<32 hex digits>-delete`), copies on
// their way into the directory (`...-future`) and strays (`...-stray`). Each
// partition's folder has a partition.metadata. All are in Kafka's formats.
//
// The checkpoints of log starts and recovery points each have a checksummed copy
// (`<name>.copy`), which corrects them at start.
//
// # Errors
//
// Error refuses a directory at start, and the process exits 3. A directory that was
// known and is now empty or missing is refused.
package logdir
