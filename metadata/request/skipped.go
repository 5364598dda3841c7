package request

import (
	"cmp"
	"slices"

	"strandline/internal/cluster"
)

// maxSkippedRanges bounds SkippedOffsets, because a source can overtake a slow mirror again and again.
const maxSkippedRanges = 32

// OffsetRange is the offsets in [From, To).
type OffsetRange struct{ From, To cluster.Offset }

// SkippedOffsets holds the offsets of a mirror partition that its source deleted before they were copied. They are
// ranges, so that a repeated report counts once. The methods do not change their receiver.
type SkippedOffsets struct {
	// Earlier counts the skipped offsets in [EarlierFrom, EarlierEnd), whose ranges are no longer kept.
	Earlier     int64
	EarlierFrom cluster.Offset `json:",omitempty"`
	EarlierEnd  cluster.Offset
	Ranges      []OffsetRange // sorted, with gaps between them
}

// Count returns the number of skipped offsets.
func (s SkippedOffsets) Count() int64 {
	count := s.Earlier
	for _, r := range s.Ranges {
		count += int64(r.To - r.From)
	}
	return count
}

// With returns the union of s and more.
func (s SkippedOffsets) With(more ...OffsetRange) SkippedOffsets {
	all := slices.Concat(s.Ranges, more)
	slices.SortFunc(all, func(a, b OffsetRange) int { return cmp.Compare(a.From, b.From) })
	s.Ranges = nil
	for _, r := range all {
		// The part of r below EarlierEnd is cut off below, so the earlier offsets must reach down to its start.
		if r.From < r.To { // a recovery can put the log's end before the earlier gaps
			s.EarlierFrom = min(s.EarlierFrom, r.From)
		}
		r.From = max(r.From, s.EarlierEnd)
		last := len(s.Ranges) - 1
		switch {
		case r.From >= r.To:
		case last >= 0 && r.From <= s.Ranges[last].To:
			s.Ranges[last].To = max(s.Ranges[last].To, r.To)
		default:
			s.Ranges = append(s.Ranges, r)
		}
	}
	for len(s.Ranges) > maxSkippedRanges {
		oldest := s.Ranges[0]
		if s.Earlier == 0 {
			s.EarlierFrom = oldest.From
		}
		s.Earlier += int64(oldest.To - oldest.From)
		s.EarlierEnd = oldest.To
		s.Ranges = s.Ranges[1:]
	}
	return s
}

// Below returns s with its ranges cut off at end.
func (s SkippedOffsets) Below(end cluster.Offset) SkippedOffsets {
	var kept []OffsetRange
	for _, r := range s.Ranges {
		if r.From < end {
			kept = append(kept, OffsetRange{From: r.From, To: min(r.To, end)})
		}
	}
	s.Ranges = kept
	if end < s.EarlierEnd { // nobody knows how many of the earlier offsets lie below end, so this is the most
		s.EarlierFrom, s.EarlierEnd = min(s.EarlierFrom, end), end
		s.Earlier = min(s.Earlier, int64(end-s.EarlierFrom))
	}
	return s
}

// NoteSkippedOffsets changes the SkippedOffsets of a mirror partition. Only the partition's current leader may send it.
// It can be repeated. The answer is nil.
type NoteSkippedOffsets struct {
	Partition   cluster.TopicPartition
	LeaderEpoch cluster.LeaderEpoch
	Add         []OffsetRange
	// WithdrawFrom, unless it is cluster.NoOffset, says that the offsets from there on can be copied after all.
	WithdrawFrom cluster.Offset
}

func (NoteSkippedOffsets) isRequest() {}
