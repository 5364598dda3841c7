package rules

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// GapCause says why a topic does not continue at a table's position.
type GapCause string

const (
	Expired    GapCause = "expired"     // the log start offset has passed the table's next offset
	Truncated  GapCause = "cut"         // the log has lost records that the table has
	Recreated  GapCause = "recreated"   // another topic has the name now
	Removed    GapCause = "removed"     // offsets that the table needs have no record, and may have held tombstones
	RolledBack GapCause = "rolled_back" // the table may have been rolled back to a snapshot with unknown offsets
	// SourceTruncated is Debezium's record of a TRUNCATE. It has no order with the records of other partitions.
	SourceTruncated GapCause = "truncate"
	// UnknownSchema is an envelope of Debezium whose schema id gives no schema. Its row could keep nothing of it (U7).
	UnknownSchema GapCause = "unknown_schema"
)

// Gap is a discontinuity between a table and its topic (T7). Offset is the next offset that the table needs, and Resume
// is where the log continues. A Recreated gap covers all partitions, and sets OldID and NewID instead. A RolledBack gap
// sets Snapshot to the current snapshot's oldest known ancestor, and Offsets to those of the last commit. An
// UnknownSchema gap runs from the first such record to the last one of a commit, and sets SchemaID to the first one's.
type Gap struct {
	Cause     GapCause `json:"cause"`
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Resume    int64    `json:"resume"`
	OldID     string   `json:"old_topic_id,omitempty"`
	NewID     string   `json:"new_topic_id,omitempty"`
	Snapshot  int64    `json:"snapshot_id,omitempty"`
	Offsets   []int64  `json:"offsets,omitempty"`
	SchemaID  int32    `json:"schema_id,omitempty"`
}

func (g Gap) String() string {
	switch g.Cause {
	case Expired:
		return fmt.Sprintf(
			"retention or a trim has deleted offsets %d to %d of partition %d before the table had them; the log starts at %d",
			g.Offset,
			g.Resume-1,
			g.Partition,
			g.Resume,
		)
	case Truncated:
		return fmt.Sprintf(
			"the log of partition %d was cut at offset %d, as by a recovery or restored disks, but the table has read up to %d; the offsets between get new records",
			g.Partition,
			g.Resume,
			g.Offset,
		)
	case Removed:
		return fmt.Sprintf(
			"compaction or a loss has removed records among offsets %d to %d of partition %d before the table had them; if one was a tombstone, the table does not show that its key is deleted",
			g.Offset,
			g.Resume-1,
			g.Partition,
		)
	case SourceTruncated:
		return fmt.Sprintf(
			"Debezium reports that the source table was truncated, at offset %d of partition %d; accepting that removes the earlier rows of this partition, and those of other partitions stay until another engine deletes them",
			g.Offset,
			g.Partition,
		)
	case UnknownSchema:
		text := fmt.Sprintf(
			"the value at offset %d of partition %d has the schema id %d, but there is no registry, or it has no usable schema with that id",
			g.Offset,
			g.Partition,
			g.SchemaID,
		)
		if last := g.Resume - 1; last > g.Offset {
			text += fmt.Sprintf("; more such values follow, up to offset %d", last)
		}
		return text
	case RolledBack:
		return fmt.Sprintf(
			"the table may have been rolled back: it descends from another engine's snapshot %d, whose ancestors have expired; rows before the offsets %v may be missing",
			g.Snapshot,
			g.Offsets,
		)
	default:
		return fmt.Sprintf(
			"the topic was deleted and created again: the table has topic id %s, and the cluster has %s; offsets begin again",
			g.OldID, g.NewID)
	}
}

// Effect says what accepting the gap does to the rows of a latest-value table. It is empty for other tables, and where
// String or Refusal says it.
func (g Gap) Effect(mode Mode) string {
	if !mode.KeepsLatest() {
		return ""
	}
	const reread = " from the log's start on, and then reads those records again; queries miss those rows until the writer has caught up"
	switch g.Cause {
	case Expired:
		return "keeps the outdated row of each key whose last update or deletion was in the gap"
	case Truncated:
		return "first commits a snapshot without the partition's rows" + reread
	case Removed, RolledBack:
		return "first commits a snapshot without the rows of all partitions" + reread
	case UnknownSchema:
		return "replaces the row of each such value's key with an empty one that has _error, even if the value is a deletion"
	default:
		return ""
	}
}

// Gaps is the error that stops copying because the topic does not continue at the table's stored offsets.
type Gaps []Gap

func (gaps Gaps) Error() string {
	const shown = 5
	var lines []string
	for _, g := range gaps[:min(len(gaps), shown)] {
		lines = append(lines, g.String())
	}
	if len(gaps) > shown {
		lines = append(lines, fmt.Sprintf("%d more partitions have a gap", len(gaps)-shown))
	}
	remedy := "Run once with --accept-gap to go on and record the gap in the table, or start a new table in another --warehouse"
	if slices.ContainsFunc(gaps, func(g Gap) bool { return g.Cause == UnknownSchema }) {
		remedy = "Name the right registry with --schema-registry. If the schema is lost for good, run once with --accept-gap"
	}
	return strings.Join(lines, "; ") + ". " + remedy
}

