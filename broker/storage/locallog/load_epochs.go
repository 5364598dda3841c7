package locallog

import (
	"errors"
	"fmt"
	"os"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// loadEpochs reads the leader epoch checkpoint. If the file is missing or corrupt, the
// list starts empty: loadSegments rebuilds it from the batch headers, and initOffsetsFromSegments
// writes the file again.
func (l *Log) loadEpochs() error {
	data, err := disk.ReadFile(l.config.FS, l.epochCheckpointPath())
	if errors.Is(err, os.ErrNotExist) {
		l.mu.epochsDirty, l.epochsLost = true, true
		return nil
	}
	if err != nil {
		return err
	}
	list, err := leaderepoch.Parse(data)
	if err != nil {
		l.logger().Warn("leader epochs are read from the log again", "error", err)
		l.mu.epochsDirty, l.epochsLost = true, true
		return nil
	}
	l.mu.epochs, l.mu.epochsFile = *list, data
	l.lastEpoch = latestEpochOf(list)
	return nil
}

// truncateEpochsBeforeRecovery drops the leader epochs from where the recovery scan starts. The
// scan adds them again.
func (l *Log) truncateEpochsBeforeRecovery(bases []cluster.Offset) {
	if l.config.CleanStop {
		return
	}
	from := bases[0]
	if l.mu.epochs.Len() > 0 {
		for i := range bases {
			if l.needsRecoveryScan(bases, i) {
				from = bases[i]
				break
			}
		}
	}
	l.mu.epochsDirty = l.mu.epochs.TruncateFromEnd(from) || l.mu.epochsDirty
	l.lastEpoch = latestEpochOf(&l.mu.epochs)
}

// initScanEpoch gives the next recovery scan the leader epoch of the last batch in segs.
// It reads the batch header, because the epoch checkpoint may be wrong.
func (l *Log) initScanEpoch(segs []*segment.Segment) error {
	if l.scanning {
		return nil
	}
	l.scanning, l.scanEpoch = true, cluster.NoLeaderEpoch
	if len(segs) == 0 {
		return nil
	}
	before := segs[len(segs)-1]
	h, ok, err := before.FindBatch(before.DataEnd() - 1)
	if err != nil || !ok {
		if errors.As(err, new(*segment.CorruptError)) {
			return nil // reads of the damaged batch will report it
		}
		return err
	}
	l.scanEpoch = h.LeaderEpoch
	l.detectEpochMismatch(h.LeaderEpoch, h.Base)
	return nil
}

// detectEpochMismatch sets epochsMismatch if the leader epoch list disagrees with epoch e of the batch at offset start.
// Batches below the log start are not in the list and are ignored.
func (l *Log) detectEpochMismatch(e cluster.LeaderEpoch, start cluster.Offset) {
	if known, ok := l.mu.epochs.EpochAt(start); ok && known != e && e != cluster.NoLeaderEpoch {
		l.epochsMismatch = true
	}
}

// recordScannedEpoch records the leader epoch of a batch that recovery scans.
func (l *Log) recordScannedEpoch(e cluster.LeaderEpoch, start cluster.Offset) error {
	if e == cluster.NoLeaderEpoch {
		return nil
	}
	if e < l.scanEpoch {
		return fmt.Errorf("leader epoch %d after %d: %w", e, l.scanEpoch, segment.ErrUnordered)
	}
	l.scanEpoch = e
	if latest, ok := l.mu.epochs.Latest(); ok && (e <= latest.Epoch || start < latest.Start) {
		l.detectEpochMismatch(e, start) // an old segment, recovered for its indexes alone
		return nil
	}
	l.mu.epochs.Assign(e, start)
	l.mu.epochsDirty = true
	l.lastEpoch = e
	return nil
}

func (l *Log) assignStoredEpochsBelow(end cluster.Offset) {
	stored, err := leaderepoch.Parse(l.mu.epochsFile)
	if err != nil {
		return // correctEpochs reads them from the sound batches
	}
	for _, e := range stored.Entries() {
		if e.Start < end && e.Epoch > l.lastEpoch {
			l.assignEpochAt(e.Epoch, e.Start)
		}
	}
}

// firstBatchAtOrAfter finds the first sound batch in the segments whose last offset is at least o.
func firstBatchAtOrAfter(segs []*segment.Segment, o cluster.Offset) (segment.Header, bool, error) {
	for _, s := range segs[(&segmentList{list: segs}).indexOf(o):] {
		h, ok, err := s.FindBatch(o)
		if d, damaged := errors.AsType[Damage](err); damaged {
			return firstBatchAtOrAfter(segs, d.To)
		}
		if ok || err != nil {
			return h, ok, err
		}
	}
	return segment.Header{}, false, nil
}

// epochsMatch reports whether the leader epoch list agrees with the batches. Epochs never decrease, so it checks only
// the log's first and last batch and the batches on both sides of each epoch change.
func (l *Log) epochsMatch(segs []*segment.Segment) (bool, error) {
	start, end := max(segs[0].Base(), l.config.LogStart), segs[len(segs)-1].Next()
	probes := []cluster.Offset{start, end - 1}
	for _, e := range l.mu.epochs.Entries() {
		if e.Start > start {
			probes = append(probes, e.Start-1, e.Start)
		}
	}
	for _, o := range probes {
		if o < start || o >= end {
			continue
		}
		if ok, err := l.epochMatchesAt(segs, o); !ok || err != nil {
			return false, err
		}
	}
	return true, nil
}

// epochMatchesAt compares the list with the first sound batch from an offset on. A damaged header can look sound, so
// it verifies the segment's checksums before it blames the list.
func (l *Log) epochMatchesAt(segs []*segment.Segment, o cluster.Offset) (bool, error) {
	for verified := false; ; verified = true {
		h, ok, err := firstBatchAtOrAfter(segs, o)
		if err != nil && !errors.As(err, new(*segment.CorruptError)) { // readers report a damaged batch
			return false, err
		}
		listed, _ := l.mu.epochs.EpochAt(max(o, h.Base))
		if !ok || listed == h.LeaderEpoch || h.LeaderEpoch == cluster.NoLeaderEpoch {
			return true, nil
		}
		if verified || l.epochsLost {
			return false, nil
		}
		if err := segs[(&segmentList{list: segs}).indexOf(h.Base)].FindDamage(); err != nil {
			return false, err
		}
	}
}

// correctEpochs rebuilds the leader epoch list from the batches if its checkpoint file is lost or disagrees with them.
// Entries for offsets before the first segment are kept unless they conflict with the batches.
func (l *Log) correctEpochs(segs []*segment.Segment) error {
	if !l.epochsMismatch {
		if ok, err := l.epochsMatch(segs); ok || err != nil {
			return err
		}
	}
	if !l.epochsLost {
		l.logger().Warn("leader epochs contradict the log's batches and are read from those again")
	}
	l.mu.epochs.TruncateFromEnd(segs[0].Base())
	l.mu.epochsDirty, l.epochsLost = true, true
	h := segment.Header{Next: segs[0].Base(), LeaderEpoch: cluster.NoLeaderEpoch}
	for {
		next, ok, err := firstBatchOfNextEpoch(segs, h)
		if !ok || err != nil {
			l.lastEpoch = latestEpochOf(&l.mu.epochs)
			return err
		}
		h = next
		l.mu.epochs.Assign(h.LeaderEpoch, h.Base)
	}
}

// firstBatchOfNextEpoch finds, by binary search, the first batch whose leader epoch is greater than after.LeaderEpoch.
func firstBatchOfNextEpoch(segs []*segment.Segment, after segment.Header) (first segment.Header, found bool, _ error) {
	for lo, hi := after.Next, segs[len(segs)-1].Next(); lo < hi; {
		mid := lo + (hi-lo)/2
		switch h, ok, err := firstBatchAtOrAfter(segs, mid); {
		case err != nil:
			return first, false, err
		case !ok:
			hi = mid
		case h.LeaderEpoch > after.LeaderEpoch:
			first = h
			found = true
			hi = min(mid, h.Base)
		default:
			lo = h.Next
		}
	}
	return first, found, nil
}
