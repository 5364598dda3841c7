package partition

import (
	"fmt"
	"sync/atomic"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// replica is what every part of a Partition needs: its identity, its log, its role and its settings. It checks roles
// and words errors.
type replica struct {
	cfg  Config
	name string // topic-partition, for messages
	log  swappableLog

	// traffic is allocated apart, because the load's tracker keeps it for load.window.ms after the last write.
	traffic *Traffic

	role     atomic.Pointer[role]
	settings atomic.Pointer[config.Topic]
	offline  atomic.Pointer[offlineError]
}

// init sets the replica up, without a role.
func (rep *replica) init(cfg Config) {
	rep.cfg = cfg
	rep.name = fmt.Sprintf("%s-%d", cfg.Topic, cfg.TopicPartition.Partition)
	rep.log.current.Store(cfg.Log)
	if cfg.Settings.Attach.ReadOnly() {
		rep.log.attached = &attachedOffsets{}
	}
	rep.traffic = new(Traffic)
	rep.traffic.Load.Start(cfg.Load)
	rep.settings.Store(&rep.cfg.Settings)
	rep.role.Store(&role{Leadership: Leadership{Leader: cluster.NoBroker, LeaderEpoch: cluster.NoLeaderEpoch}})
}

// TopicPartition returns the topic id and the partition index.
func (rep *replica) TopicPartition() cluster.TopicPartition { return rep.cfg.TopicPartition }

// Topic returns the topic's name.
func (rep *replica) Topic() string { return rep.cfg.Topic }

// Settings returns the topic's effective configuration.
func (rep *replica) Settings() config.Topic { return *rep.settings.Load() }

// attached reports whether the topic is followed or frozen. A branch has an ordinary log.
func (rep *replica) attached() bool { return rep.log.attached != nil }

// LogStartOffset returns the first offset that a client may read.
func (rep *replica) LogStartOffset() cluster.Offset { return rep.log.StartOffset() }

// LocalLogStartOffset returns the first offset on this replica's disk.
func (rep *replica) LocalLogStartOffset() cluster.Offset { return rep.log.LocalStartOffset() }

// LogEndOffset returns the next offset to be written.
func (rep *replica) LogEndOffset() cluster.Offset { return rep.log.EndOffset() }

// FlushedOffset returns the offset below which all records are synced to disk. It is checkpointed as the recovery
// point.
func (rep *replica) FlushedOffset() cluster.Offset { return rep.log.FlushedOffset() }

// ActiveBase is the base offset of the segment that is being written.
func (rep *replica) ActiveBase() cluster.Offset { return rep.log.ActiveBase() }

// LocalBytes is the size of the local segments together.
func (rep *replica) LocalBytes() int64 { return rep.log.Bytes() }

// CompactedTombstonesBelow is one past the highest offset of a tombstone or
// transaction marker that compaction may have removed, 0 where none was; see
// locallog.Log.
func (rep *replica) CompactedTombstonesBelow() cluster.Offset {
	return rep.log.CompactedTombstonesBelow()
}

// CompactionBasis returns the records on which the compaction of this log has relied.
func (rep *replica) CompactionBasis() CompactionBasis { return rep.log.raw().CompactionBasis() }

// MissingBasis returns the log's compaction basis if the log ends below it, and the zero value otherwise. Until the
// replica has fetched those records, it has neither the old nor the new value of some keys.
func (rep *replica) MissingBasis() CompactionBasis {
	basis, end := rep.log.raw().CompactionBasis(), rep.log.EndOffset()
	if basis.End <= end || rep.log.StartOffset() >= end {
		return CompactionBasis{}
	}
	return basis
}

// CompactionBasis names the records because of which compaction has removed older ones from a log.
type CompactionBasis = locallog.CompactionBasis

// EpochAt returns the leader epoch of the record at an offset, or false if the log has
// none there.
func (rep *replica) EpochAt(o cluster.Offset) (cluster.LeaderEpoch, bool) {
	if o < rep.log.StartOffset() || o >= rep.log.EndOffset() {
		return cluster.NoLeaderEpoch, false
	}
	return rep.log.EpochAt(o)
}

// lastRecordEpoch returns the leader epoch of the last record in [start, end), or NoLeaderEpoch if there is none.
func (rep *replica) lastRecordEpoch(start, end cluster.Offset) cluster.LeaderEpoch {
	if epoch, ok := rep.log.EpochAt(end - 1); ok && start < end {
		return epoch
	}
	return cluster.NoLeaderEpoch
}

// Damage is a range of offsets that the local log cannot serve.
type Damage = locallog.Damage

// HasDamagedSegment is also true for what Damage leaves out, which counts again if the tier is switched off.
func (rep *replica) HasDamagedSegment() bool { return len(rep.log.raw().Damage()) > 0 }

// TrimPoint returns the lowest log start offset at which the damage does no more harm. Uploads and compaction need
// whole segments.
func (rep *replica) TrimPoint(d Damage) cluster.Offset {
	if settings := rep.settings.Load(); settings.Tiered || settings.CleanupPolicy.Compact() {
		return d.SegmentNext
	}
	return d.To
}

// RefetchPoint returns the offset at which Refetch(from) would truncate the log.
func (rep *replica) RefetchPoint(from cluster.Offset) cluster.Offset {
	return rep.log.raw().TruncationPoint(from)
}