// Stop returns the error with which a table of this mode stops at the gaps. It says what accepting them would do.
func (gaps Gaps) Stop(mode Mode) error {
	var effects string
	for _, g := range gaps {
		if effect := g.Effect(mode); !strings.Contains(effects, effect) {
			effects += ". Accepting " + effect
		}
	}
	return Stopf("%w%s", gaps, effects)
}

// Refusal returns the error with which a table of this mode stops although the operator accepts the gaps, or nil.
// The keys of a new topic say nothing about the rows from the old one, so a latest-value table cannot go on.
func (gaps Gaps) Refusal(mode Mode) error {
	for _, g := range gaps {
		if g.Cause == Recreated && mode.KeepsLatest() {
			return Stopf("%s. A latest-value table cannot go on; start a new table with --table or in another --warehouse", g)
		}
	}
	return nil
}

// TopicState is the state of a topic. Its slices are indexed by partition.
type TopicState struct {
	TopicID string
	Starts  []int64
	Ends    []int64 // the last stable offsets
	Epochs  []int32 // the current leader epochs
}

// Gaps compares p with the topic's id, offsets and leader epochs, and returns any discontinuities. It can miss a
// truncated log that has grown past p again; only a fetch from the leader detects that.
func (p Position) Gaps(log TopicState) (gaps Gaps) {
	if p.TopicID != log.TopicID {
		return Gaps{{Cause: Recreated, OldID: p.TopicID, NewID: log.TopicID}}
	}
	p = p.WithPartitions(len(log.Starts))
	for i, start := range log.Starts {
		switch offset, end := p.Offsets[i], log.Ends[i]; {
		case offset < start:
			gaps = append(gaps, Gap{Cause: Expired, Partition: int32(i), Offset: offset, Resume: start})
		case offset > end || p.Epochs[i] > log.Epochs[i]:
			gaps = append(gaps, Gap{Cause: Truncated, Partition: int32(i), Offset: offset, Resume: min(offset, end)})
		}
	}
	return gaps
}

// AfterGaps returns the position at which copying resumes once the gaps are accepted.
func (p Position) AfterGaps(gaps Gaps, log TopicState) Position {
	p = p.WithPartitions(len(log.Starts))
	for _, g := range gaps {
		if g.Cause == Recreated {
			return StartPosition(log.TopicID, log.Starts)
		}
		p.Offsets[g.Partition] = g.Resume
		p.Epochs[g.Partition] = NoEpoch
		p.Sums[g.Partition] = 0
	}
	return p
}

// FindTruncation returns the offset in [start, end] from which the log's records are missing from the table.
// tableHasFirstRecord reports whether the first log record in [from, to) exists and is in the table. The search runs
// backwards from end, because old rows may have been deleted. Deleted rows can only make the result too low.
func FindTruncation(start, end int64, tableHasFirstRecord func(from, to int64) (bool, error)) (int64, error) {
	for step := int64(1); start < end; step = min(2*step, end) {
		at := max(end-step, start+(end-start)/2)
		switch found, err := tableHasFirstRecord(at, end); {
		case err != nil:
			return 0, err
		case found:
			start = at + 1
		default:
			end = at
		}
	}
	return end, nil
}

// Cleanup holds a topic's cleanup.policy and delete.retention.ms.
type Cleanup struct {
	Compacted   bool
	TombstoneMs int64
}

// HasEveryTombstone reports whether compaction cannot yet have removed a tombstone after the position: any such
// tombstone was written after CompleteMs and is still retained. Missing offsets can then only be superseded records.
func (p Position) HasEveryTombstone(c Cleanup, now time.Time) bool {
	return c.Compacted && now.UnixMilli()-p.CompleteMs < min(c.TombstoneMs, cmp.Or(p.TombstoneMs, c.TombstoneMs))
}

// WithCleanup returns p with TombstoneMs updated from the topic's delete.retention.ms. An increase applies only if the
// table has caught up since the last commit, because raising the setting does not restore removed tombstones.
func (p Position) WithCleanup(c Cleanup, committed Position) Position {
	if c.Compacted && (p.TombstoneMs == 0 || c.TombstoneMs < p.TombstoneMs || p.CompleteMs > committed.CompleteMs) {
		p.TombstoneMs = max(c.TombstoneMs, 1)
	}
	return p
}

// StopError is a failure that retrying cannot fix. Its text names the remedy.
type StopError struct{ Err error }

func (e *StopError) Error() string { return e.Err.Error() }
func (e *StopError) Unwrap() error { return e.Err }

// Stopf returns a StopError.
func Stopf(format string, args ...any) error { return &StopError{fmt.Errorf(format, args...)} }
