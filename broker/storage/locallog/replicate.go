package locallog

import (
	"math"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// AppendReplicated appends whole batches of another replica's log, with one write for
// each segment that they reach. It reports whether it sealed a segment. After an
// error the log may hold a prefix of the batches.
func (l *Log) AppendReplicated(batches []byte) (rolled bool, err error) {
	l.dropEmptyEpoch()
	for len(batches) > 0 {
		n := l.fitting(batches)
		info, err := l.Append(batches[:n])
		rolled = rolled || info.Rolled
		if err != nil {
			return rolled, err
		}
		batches = batches[n:]
	}
	return rolled, nil
}

// fitting returns the size of the leading batches that belong into one segment.
func (l *Log) fitting(batches []byte) int {
	first, rest, err := recordbatch.First(batches)
	if err != nil {
		return len(batches) // Append reports it
	}
	n, room := len(first), l.settings.Load().SegmentBytes
	if left := room - l.active().Bytes(); int64(n) <= left {
		room = left
	}
	for len(rest) > 0 {
		var b recordbatch.Batch
		if b, rest, err = recordbatch.First(rest); err != nil || int64(n+len(b)) > room || b.LastOffset()-first.BaseOffset() > math.MaxInt32 {
			break
		}
		n += len(b)
	}
	return n
}

// dropEmptyEpoch forgets an epoch in which this replica led and wrote nothing. The
// next leader may have records of an older epoch at that offset.
func (l *Log) dropEmptyEpoch() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.epochs.TruncateFromEnd(l.EndOffset()) {
		l.mu.epochsDirty, l.lastEpoch = true, latestOf(&l.mu.epochs)
	}
}

// SetCompactedTombstonesBelow records, durably, that the log is a copy of one that
// lacks tombstones below the offset. No rewrite may be installed meanwhile.
func (l *Log) SetCompactedTombstonesBelow(o cluster.Offset) error {
	if err := l.noteCompaction(func(c *compaction) { c.known, c.removedBelow = true, o }); err != nil {
		return l.refused("write "+CompactionName, err)
	}
	return nil
}

// SegmentBase returns the base offset of the local segment that holds the offset, or
// of the first one.
func (l *Log) SegmentBase(o cluster.Offset) cluster.Offset {
	s := l.segments.Load()
	return s.row[s.at(o)].Base()
}
