package locallog

import (
	"math"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// AppendReplicated appends whole batches fetched from another replica, with one write per segment. boundaries gives the
// base offsets and ages of that replica's segments, which this log adopts. It reports whether it sealed a segment.
// After an error the log may hold a prefix of the batches.
func (l *Log) AppendReplicated(batches []byte, boundaries ...SegmentBoundary) (rolled bool, err error) {
	l.dropEmptyEpoch()
	return l.AppendAcrossSegments(batches, boundaries...)
}

// AppendAcrossSegments is AppendReplicated for a leader: it keeps a leader epoch that has no records yet.
func (l *Log) AppendAcrossSegments(batches []byte, boundaries ...SegmentBoundary) (rolled bool, err error) {
	var source *SegmentBoundary // the source segment of the next batch
	for len(batches) > 0 {
		first, _, err := recordbatch.First(batches)
		for err == nil && len(boundaries) > 0 && boundaries[0].Base <= first.BaseOffset() {
			source, boundaries = &boundaries[0], boundaries[1:]
		}
		if source != nil && source.Base >= l.EndOffset() {
			sealed, err := l.Roll()
			if err != nil {
				return rolled, err
			}
			rolled = rolled || sealed
		}
		n := l.bytesFittingSegment(batches, boundaries)
		info, err := l.Append(batches[:n])
		rolled = rolled || info.Rolled
		if err != nil {
			return rolled, err
		}
		// Copy the age of the leader's segment. If that segment was split into several here, only the first gets its age.
		if source != nil && l.SegmentBase(source.Base) == l.ActiveBase() {
			now := l.now()
			l.active().Backdate(now.Add(-source.Age), now.Add(-source.Idle))
		}
		batches = batches[n:]
	}
	return rolled, nil
}

// bytesFittingSegment returns the size of the leading batches that belong into one segment.
func (l *Log) bytesFittingSegment(batches []byte, nextBoundaries []SegmentBoundary) int {
	first, rest, err := recordbatch.First(batches)
	if err != nil {
		return len(batches) // Append reports the malformed batch
	}
	n, room := len(first), l.settings.Load().SegmentBytes
	if left := room - l.active().Bytes(); int64(n) <= left {
		room = left
	}
	for len(rest) > 0 {
		var b recordbatch.Batch
		if b, rest, err = recordbatch.First(rest); err != nil || int64(n+len(b)) > room ||
			b.LastOffset()-l.EndOffset() > math.MaxInt32 {
			break
		}
		if len(nextBoundaries) > 0 && b.BaseOffset() >= nextBoundaries[0].Base {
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
		l.mu.epochsDirty, l.lastEpoch = true, latestEpochOf(&l.mu.epochs)
	}
}

// SetCompactedTombstonesBelow durably records that tombstones below o may be missing, because compaction removed them
// from the replica that this log copies. It must not run concurrently with the installation of a Rewrite.
func (l *Log) SetCompactedTombstonesBelow(o cluster.Offset) error {
	if err := l.updateCompactionCheckpoint(func(c *compactionCheckpoint) {
		c.known, c.removedBelow = true, o
	}); err != nil {
		return l.classifyWriteError("write "+CompactionCheckpointName, err)
	}
	return nil
}

// SegmentBase returns the base offset of the local segment that contains o, or of the first segment if o lies before
// it.
func (l *Log) SegmentBase(o cluster.Offset) cluster.Offset {
	s := l.segments.Load()
	return s.list[s.indexOf(o)].Base()
}
