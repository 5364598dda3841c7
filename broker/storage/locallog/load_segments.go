package locallog

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// loadSegments opens the segments. It recovers those whose indexes are inconsistent and, after an unclean shutdown,
// those that extend past the recovery point.
func (l *Log) loadSegments(bases []cluster.Offset) (err error) {
	var segs []*segment.Segment
	defer func() {
		if err != nil {
			for _, s := range segs {
				s.Close()
			}
		}
	}()
	l.truncateEpochsBeforeRecovery(bases)
	l.mu.folderBehind = true
	var recovered, endsDamaged bool
	for i := 0; i < len(bases); i++ {
		s, err := l.openSegmentAndCheckSnapshot(bases, i)
		if err == nil {
			segs = append(segs, s)
			l.scanning = false
			if i+1 < len(bases) && !coversWideGap(s, bases[i+1]) {
				l.recordMissingRange(s.DataEnd(), bases[i+1])
			}
			continue
		}
		if !errors.Is(err, segment.ErrNeedsRecovery) {
			return err
		}
		cause := err
		s, last, err := l.recoverSegment(bases, i, segs)
		if err != nil {
			return err
		}
		l.logRecovered(s, i+1 == len(bases), cause)
		segs = append(segs, s)
		recovered = true
		if last {
			bases = bases[:i+1]
			endsDamaged = len(s.Damage()) > 0
		}
		l.runTestHook(StepRecovery)
	}
	if endsDamaged {
		active, err := l.beginSegmentAfter(segs[len(segs)-1])
		if err != nil {
			return err
		}
		segs = append(segs, active)
	}
	if err := l.correctEpochs(segs); err != nil {
		return err
	}
	if end := segs[len(segs)-1].Next(); l.producers == nil || l.producersEnd != end {
		if l.producers, l.loadedSnapshot, err = l.rebuildProducers(end, segs); err != nil {
			return err
		}
	}
	l.publishSegments(segs)
	// After a recovery or an unclean stop, the first sync must sync the directory before any record counts as flushed.
	// Close(true) syncs the directory before it writes the last snapshot, so a snapshot at the log end proves that the
	// directory is durable.
	l.mu.folderBehind = recovered || !l.config.CleanStop || !l.hasEndSnapshot(segs[len(segs)-1].Next())
	return nil
}

// logRecovered logs why a segment needed recovery, unless that is normal or logged already.
func (l *Log) logRecovered(s *segment.Segment, active bool, cause error) {
	switch {
	case errors.Is(cause, errUncleanShutdown), len(s.Damage()) > 0:
	case active && l.wasClosedInAHurry(s.Next()):
		l.logger().Info("segment is recovered", "base", s.Base(), "error", cause)
	default:
		l.logger().Warn("segment is recovered", "base", s.Base(), "error", cause)
	}
}

// wasClosedInAHurry reports whether a log has all its synced records, but not the snapshot that Close(true) writes
// after the indexes. A stop that runs out of time leaves it so.
func (l *Log) wasClosedInAHurry(end cluster.Offset) bool {
	return end == l.durableBelow() && !slices.Contains(l.snapshotOffsets(), end)
}

// errUncleanShutdown is the cause given for recovering a segment only because the stop was unclean.
var errUncleanShutdown = fmt.Errorf("%w: unclean stop", segment.ErrNeedsRecovery)

// needsRecoveryScan reports whether an unclean shutdown may have left the segment at bases[i] partly written. That is
// so if it extends past the recovery point, or if it ends there and nothing proves that its indexes were synced (L7).
func (l *Log) needsRecoveryScan(bases []cluster.Offset, i int) bool {
	if l.config.CleanStop {
		return false
	}
	if i+1 == len(bases) || bases[i+1] > l.durableBelow() {
		return true
	}
	return bases[i+1] == l.durableBelow() && !l.hasSnapshot(bases[i+1])
}

func (l *Log) openSegment(bases []cluster.Offset, i int) (*segment.Segment, error) {
	interval := l.settings.Load().IndexIntervalBytes
	if l.needsRecoveryScan(bases, i) {
		return nil, errUncleanShutdown
	}
	if l.replayFailedIn(bases[i]) {
		return nil, fmt.Errorf("%w: it has a bad batch, and no snapshot follows", segment.ErrNeedsRecovery)
	}
	if i+1 == len(bases) {
		return l.verifyOpenedSegment(segment.OpenActive(l.location, bases[i], interval))
	}
	return l.verifyOpenedSegment(segment.OpenSealed(l.location, bases[i], bases[i+1], interval))
}

