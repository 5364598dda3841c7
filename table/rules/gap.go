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
	// NotCopied is a gap of an archive: its source deleted the offsets before they were copied.
	NotCopied GapCause = "not_copied"
	// SourceTruncated is Debezium's record of a TRUNCATE. It has no order with the records of other partitions.
	SourceTruncated GapCause = "truncate"
	// UnknownSchema is an envelope of Debezium whose schema id gives no schema. Its row could keep nothing of it (U7).
	UnknownSchema GapCause = "unknown_schema"
	OtherRegistry GapCause = "registry" // the registry lacks the table's KnownSchema

	// After these, Debezium's changes may no longer find the rows that they replace (D2).
	OtherKeyForm   GapCause = "key_form"
	OtherEventForm GapCause = "event_form"
	NewPartition   GapCause = "new_partition"
	MovedKey       GapCause = "moved_key"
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
	// Compared says that a Comparison has found the cut. Resume is then the first offset that differs.
	Compared bool `json:"compared,omitempty"`
	// Was and Is are the table's form and the record's.
	Was string `json:"was,omitempty"`
	Is  string `json:"is,omitempty"`
}

// GapAt returns a gap that consists of one record.
func GapAt(cause GapCause, r Row) Gap {
	return Gap{Cause: cause, Partition: r.Partition, Offset: r.Offset, Resume: r.Offset + 1}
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
		if g.Compared {
			return fmt.Sprintf(
				"the log of partition %d was cut, as by a recovery or restored disks: the table has read up to offset %d, but differs from the log at offset %d",
				g.Partition,
				g.Offset,
				g.Resume,
			)
		}
		return fmt.Sprintf(
			"the log of partition %d was cut at offset %d, as by a recovery or restored disks, but the table has read up to %d; the offsets between get new records",
			g.Partition,
			g.Resume,
			g.Offset,
		)
	case Removed:
		return fmt.Sprintf(
			"compaction, an erasure or a loss has removed records among offsets %d to %d of partition %d before the table had them; if one was a tombstone, the table does not show that its key is deleted",
			g.Offset,
			g.Resume-1,
			g.Partition,
		)
	case NotCopied:
		return fmt.Sprintf(
			"the archive has a gap at offsets %d to %d of partition %d, because its source deleted records before they were copied",
			g.Offset,
			g.Resume-1,
			g.Partition,
		)
	case SourceTruncated:
		return fmt.Sprintf(
			"Debezium reports that the source table was truncated, at offset %d of partition %d; accepting that removes the earlier rows of this partition, and those of other partitions stay",
			g.Offset,
			g.Partition,
		)
	case UnknownSchema:
		text := fmt.Sprintf(
			"the value at offset %d of partition %d has the schema id %d, but there is no registry, or it has no schema with that id that fits the value",
			g.Offset,
			g.Partition,
			g.SchemaID,
		)
		if last := g.Resume - 1; last > g.Offset {
			text += fmt.Sprintf("; more such values follow, up to offset %d", last)
		}
		return text
	case OtherRegistry:
		return fmt.Sprintf(
			"the registry lacks the schema that the table has read under the id %d, so it may be another registry, whose schemas would put values into the wrong columns",
			g.SchemaID,
		)
	case OtherKeyForm:
		return fmt.Sprintf(
			"the key at offset %d of partition %d has another form (%s) than the table's keys (%s), as after ALTER of the primary key or with another key.converter, so changes no longer find their rows",
			g.Offset,
			g.Partition,
			g.Is,
			g.Was,
		)
	case OtherEventForm:
		return fmt.Sprintf(
			"the table's events were %s, but from offset %d of partition %d on they are %s; the connector's transforms have changed, or another producer writes to the topic",
			g.Was,
			g.Offset,
			g.Partition,
			g.Is,
		)
	case NewPartition:
		return fmt.Sprintf(
			"the topic has the new partition %d, so keys move to other partitions, where changes do not find their rows",
			g.Partition,
		)
	case MovedKey:
		return fmt.Sprintf(
			"the key at offset %d of partition %d is in another partition too, as after partitions were added, so changes do not find its row",
			g.Offset,
			g.Partition,
		)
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
	case Expired, NotCopied:
		return "keeps the outdated row of each key whose last update or deletion was in the gap, and leaves out the keys that occur only there"
	case OtherKeyForm, NewPartition, MovedKey:
		return "keeps outdated and deleted rows beside the new ones"
	case OtherEventForm:
		return "reads the events in their new form"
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

// With adds a gap. A commit records one gap for each cause and partition, however many records it has.
func (gaps Gaps) With(gap Gap) Gaps {
	i := slices.IndexFunc(gaps, func(g Gap) bool { return g.Cause == gap.Cause && g.Partition == gap.Partition })
	if i < 0 {
		return append(gaps, gap)
	}
	gaps[i].Resume = gap.Resume
	return gaps
}

// Cover reports whether the gaps have both ends of a hole.
func (gaps Gaps) Cover(hole Gap) bool {
	has := func(offset int64) bool {
		return slices.ContainsFunc(gaps, func(g Gap) bool { return g.Offset <= offset && offset < g.Resume })
	}
	return has(hole.Offset) && has(hole.Resume-1)
}

// Has reports whether a gap has one of the causes.
func (gaps Gaps) Has(causes ...GapCause) bool {
	return slices.ContainsFunc(gaps, func(g Gap) bool { return slices.Contains(causes, g.Cause) })
}

func (gaps Gaps) Error() string { return gaps.describe() + ". " + gaps.remedy(History) }

func (gaps Gaps) describe() string {
	const shown = 5
	var lines []string
	for _, g := range gaps[:min(len(gaps), shown)] {
		lines = append(lines, g.String())
	}
	if len(gaps) > shown {
		lines = append(lines, fmt.Sprintf("%d more partitions have a gap", len(gaps)-shown))
	}
	return strings.Join(lines, "; ")
}

func (gaps Gaps) remedy(mode Mode) string {
	remedy := "Run once with --accept-gap to go on and record the gap in the table"
	ofRegistry := gaps.Has(UnknownSchema, OtherRegistry)
	if ofRegistry {
		remedy = "Name the right registry with --schema-registry. If the schema is lost for good, run once with --accept-gap"
	}
	switch {
	case mode == Debezium && (ofRegistry || gaps.Has(RolledBack)):
		return remedy + ". To make the table equal its database after that, " + RepairRemedy
	case mode == Debezium:
		return "To make the table equal its database, " + RepairRemedy +
			". Or run once with --accept-gap to go on and record the gap in the table"
	case ofRegistry:
		return remedy
	}
	return remedy + ", or start a new table in another --warehouse"
}

// Stop returns the error with which a table of this mode stops at the gaps. It says what accepting them would do.
func (gaps Gaps) Stop(mode Mode) error {
	var effects string
	for _, g := range gaps {
		if effect := g.Effect(mode); !strings.Contains(effects, effect) {
			effects += ". Accepting " + effect
		}
	}
	return Stopf("%s. %s%s", gaps.describe(), gaps.remedy(mode), effects)
}

// Refusal returns the error with which a table of this mode stops although the operator accepts the gaps, or nil.
// The keys of a new topic say nothing about the rows from the old one, so a latest-value table cannot go on.
func (gaps Gaps) Refusal(mode Mode) error {
	for _, g := range gaps {
		const remedy = "A latest-value table cannot go on; start a new table with --table or in another --warehouse"
		switch {
		case g.Cause == Recreated && mode == Debezium:
			return Stopf("%s. %s. To give that table all rows, %s", g, remedy, RepairRemedy)
		case g.Cause == Recreated && mode == Latest:
			return Stopf("%s. %s", g, remedy)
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
		switch g.Cause {
		case Recreated:
			return p.restart(log.TopicID, log.Starts)
		case OtherRegistry:
			p.Schema = KnownSchema{}
			p.Revision++
		case NewPartition, MovedKey:
			p.Source.Partitions = len(log.Starts)
			p.Source.WatchesMoves = false
			p.Source.Moved = nil
			p.Revision++
		default:
			p.restartAt(g.Partition, g.Resume)
		}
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

// Cleanup holds a topic's cleanup.policy, delete.retention.ms and retention.ms.
type Cleanup struct {
	Compacted   bool
	TombstoneMs int64
	Deletes     bool
	RetentionMs int64
}

// MayHaveExpired reports whether retention may have deleted a record with this timestamp because of its age.
func (c Cleanup) MayHaveExpired(timestampMs int64, now time.Time) bool {
	return c.Deletes && c.RetentionMs >= 0 && now.UnixMilli()-timestampMs > c.RetentionMs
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
