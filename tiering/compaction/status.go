package compaction

import (
	"time"

	"strandline/internal/cluster"
)

// Activity says what compaction does next in a partition, or why it does nothing.
type Activity string

// Activities in which compaction is working.
const (
	Indexing  Activity = "indexing"  // reading the keys of new objects
	Rewriting Activity = "rewriting" // removing dead records, or merging small objects
	Recording Activity = "recording" // recording the clean point in the catalog
)

// Activities in which compaction is waiting.
const (
	Starting          Activity = "starting"            // this leader has not examined the partition yet
	Disabled          Activity = "disabled"            // log.cleaner.enable is false, or log.cleaner.threads is 0
	Paused            Activity = "paused"              // a recovery holds the topic, or the store may be ahead
	WaitingForUpload  Activity = "upload"              // the first rewrite needs more of the log in the store
	Importing         Activity = "importing"           // the local log is still being uploaded
	NoObjects         Activity = "no_objects"          // nothing has been uploaded yet
	WaitingForMinLag  Activity = "min_compaction_lag"  // the next object is too young to index
	WaitingForMaxLag  Activity = "max_compaction_lag"  // dead records are removed when max.compaction.lag.ms requires it
	WaitingForPurge   Activity = "delete_retention"    // tombstones or markers are not old enough to go
	TooLittleIsDead   Activity = "too_little_dead"     // no object has enough dead bytes for a rewrite
	WaitingForRoom    Activity = "no_room"             // the disk has no room for the key index or the output
	WaitingAfterError Activity = "waiting_after_error" // see Status.Failure
	Clean             Activity = "clean"               // no indexed record is dead
)

// Status describes the compaction of one partition's objects, as its leader sees it.
type Status struct {
	// LiveBytes, DeadBytes and UnindexedBytes add up to the stored batches of all live
	// objects. An indexed object is split by the dead share of its records.
	LiveBytes, DeadBytes, UnindexedBytes int64
	// Tombstones counts the indexed tombstones that are their key's latest record.
	Tombstones int64
	// UnreadableBatches counts the indexed batches whose records are malformed. Earlier
	// builds stored such batches. They are kept whole, so their values escape erasure.
	UnreadableBatches int64
	// Indexed is the end of the indexed records.
	Indexed cluster.Offset

	Activity Activity
	// Detail says the same as Activity in a sentence for people, with the numbers.
	Detail string
	// Until is when a wait ends by itself. It is zero for any other activity.
	Until time.Time

	// Failure is the last failed step. It is nil once the partition has no more work
	// that fails.
	Failure *Failure
	// Overdue is how long a superseded record may have been readable past
	// max.compaction.lag.ms. It is 0 without that setting.
	Overdue time.Duration
}

// Failure describes a failed step. The step lost nothing, and is tried again.
type Failure struct {
	During Activity // Indexing, Rewriting or Recording
	// Object is the key of the object that could not be read, if that was the cause.
	Object string
	Err    error
	At     time.Time
	Count  int // failures in a row
}

// Stats counts the work of a broker since its start.
type Stats struct {
	Rewrites, Failures, RecordsRemoved int64
	// IndexedBytes were downloaded to feed the key index, DownloadedBytes to rewrite.
	IndexedBytes, DownloadedBytes int64
	// UploadedBytes are the outputs of rewrites, also those that were never swapped in.
	UploadedBytes int64
	// RemovedBytes is the number of bytes by which compaction has shrunk the stored batches.
	RemovedBytes int64
	Running      int // partitions being compacted now
}
