package request

import (
	"time"

	"strandline/internal/cluster"
)

// The requests in this file serve compaction in the tier. A partition's leader sends
// them. Each can be repeated, and each answer is nil.

// SwapSegments replaces adjacent live segments with one over the same offsets. It
// raises the partition's generation by one, and its floor to the output's end. An
// object that is not Rewritten repairs one segment and leaves the floor. Any replica may send that.
type SwapSegments struct {
	Partition   cluster.TopicPartition
	LeaderEpoch cluster.LeaderEpoch
	Inputs      []cluster.SegmentID // in offset order
	Output      cluster.SegmentID   // announced by StartSegment with Rewrite
	Object      ObjectSummary
	// FilteredAt is the position of the key index that filtered the output.
	FilteredAt cluster.Offset
}

// RecordCleanPoint records the progress of compaction in the tier. The stored clean point
// becomes the purge point once it is older than Wait by the controller's clock. If no
// clean point is pending after that, Offset becomes the next one.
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
