package segment

import (
	"slices"

	"strandline/internal/cluster"
)

// cachedBatchEndsMax is how many batch boundaries a segment caches. A few suffice, because
// most fetches start where a recent fetch or append ended.
const cachedBatchEndsMax = 16

// boundaries is a ring of recently seen batch ends, by offset and position.
// Entries stay valid while the file is only appended to.
type boundaries struct {
	ring []boundary
	at   int
}

type boundary struct {
	next cluster.Offset // exclusive end of a batch
	end  int64          // position where that batch ends
}

func (bo *boundaries) add(next cluster.Offset, end int64) {
	if bo.ring == nil {
		bo.ring = make([]boundary, 0, cachedBatchEndsMax)
	}
	b := boundary{next, end}
	if len(bo.ring) < cachedBatchEndsMax {
		bo.ring = append(bo.ring, b)
		return
	}
	bo.ring[bo.at] = b
	bo.at = (bo.at + 1) % cachedBatchEndsMax
}

func (bo *boundaries) find(next cluster.Offset) (int64, bool) {
	for _, b := range bo.ring {
		if b.next == next {
			return b.end, true
		}
	}
	return 0, false
}

// recentWritePositions maps positions in a segment file to the total bytes that all logs had
// written by then. It shows which part of the file was written recently.
type recentWritePositions struct{ marks []writeMark }

type writeMark struct {
	position int64
	total    int64
}

const (
	writeMarksKept = 17
	// writeMarkIntervalBytes is the minimum distance in the file between two writeMarks, so that the kept marks span at
	// least 64 MiB.
	writeMarkIntervalBytes = 4 << 20
)

func (w *recentWritePositions) add(position, total int64) {
	if n := len(w.marks); n > 0 && position-w.marks[n-1].position < writeMarkIntervalBytes {
		return
	}
	if len(w.marks) == writeMarksKept {
		copy(w.marks, w.marks[1:])
		w.marks = w.marks[:writeMarksKept-1]
	}
	w.marks = append(w.marks, writeMark{position, total})
}

// InPageCache reports whether the data from position on is probably still in the page cache: whether it was written
// after the total of bytes written by all logs had reached windowStart.
func (s *Segment) InPageCache(position, windowStart int64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, m := range slices.Backward(s.mu.marks.marks) {
		if m.position <= position {
			return m.total >= windowStart
		}
	}
	return false
}
