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
	Recording Activity = "recording" // recording in the catalog how far the partition is fully compacted
)

// Activities in which compaction is waiting.
const (
	Starting Activity = "starting" // this leader has not examined the partition yet
	Disabled Activity = "disabled" // log.cleaner.enable is false, or log.cleaner.threads is 0
	// paused by a recovery, or the metadata may be older than the store
	Paused            Activity = "paused"
	WaitingForUpload  Activity = "upload"              // a rewrite needs more of the log in the store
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
	// LiveBytes, DeadBytes and UnindexedBytes sum to the size of the batches in all live objects. DeadBytes estimates
	// the bytes that compaction could remove, and UnindexedBytes covers the objects not yet in the key index.
	LiveBytes, DeadBytes, UnindexedBytes int64
	// Tombstones counts the indexed tombstones that are their key's latest record.
	Tombstones int64
	// UnreadableBatches counts the indexed batches with malformed records, which older builds accepted. Compaction
	// keeps these batches unchanged, so their values are not erased.
	UnreadableBatches int64
	// Indexed is the end of the indexed records.
	Indexed cluster.Offset

	Activity Activity
	// Detail is a human-readable explanation of Activity.
	Detail string
	// Until is when the current wait ends. It is zero if Activity is not a timed wait.
	Until time.Time

	// Failure is the most recent failure. It is reset to nil once the failed work has succeeded or is no longer needed.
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
