package locallog

import (
	"errors"
	"slices"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// MissingRange is a range of offsets that no batch of the log has.
type MissingRange struct{ From, To cluster.Offset } // To is exclusive

// LostRanges returns the offset gaps that Open found between segments, except gaps that compaction may have caused.
// With Config.Replicated, the last range may be records lost from the end of the log.
func (l *Log) LostRanges() []MissingRange {
	if len(l.missing) == 0 {
		return nil
	}
	compacted := l.CompactedBelow()
	return slices.DeleteFunc(slices.Clone(l.missing), func(m MissingRange) bool { return m.To <= compacted })
}

// Holes returns the offsets whose files were lost, in no order. It has the inventory's missing segments, uploaded or
// not, and the LostRanges that the copy of a compacted log does not explain. Unlike those, it forgets what a truncation
// has removed. The caller must not change the result.
func (l *Log) Holes() []MissingRange {
	if holes := l.holes.Load(); holes != nil {
		return *holes
	}
	return nil
}

// findHoles sets Holes at Open.
func (l *Log) findHoles(absentSegments []MissingRange) {
	gaps := slices.DeleteFunc(l.LostRanges(), func(gap MissingRange) bool {
		return gap.To <= l.CompactionBasis().End || gap.To > l.EndOffset()
	})
	if holes := append(gaps, absentSegments...); len(holes) > 0 {
		l.holes.Store(&holes)
	}
}

// forgetHolesPast ends a truncation, after which the offsets from end on are written anew.
func (l *Log) forgetHolesPast(end cluster.Offset) {
	holes := slices.DeleteFunc(slices.Clone(l.Holes()), func(hole MissingRange) bool { return hole.To > end })
	l.holes.Store(&holes)
}

// MayLackFirstSegment reports whether a power loss before the log's first sync may have lost its first segment and
// kept a later one (L13). A trim or a Reset would have left a producer snapshot where the local log starts. Open
// keeps the later segments, because a folder that was restored without snapshots and checkpoints looks the same.
// Call it before the log changes.
func (l *Log) MayLackFirstSegment() bool {
	start, first := max(l.config.LogStart, 0), l.segments.Load().first().Base()
	// The first segment cannot be missing after a clean stop or a sync. Nor does it matter if all offsets before the
	// present one are deleted or uploaded.
	if l.config.CleanStop || l.config.RecoveryPoint > start || first <= max(start, l.config.RemoteEnd) {
		return false
	}
	return !slices.Contains(l.snapshotOffsets(), first)
}

// DamagedOffsetRange checks the files of a closed log, and returns the offset range that spans all segments that have
// lost batches. Both ends are NoOffset if no segment has. A segment that ends at or below neededFrom is included only
// if its file was replaced with different contents.
func (l *Log) DamagedOffsetRange(neededFrom cluster.Offset) (MissingRange, error) {
	lost := MissingRange{cluster.NoOffset, cluster.NoOffset}
	for _, s := range slices.Backward(l.segments.Load().list) {
		switch err := s.CheckFileUnchanged(); {
		case err == nil, s.Removed(), s.Bytes() == 0, errors.Is(err, segment.ErrFileGrew):
		case !segment.IsFileChanged(err):
			return lost, err
		case s.Next() > neededFrom || errors.Is(err, segment.ErrReplaced):
			lost = MissingRange{s.Base(), max(lost.To, s.Next())}
		}
	}
	return lost, nil
}

// CheckFiles verifies that no segment file was changed by another process, and takes the log offline if one was.
func (l *Log) CheckFiles() error {
	return l.withCurrentSegments(func(s *segmentList) error {
		for _, seg := range s.list {
			if err := seg.CheckFileUnchanged(); err != nil {
				return err
			}
		}
		return nil
	})
}
