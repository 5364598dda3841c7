package report

import (
	"strandline/internal/cluster"
	"strandline/internal/finding"
)

// ActivityWaitingAfterError is the TierCompaction.Activity of a partition whose last step has failed.
const ActivityWaitingAfterError = "waiting_after_error"

// TierCompaction is the state of log compaction for a partition's segments in the object store, as reported by its
// leader.
type TierCompaction struct {
	// LiveBytes, DeadBytes and UnindexedBytes add up to the total size of the stored batches.
	LiveBytes      int64          `json:"liveBytes"`
	DeadBytes      int64          `json:"deadBytes"`
	UnindexedBytes int64          `json:"unindexedBytes"`
	Tombstones     int64          `json:"tombstones"`
	IndexedOffset  cluster.Offset `json:"indexedOffset"`
	// UnreadableBatches counts batches with malformed records. Compaction keeps them whole and never erases their
	// records.
	UnreadableBatches int64 `json:"unreadableBatches,omitempty"`

	// Activity is a code for compaction's next step, or for why it is idle. Detail is the readable form.
	Activity string `json:"activity"`
	Detail   string `json:"detail"`
	// WaitSeconds is the time until compaction resumes. It is set only when compaction is waiting for a delay to expire.
	WaitSeconds *float64 `json:"waitSeconds,omitempty"`
	// OverdueSeconds is how long a superseded record may have outlived max.compaction.lag.ms.
	OverdueSeconds float64            `json:"overdueSeconds"`
	Failure        *CompactionFailure `json:"failure,omitempty"`

	Generation int64          `json:"generation"`
	Floor      cluster.Offset `json:"floor"`
	CleanPoint cluster.Offset `json:"cleanPoint"`
	PurgePoint cluster.Offset `json:"purgePoint"`
}

// LocalCompaction is the cleaner's latest measurement of an untiered partition.
type LocalCompaction struct {
	// LiveBytes, DeadBytes and UnindexedBytes add up to the total size of the segments below EndOffset.
	LiveBytes      int64          `json:"liveBytes"`
	DeadBytes      int64          `json:"deadBytes"`
	UnindexedBytes int64          `json:"unindexedBytes"`
	EndOffset      cluster.Offset `json:"endOffset"` // later records may not be compacted yet
}

// CompactionNotRequested is the Activity of a tiered topic that inherits cleanup.policy=compact from the broker's
// defaults.
const CompactionNotRequested = "not_requested"

// CompactionFailure is a compaction step that failed and is tried again.
type CompactionFailure struct {
	During     string  `json:"during"`           // the TierCompaction.Activity that failed
	Object     string  `json:"object,omitempty"` // the key of an object that could not be read
	Error      string  `json:"error"`
	AgeSeconds float64 `json:"ageSeconds"`
	Count      int     `json:"count"` // consecutive failures
	// Cause is the code of the store's fault, if Error reports one.
	Cause finding.Code `json:"cause,omitempty"`
}
