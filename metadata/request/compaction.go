package request

import (
	"slices"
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

// WholeLogs holds the replicas of compacted, tiered partitions that were in sync, and have then said that their own
// logs have all that the tier has.
type WholeLogs map[Replica]bool

// Lacking returns the first of a partition's replicas that is out of sync or has no whole log. Only if there is none may
// the partition do without its objects, whichever replica leads next.
func (w WholeLogs) Lacking(
	tp cluster.TopicPartition,
	replicas, isr []cluster.BrokerID,
) (_ cluster.BrokerID, found bool) {
	for _, id := range replicas {
		if !w[Replica{Partition: tp, Broker: id}] || !slices.Contains(isr, id) {
			return id, true
		}
	}
	return cluster.NoBroker, false
}

// ReplaceBackup discards the remote segments of a partition with whole logs, and has its leader import the log. The
// objects stay until a manifest names the new ones. It does nothing while an import runs. A recovery may send it too.
type ReplaceBackup struct {
	Partition   cluster.TopicPartition
	LeaderEpoch cluster.LeaderEpoch
	WholeLogs   WholeLogs
}

func (ReplaceBackup) isRequest()    {}
func (SwapSegments) isRequest()     {}
func (RecordCleanPoint) isRequest() {}
func (BeginImport) isRequest()      {}