// recoverSegment recovers bases[i]; segs holds the earlier segments. last is true if the segment now ends the log, for
// example because it had a torn write and the later segments were removed.
func (l *Log) recoverSegment(
	bases []cluster.Offset, i int, segs []*segment.Segment,
) (_ *segment.Segment, last bool, err error) {
	base := bases[i]
	if l.producers == nil || l.producersEnd != base {
		if l.producers, err = l.producersAt(base, segs); err != nil {
			return nil, false, err
		}
	}
	if err = l.initScanEpoch(segs); err != nil {
		return nil, false, err
	}
	last = i+1 == len(bases)
	next, durable := cluster.NoOffset, l.durableBelow()
	if !last {
		if next = bases[i+1]; next <= l.durableBelow() || l.config.CleanStop {
			durable = next
		}
	} else if l.replayFailedIn(base) { // the stop was clean, so no write is torn
		durable = math.MaxInt64
	}
	s, r, err := l.scanSegment(bases, i, segs, segment.RecoverOptions{
		IntervalBytes: l.settings.Load().IndexIntervalBytes,
		DurableBelow:  durable,
		NextBase:      next,
		Visit:         l.recoveryVisitor(l.producers, l.recordScannedEpoch),
		Rewrite:       l.config.Rewrite || l.syncUnconfirmed,
		Unsynced:      !l.config.Rewrite && l.mayDeferSync(next, last),
		BeforeSync:    l.prepareRecoverySync,
	})
	if err != nil || s.Info().Sealed {
		return s, last, err
	}
	l.producersEnd = r.Next
	if !r.Synced && l.unsyncedFrom == cluster.NoOffset {
		l.unsyncedFrom = base
	}
	if r.CutBytes > 0 {
		l.logger().Warn("log is cut at the first bad batch",
			"base", base, "end", r.Next, "bytes", r.CutBytes, "error", r.Cause)
	}
	switch {
	case last:
		return s, true, nil
	case r.Next > next:
		s.Close()
		return nil, false, &segment.CorruptError{
			File: s.LogName(), Position: s.Bytes(),
			Cause: fmt.Errorf("offsets up to %d, the next segment starts at %d: %w", r.Next-1, next, segment.ErrUnordered),
		}
	case r.CutBytes == 0 && coversWideGap(s, next):
	// Treat an offset gap before the next segment as a torn write, unless all batches are intact and a producer snapshot
	// at next proves that the segment was synced (L7). In that case compaction made the gap, even if no checkpoint says
	// so.
	case r.Next < next && durable < next && (r.CutBytes > 0 || !l.hasSnapshot(next)):
		return s, true, l.removeSegmentsAfterTornWrite(bases[i+1:], r.Next)
	default:
		l.recordMissingRange(r.Next, next)
	}
	if err := l.sealRecovered(s, next, r.Synced); err != nil {
		s.Close()
		return nil, false, err
	}
	return s, false, nil
}

// prepareRecoverySync runs before Open syncs a segment, whose records then count as flushed. The process that created
// the segment may not have synced its name (L13).
func (l *Log) prepareRecoverySync() error {
	if err := l.syncFolder(); err != nil {
		return err
	}
	return l.createSyncMark()
}

// mayDeferSync reports whether syncing a recovered segment can be left to the next flush: it lies past the recovery
// point, and the limit on unsynced segments is not reached.
func (l *Log) mayDeferSync(next cluster.Offset, isLastSegment bool) bool {
	return isLastSegment || (next > l.durableBelow() && len(l.mu.unsynced) < unsyncedSegmentsMax)
}

// sealRecovered seals a recovered segment that is not the last. If the segment is synced,
// the producer snapshot at its end is written now. Otherwise both wait for the next sync.
func (l *Log) sealRecovered(s *segment.Segment, next cluster.Offset, synced bool) error {
	if err := s.Seal(next); err != nil {
		return err
	}
	s.CloseFile() // saves file descriptors; the next sync reopens the file
	l.producersEnd = next
	if len(s.Damage()) > 0 {
		return l.writeSnapshotWithSummary(next, l.producers.Snapshot(), partialSummary(s.Base()))
	}
	if synced {
		return l.writeSnapshot(next, l.producers.Snapshot(), s)
	}
	l.mu.unsynced = append(l.mu.unsynced, unsyncedSegment{s, l.producers.Snapshot()})
	return nil
}

// removeSegmentsAfterTornWrite removes the segments that follow a partly written one, newest first.
func (l *Log) removeSegmentsAfterTornWrite(bases []cluster.Offset, end cluster.Offset) error {
	l.logger().Warn("segments after the torn end are removed", "end", end, "segments", len(bases), "first", bases[0])
	return RemoveSegmentsFrom(l.config.FS, l.config.Dir, bases[0])
}
