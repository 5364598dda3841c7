package consume

import (
	"cmp"
	"math"
	"slices"
)

// recordPosition identifies a record without holding its data.
type recordPosition struct {
	partition      int32
	offset, millis int64
}

// spansOfNewestRecords returns the offset range of each partition that holds the topic's newest n records. Compaction
// leaves gaps between offsets, so it reads backwards in growing ranges until each partition has yielded n records or is
// exhausted.
func spansOfNewestRecords(
	logs map[int32]offsetSpan, n int64, read func(windows map[int32]offsetSpan, take func(recordPosition)) error,
) (map[int32]offsetSpan, error) {
	var marks []recordPosition
	found := map[int32]int64{}
	scanned := map[int32]int64{}
	spans := map[int32]offsetSpan{}
	for {
		windows := map[int32]offsetSpan{}
		for p, log := range logs {
			spans[p] = offsetSpan{log.end, log.end}
			if end := log.end - scanned[p]; found[p] < n && end > log.from {
				size := min(max(n, 3*scanned[p]), end-log.from)
				windows[p] = offsetSpan{end - size, end}
				scanned[p] += size
			}
		}
		if len(windows) == 0 {
			break
		}
		err := read(windows, func(r recordPosition) {
			marks = append(marks, r)
			found[r.partition]++
		})
		if err != nil {
			return nil, err
		}
	}
	sortNewestFirst(marks)
	for _, m := range marks[:min(n, int64(len(marks)))] {
		spans[m.partition] = offsetSpan{m.offset, logs[m.partition].end}
	}
	return spans, nil
}

// sortNewestFirst orders by offset within a partition and by timestamp between
// partitions.
func sortNewestFirst(positions []recordPosition) {
	slices.SortFunc(positions, func(a, b recordPosition) int {
		return cmp.Or(cmp.Compare(a.partition, b.partition), cmp.Compare(b.offset, a.offset))
	})
	// Timestamps may be out of order, so cap each record's timestamp at that of the next record in its partition.
	next := recordPosition{millis: math.MaxInt64}
	for i, m := range positions {
		if m.partition == next.partition {
			positions[i].millis = min(m.millis, next.millis)
		}
		next = positions[i]
	}
	slices.SortStableFunc(positions, func(a, b recordPosition) int { return cmp.Compare(b.millis, a.millis) })
}
