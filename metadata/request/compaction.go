package request

import (
	"time"

	"strandline/internal/cluster"
)

// The requests in this file serve compaction in the tier. A partition's leader sends
// them. Each can be repeated, and each answer is nil.

// SwapSegments replaces adjacent live segments with one that covers the same offsets. It increments the Generation in
// the partition's catalog summary, and raises its Floor to the new segment's end. If Object.Rewritten is false, the
// request instead repairs a single segment: Floor is unchanged, and any replica may send it.
type SwapSegments struct {
	Partition   cluster.TopicPartition
	LeaderEpoch cluster.LeaderEpoch
	Inputs      []cluster.SegmentID // in offset order
	Output      cluster.SegmentID   // announced by StartSegment with Rewrite
	Object      ObjectSummary
	// FilteredAt is the log offset that the key index had reached when compaction wrote the output.
	FilteredAt cluster.Offset
}

// RecordCleanPoint records the offset up to which the remote log is compacted (the clean point). Once the stored
// clean point is older than Wait by the controller's clock, it becomes the purge point, below which tombstones
// may be removed. Offset is stored only if no earlier clean point is still waiting.
type RecordCleanPoint struct {
	Partition   cluster.TopicPartition
	LeaderEpoch cluster.LeaderEpoch
	Offset      cluster.Offset
	Wait        time.Duration
}

// BeginImport discards the partition's remote segments, so that the leader can upload
// its own compacted log from Base to End. Readers see an empty tier until then.
type BeginImport struct {
	Partition   cluster.TopicPartition
	LeaderEpoch cluster.LeaderEpoch
	Base        cluster.Offset // where the first upload starts; the leader has every record from here on
	End         cluster.Offset // the leader's log end offset
}

func (SwapSegments) isRequest()     {}
func (RecordCleanPoint) isRequest() {}
func (BeginImport) isRequest()      {}
