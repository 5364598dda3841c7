package mirror

import (
	"slices"
	"time"

	"strandline/internal/cluster"
)

// PartitionState is what the leader of a mirror partition knows about its copy.
type PartitionState struct {
	Mirror        string         `json:"mirror"`
	Topic         string         `json:"topic"`
	Partition     int32          `json:"partition"`
	HighWatermark cluster.Offset `json:"highWatermark"`
	LogStart      cluster.Offset `json:"logStart"`
	LogEnd        cluster.Offset `json:"logEnd"`
	// SourceEnd is the source's high watermark as last seen, and Lag its distance from ours. Both are -1 if this
	// leader has had no answer yet.
	SourceEnd cluster.Offset `json:"sourceEnd"`
	Lag       int64          `json:"lag"`
	// LagSeconds also grows while the source does not answer. It is -1 if this leader has never tried to copy.
	LagSeconds float64 `json:"lagSeconds"`
	// StalledSeconds is Progress.Stalled.
	StalledSeconds float64 `json:"stalledSeconds,omitempty"`
	// SyncedAt is the latest moment whose source end is committed here. It is zero if this leader knows none.
	SyncedAt time.Time `json:"syncedAt,omitzero"`
	// Compared says that the last record was compared with the source, and no fetch has failed since (M4).
	Compared bool `json:"compared"`
	// LogStartConfirmed says that the log start has reached the source's, and that an election cannot lower it.
	LogStartConfirmed bool `json:"logStartConfirmed"`
	// Undeleted counts the offsets that the source has brought back after this log had followed their deletion.
	Undeleted int64 `json:"undeleted,omitempty"`
	// Skipped counts the offsets that the source deleted before they were copied, whether stored or not.
	Skipped  int64     `json:"skipped,omitempty"`
	Reason   string    `json:"reason,omitempty"` // why the partition waits; it names no topic
	OpenTxns []OpenTxn `json:"openTxns,omitempty"`
}

// OpenTxn is a transaction of the source whose marker has not been copied.
type OpenTxn struct {
	ProducerID cluster.ProducerID `json:"producerId"` // as the source knows it
	First      cluster.Offset     `json:"first"`
	Since      time.Time          `json:"since"` // when the leader first saw it
}

// Hanging reports whether the transaction has outlasted Kafka's default transaction.max.timeout.ms.
func (t OpenTxn) Hanging(now time.Time) bool { return now.Sub(t.Since) > 15*time.Minute }

const (
	// sourceEndValidFor is how long an observed source end counts as the current one.
	sourceEndValidFor = 5 * time.Second
	maxPendingEnds    = 32
)

// Progress tracks how far in time a partition is behind its source. It uses the moments at which the source's ends
// were observed, because producers may give records any timestamp. The zero value has observed nothing.
type Progress struct {
	latest   observedEnd
	pending  []observedEnd // not yet committed here, in rising order
	syncedAt time.Time
	// committed is the partition's own high watermark, with the last observation before it got there.
	committed observedEnd
}

type observedEnd struct {
	offset cluster.Offset
	at     time.Time
}

// Observe records that the source's high watermark was at most end at the given time.
func (p *Progress) Observe(end cluster.Offset, at time.Time) {
	p.latest = observedEnd{end, at}
	p.pending = slices.DeleteFunc(p.pending, func(e observedEnd) bool { return e.offset >= end })
	if len(p.pending) == maxPendingEnds {
		// Dropping an observation can only overstate the lag. Drop the one whose neighbours are closest in time.
		span := func(i int) time.Duration { return p.pending[i+1].at.Sub(p.pending[i-1].at) }
		drop := 1
		for i := 2; i < len(p.pending)-1; i++ {
			if span(i) < span(drop) {
				drop = i
			}
		}
		p.pending = slices.Delete(p.pending, drop, drop+1)
	}
	p.pending = append(p.pending, p.latest)
}

// Commit records the partition's own high watermark.
func (p *Progress) Commit(highWatermark cluster.Offset) {
	if highWatermark > p.committed.offset {
		p.committed = observedEnd{highWatermark, p.latest.at}
	}
	for len(p.pending) > 0 && p.pending[0].offset <= highWatermark {
		p.syncedAt = p.pending[0].at
		p.pending = slices.Delete(p.pending, 0, 1)
	}
}

// SyncedAt returns the latest moment whose source end is committed, or the zero time.
func (p *Progress) SyncedAt() time.Time { return p.syncedAt }

// SourceEnd returns the source end that was observed last, or NoOffset.
func (p *Progress) SourceEnd() cluster.Offset {
	if p.latest.at.IsZero() {
		return cluster.NoOffset
	}
	return p.latest.offset
}

// Lag returns the time since SyncedAt, or 0 if the current source end is committed. Until a first source end is
// committed, it returns the time since the copy began.
func (p *Progress) Lag(began, now time.Time) time.Duration {
	switch {
	case p.syncedAt.IsZero():
		return now.Sub(began)
	case len(p.pending) == 0 && now.Sub(p.syncedAt) < sourceEndValidFor:
		return 0
	}
	return now.Sub(p.syncedAt)
}

// Stalled returns for how long the copy has neither advanced nor been known to be caught up. Unlike Lag, it is short
// while a backlog is being copied.
func (p *Progress) Stalled(began, now time.Time) time.Duration {
	return min(now.Sub(began), now.Sub(p.syncedAt), now.Sub(p.committed.at))
}

// TombstoneWindow returns how long a compacted topic may stay behind its source before a gap stops it. If
// deleteRetention is shorter than that, any gap causes a comparison of the whole partition.
func TombstoneWindow(deleteRetention time.Duration) time.Duration {
	return max(deleteRetention, 10*time.Minute)
}
