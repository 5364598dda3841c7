package consume

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	ops "strandline/admin/consume"
)

// gapWatch remembers what a read has asked for and printed, to tell which gaps of an archive it may have touched.
type gapWatch struct {
	asked   ops.Selection
	printed int64
	// These are the first and the last printed offset of each partition.
	first, last map[int32]int64
	// These describe the printed record with the lowest timestamp.
	oldestMillis    int64
	oldestPartition int32
}

func (w *gapWatch) notePrinted(r *kgo.Record) {
	if w.printed == 0 {
		w.first, w.last = map[int32]int64{}, map[int32]int64{}
	}
	if millis := r.Timestamp.UnixMilli(); w.printed == 0 || millis < w.oldestMillis {
		w.oldestMillis, w.oldestPartition = millis, r.Partition
	}
	if _, seen := w.first[r.Partition]; !seen {
		w.first[r.Partition] = r.Offset
	}
	w.last[r.Partition] = r.Offset
	w.printed++
}

// needed narrows the selection to what could have changed the output, given --count and --last.
func (w *gapWatch) needed(count, last int64) ops.Selection {
	needed := ops.Selection{Times: w.asked.Times}
	hasNewest := last > 0 && w.printed >= last
	if hasNewest {
		needed.Times.From = w.oldestMillis
	}
	for _, r := range w.asked.Ranges {
		if hasNewest && r.Partition == w.oldestPartition {
			r.From = w.first[r.Partition]
		}
		if count > 0 && w.printed >= count {
			r.End = w.last[r.Partition]
		}
		needed.Ranges = append(needed.Ranges, r)
	}
	return needed
}

// watchGaps notes what --offset and --until ask for. It does not go by the spans' starts, because a time in a gap stands
// for the offset after it. A reader that keeps waiting has no end at which it could fail, so it is warned now.
func (f *consumeFlags) watchGaps(ctx context.Context, topic string, spans map[int32]offsetSpan) {
	asked := ops.Selection{Times: ops.AllTimes}
	if f.from.Kind == client.AtTime {
		asked.Times.From = f.from.N
	}
	if f.to.Kind == client.AtTime {
		asked.Times.Until = f.to.N
	}
	for p, s := range spans {
		r := ops.Range{Partition: p, From: s.from, End: s.end + 1} // a gap is stored before the log passes it
		if f.from.Kind == client.AtTime {
			r.From = 0
		}
		if f.to.Kind == client.AtOffset {
			r.End = f.to.N
		}
		asked.Ranges = append(asked.Ranges, r)
	}
	f.gaps.asked = asked
	if !f.exitAtEnd && f.count == 0 && f.last == 0 && f.from.Kind != client.AtLatest {
		if missing, err := ops.DescribeGaps(ctx, f.Flags, topic, asked); err == nil && missing != "" {
			f.Notef("warning: %s", missing)
		}
	}
}

// watchGapsOfGroup notes what the group has yet to read.
func (f *consumeFlags) watchGapsOfGroup(from, ends map[int32]int64) {
	f.gaps.asked.Times = ops.AllTimes
	for p, end := range ends {
		f.gaps.asked.Ranges = append(f.gaps.asked.Ranges, ops.Range{Partition: p, From: from[p], End: end})
	}
}

// finishGaps returns the error that ended reading, or else whether the output may lack records because of a gap.
func (f *consumeFlags) finishGaps(ctx context.Context, topic string, readErr error) error {
	if readErr != nil || ctx.Err() != nil || len(f.gaps.asked.Ranges) == 0 {
		return readErr
	}
	switch missing, _ := ops.DescribeGaps(ctx, f.Flags, topic, f.gaps.needed(f.count, f.last)); {
	case missing == "":
	case f.acceptGap:
		f.Notef("warning: %s", missing)
	default:
		return fmt.Errorf("the output may be incomplete, because %s; --accept-gap accepts that", missing)
	}
	return nil
}
