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
func (ld *loader) loadSegments(bases []cluster.Offset) (err error) {
	var segs []*segment.Segment
	defer func() {
		if err != nil {
			for _, s := range segs {
				s.Close()
			}
		}
	}()
	ld.truncateEpochsBeforeRecovery(bases)
	ld.log.mu.folderBehind = true
	var recovered, endsDamaged bool
	for i := 0; i < len(bases); i++ {
		s, err := ld.openSegmentAndCheckSnapshot(bases, i)
		if err == nil {
			segs = append(segs, s)
			ld.scanning = false
			if i+1 < len(bases) && !coversWideGap(s, bases[i+1]) {
				ld.recordMissingRange(s.DataEnd(), bases[i+1])
			}
			continue
		}
		if !errors.Is(err, segment.ErrNeedsRecovery) {
			return err
		}
		cause := err
		s, last, err := ld.recoverSegment(bases, i, segs)
		if err != nil {
			return err
		}
		ld.logRecovered(s, i+1 == len(bases), cause)
		segs = append(segs, s)
		recovered = true
		if last {
			bases = bases[:i+1]
			endsDamaged = len(s.Damage()) > 0
		}
		ld.log.runTestHook(StepRecovery)
	}
	if endsDamaged {
		active, err := ld.beginSegmentAfter(segs[len(segs)-1])
		if err != nil {
			return err
		}
		segs = append(segs, active)
	}
	if err := ld.correctEpochs(segs); err != nil {
		return err
	}
	if end := segs[len(segs)-1].Next(); ld.log.producers == nil || ld.producersEnd != end {
		if ld.log.producers, ld.log.loadedSnapshot, err = ld.log.rebuildProducers(end, segs); err != nil {
			return err
		}
	}
	ld.log.publishSegments(segs)
	// After a recovery or an unclean stop, the first sync must sync the directory before any record counts as flushed.
	// Close(true) syncs the directory before it writes the last snapshot, so a snapshot at the log end proves that the
	// directory is durable.
	ld.log.mu.folderBehind = recovered || !ld.log.config.CleanStop || !ld.log.hasEndSnapshot(segs[len(segs)-1].Next())
	return nil
}

// logRecovered logs why a segment needed recovery, unless that is normal or logged already.
func (ld *loader) logRecovered(s *segment.Segment, active bool, cause error) {
	switch {
	case errors.Is(cause, errUncleanShutdown), len(s.Damage()) > 0:
	case active && ld.wasClosedInAHurry(s.Next()):
		ld.log.logger().Info("segment is recovered", "base", s.Base(), "error", cause)
	default:
		ld.log.logger().Warn("segment is recovered", "base", s.Base(), "error", cause)
	}
}

// wasClosedInAHurry reports whether a log has all its synced records, but not the snapshot that Close(true) writes
// after the indexes. A stop that runs out of time leaves it so.
func (ld *loader) wasClosedInAHurry(end cluster.Offset) bool {
	return end == ld.durableBelow() && !slices.Contains(ld.log.snapshotOffsets(), end)
}

// errUncleanShutdown is the cause given for recovering a segment only because the stop was unclean.
var errUncleanShutdown = fmt.Errorf("%w: unclean stop", segment.ErrNeedsRecovery)

// needsRecoveryScan reports whether an unclean shutdown may have left the segment at bases[i] partly written. That is
// so if it extends past the recovery point, or if it ends there and nothing proves that its indexes were synced (L7).
func (ld *loader) needsRecoveryScan(bases []cluster.Offset, i int) bool {
	if ld.log.config.CleanStop {
		return false
	}
	if i+1 == len(bases) || bases[i+1] > ld.durableBelow() {
		return true
	}
	if bases[i+1] < ld.durableBelow() {
		return false
	}
	found, _ := ld.log.hasSnapshot(bases[i+1]) // an unreadable one proves nothing, and a scan is safe
	return !found
}

func (ld *loader) openSegment(bases []cluster.Offset, i int) (*segment.Segment, error) {
	interval := ld.log.settings.Load().IndexIntervalBytes
	if ld.needsRecoveryScan(bases, i) {
		return nil, errUncleanShutdown
	}
	if ld.replayFailedIn(bases[i]) {
		return nil, fmt.Errorf("%w: it has a bad batch, and no snapshot follows", segment.ErrNeedsRecovery)
	}
	if i+1 == len(bases) {
		return ld.log.verifyOpenedSegment(segment.OpenActive(ld.log.location, bases[i], interval))
	}
	return ld.log.verifyOpenedSegment(segment.OpenSealed(ld.log.location, bases[i], bases[i+1], interval))
}

