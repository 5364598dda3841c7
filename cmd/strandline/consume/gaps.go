package consume

import (
	"context"
	"fmt"

	"strandline/admin/client"
	ops "strandline/admin/consume"
)

// gapWatch remembers what a read has asked for and printed, to tell which gaps of an archive it may have touched.
type gapWatch struct {
	asked   ops.Selection
	missing string // why the selection may lack records, or ""
	printed int64
	// These are the first and the last printed offset of each partition.
	first, last map[int32]int64
	// These describe the printed record with the lowest timestamp.
	oldestMillis    int64
	oldestPartition int32
}

func (w *gapWatch) notePrinted(r recordPosition) {
	if w.printed == 0 {
		w.first, w.last = map[int32]int64{}, map[int32]int64{}
	}
	if w.printed == 0 || r.millis < w.oldestMillis {
		w.oldestMillis, w.oldestPartition = r.millis, r.partition
	}
	if _, seen := w.first[r.partition]; !seen {
		w.first[r.partition] = r.offset
	}
	w.last[r.partition] = r.offset
	w.printed++
}

// needed narrows the selection to what could have changed the output, given --count and --last.
func (w *gapWatch) needed(count, last int64) ops.Selection {
	needed := ops.Selection{Times: w.asked.Times}
	hasNewest := last > 0 && w.printed >= last
	if hasNewest {
		// A lost record that is older than all the printed ones would not have been among the newest.
		needed.Times.From = w.oldestMillis
	}
	for _, r := range w.asked.Ranges {
		if hasNewest && r.Partition == w.oldestPartition {
			r.From = w.first[r.Partition]
		}
		if count > 0 && w.printed >= count {
			// A gap after the last printed record has cost the output nothing.
			r.End = w.last[r.Partition]
		}
		needed.Ranges = append(needed.Ranges, r)
	}
	return needed
}

// watchGaps looks for gaps in what --offset and --until ask for. The span of a time will not do, because a time in a
// gap stands for the offset after it.
func (f *consumeFlags) watchGaps(ctx context.Context, topic string, spans map[int32]offsetSpan) {
	asked := ops.Selection{Times: ops.AllTimes}
	if f.from.Kind == client.AtTime {
		asked.Times.From = f.from.N
	}
	if f.to.Kind == client.AtTime {
		asked.Times.Until = f.to.N
	}
	for p, s := range spans {
		if f.from.Kind == client.AtTime {
			s.from = 0
		}
		asked.Ranges = append(asked.Ranges, f.rangeToWatch(p, s))
	}
	f.findGaps(ctx, topic, asked)
}

// rangeToWatch returns the offsets at which a gap concerns a read of the span.
func (f *consumeFlags) rangeToWatch(partition int32, s offsetSpan) ops.Range {
	end := s.end + 1 // a gap is stored before the log passes it, and the log of a deleted source topic never does
	if f.to.Kind == client.AtOffset {
		end = f.to.N
	}
	return ops.Range{Partition: partition, From: s.from, End: end}
}

// watchGapsOfGroup looks for gaps in what the group has yet to read.
func (f *consumeFlags) watchGapsOfGroup(
	ctx context.Context,
	topic string,
	unread map[int32]offsetSpan,
	byTime map[int32]bool,
) {
	asked := ops.Selection{Times: ops.AllTimes}
	for p, s := range unread {
		if byTime[p] { // a time in a gap stands for the offset after it
			s.from--
		}
		asked.Ranges = append(asked.Ranges, f.rangeToWatch(p, s))
	}
	f.findGaps(ctx, topic, asked)
}

// findGaps asks before the read, because the bootstrap broker may be gone after a long one. A reader that keeps waiting
// has no end at which it could fail, so it is warned now.
func (f *consumeFlags) findGaps(ctx context.Context, topic string, asked ops.Selection) {
	ends := f.exitAtEnd || f.count > 0
	onlyNew := f.last > 0 || (f.from.Kind == client.AtLatest && f.group == "")
	// Such a reader has asked for no range of the past.
	if !ends && onlyNew {
		return
	}
	missing, err := ops.DescribeGaps(ctx, f.Flags, topic, asked)
	if ends {
		f.gaps.asked, f.gaps.missing = asked, missing
	} else if err == nil && missing != "" {
		f.Notef("warning: %s", missing)
	}
}

// finishGaps returns the error that ended reading, or else whether the output may lack records because of a gap.
func (f *consumeFlags) finishGaps(ctx context.Context, topic string, readErr error) error {
	missing := f.gaps.missing
	if readErr != nil || ctx.Err() != nil || missing == "" {
		return readErr
	}
	if f.count > 0 || f.last > 0 {
		missing, _ = ops.DescribeGaps(ctx, f.Flags, topic, f.gaps.needed(f.count, f.last)) // an error is in the text
	}
	switch {
	case missing == "":
	case f.acceptGap:
		f.Notef("warning: %s", missing)
	default:
		return fmt.Errorf("the output may be incomplete, because %s; --accept-gap accepts that", missing)
	}
	return nil
}