// recoverSegment recovers bases[i]; segs holds the earlier segments. last is true if the segment now ends the log, for
// example because it had a torn write and the later segments were removed.
func (ld *loader) recoverSegment(
	bases []cluster.Offset, i int, segs []*segment.Segment,
) (_ *segment.Segment, last bool, err error) {
	base := bases[i]
	if ld.log.producers == nil || ld.producersEnd != base {
		if ld.log.producers, err = ld.log.producersAt(base, segs); err != nil {
			return nil, false, err
		}
	}
	if err = ld.initScanEpoch(segs); err != nil {
		return nil, false, err
	}
	last = i+1 == len(bases)
	next, durable := cluster.NoOffset, ld.durableBelow()
	if !last {
		if next = bases[i+1]; next <= ld.durableBelow() || ld.log.config.CleanStop {
			durable = next
		}
	} else if ld.replayFailedIn(base) { // the stop was clean, so no write is torn
		durable = math.MaxInt64
	}
	s, r, err := ld.scanSegment(bases, i, segs, segment.RecoverOptions{
		IntervalBytes: ld.log.settings.Load().IndexIntervalBytes,
		DurableBelow:  durable,
		NextBase:      next,
		Visit:         ld.log.recoveryVisitor(ld.log.producers, ld.recordScannedEpoch),
		Rewrite:       ld.log.config.Rewrite || ld.syncUnconfirmed,
		Unsynced:      !ld.log.config.Rewrite && ld.mayDeferSync(next, last),
		BeforeSync:    ld.prepareRecoverySync,
	})
	if err != nil || s.Info().Sealed {
		return s, last, err
	}
	ld.producersEnd = r.Next
	if !r.Synced && ld.unsyncedFrom == cluster.NoOffset {
		ld.unsyncedFrom = base
	}
	if r.CutBytes > 0 {
		ld.log.logger().Warn("log is cut at the first bad batch",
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
	default:
		torn, err := ld.endsInTornWrite(r, durable, next)
		if err != nil {
			s.Close()
			return nil, false, err
		}
		if torn {
			return s, true, ld.removeSegmentsAfterTornWrite(bases[i+1:], r.Next)
		}
		ld.recordMissingRange(r.Next, next)
	}
	if err := ld.sealRecovered(s, next, r.Synced); err != nil {
		s.Close()
		return nil, false, err
	}
	return s, false, nil
}

// endsInTornWrite reports whether an offset gap between a recovered segment and next is a torn write. It is none if all
// batches are intact and a producer snapshot at next proves that the segment was synced (L7). In that case compaction
// made the gap, even if no checkpoint says so.
func (ld *loader) endsInTornWrite(r segment.RecoverResult, durable, next cluster.Offset) (bool, error) {
	if r.Next >= next || durable >= next {
		return false, nil
	}
	if r.CutBytes > 0 {
		return true, nil
	}
	synced, err := ld.log.hasSnapshot(next)
	return !synced, err
}

// prepareRecoverySync runs before Open syncs a segment, whose records then count as flushed. The process that created
// the segment may not have synced its name (L13).
func (ld *loader) prepareRecoverySync() error {
	if err := ld.log.syncFolder(); err != nil {
		return err
	}
	return ld.log.createSyncMark()
}

// mayDeferSync reports whether syncing a recovered segment can be left to the next flush: it lies past the recovery
// point, and the limit on unsynced segments is not reached.
func (ld *loader) mayDeferSync(next cluster.Offset, isLastSegment bool) bool {
	return isLastSegment || (next > ld.durableBelow() && len(ld.log.mu.unsynced) < unsyncedSegmentsMax)
}

// sealRecovered seals a recovered segment that is not the last. If the segment is synced,
// the producer snapshot at its end is written now. Otherwise both wait for the next sync.
func (ld *loader) sealRecovered(s *segment.Segment, next cluster.Offset, synced bool) error {
	if err := s.Seal(next); err != nil {
		return err
	}
	s.CloseFile() // saves file descriptors; the next sync reopens the file
	ld.producersEnd = next
	if len(s.Damage()) > 0 {
		return ld.log.writeSnapshotWithSummary(next, ld.log.producers.Snapshot(), partialSummary(s.Base()))
	}
	if synced {
		return ld.log.writeSnapshot(next, ld.log.producers.Snapshot(), s)
	}
	ld.log.mu.unsynced = append(ld.log.mu.unsynced, unsyncedSegment{s, ld.log.producers.Snapshot()})
	return nil
}

// removeSegmentsAfterTornWrite removes the segments that follow a partly written one, newest first.
func (ld *loader) removeSegmentsAfterTornWrite(bases []cluster.Offset, end cluster.Offset) error {
	ld.log.logger().Warn("segments after the torn end are removed", "end", end, "segments", len(bases), "first", bases[0])
	return RemoveSegmentsFrom(ld.log.config.FS, ld.log.config.Dir, bases[0])
}
