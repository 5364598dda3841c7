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
func (ld *loader) loadEpochs() error {
	data, err := disk.ReadFile(ld.log.config.FS, ld.log.epochCheckpointPath())
	if errors.Is(err, os.ErrNotExist) {
		ld.log.mu.epochsDirty, ld.epochsLost = true, true
		return nil
	}
	if err != nil {
		return err
	}
	list, err := leaderepoch.Parse(data)
	if err != nil {
		ld.log.logger().Warn("leader epochs are read from the log again", "error", err)
		ld.log.mu.epochsDirty, ld.epochsLost = true, true
		return nil
	}
	ld.log.mu.epochs, ld.log.mu.epochsFile = *list, data
	ld.log.lastEpoch = latestEpochOf(list)
	return nil
}

// truncateEpochsBeforeRecovery drops the leader epochs from where the recovery scan starts. The
// scan adds them again.
func (ld *loader) truncateEpochsBeforeRecovery(bases []cluster.Offset) {
	if ld.log.config.CleanStop {
		return
	}
	from := bases[0]
	if ld.log.mu.epochs.Len() > 0 {
		for i := range bases {
			if ld.needsRecoveryScan(bases, i) {
				from = bases[i]
				break
			}
		}
	}
	ld.log.mu.epochsDirty = ld.log.mu.epochs.TruncateFromEnd(from) || ld.log.mu.epochsDirty
	ld.log.lastEpoch = latestEpochOf(&ld.log.mu.epochs)
}

// initScanEpoch gives the next recovery scan the leader epoch of the last batch in segs.
// It reads the batch header, because the epoch checkpoint may be wrong.
func (ld *loader) initScanEpoch(segs []*segment.Segment) error {
	if ld.scanning {
		return nil
	}
	ld.scanning, ld.scanEpoch = true, cluster.NoLeaderEpoch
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
	ld.scanEpoch = h.LeaderEpoch
	ld.detectEpochMismatch(h.LeaderEpoch, h.Base)
	return nil
}

// detectEpochMismatch sets epochsMismatch if the leader epoch list disagrees with epoch e of the batch at offset start.
// Batches below the log start are not in the list and are ignored.
func (ld *loader) detectEpochMismatch(e cluster.LeaderEpoch, start cluster.Offset) {
	if known, ok := ld.log.mu.epochs.EpochAt(start); ok && known != e && e != cluster.NoLeaderEpoch {
		ld.epochsMismatch = true
	}
}

// recordScannedEpoch records the leader epoch of a batch that recovery scans.
func (ld *loader) recordScannedEpoch(e cluster.LeaderEpoch, start cluster.Offset) error {
	if e == cluster.NoLeaderEpoch {
		return nil
	}
	if e < ld.scanEpoch {
		return fmt.Errorf("leader epoch %d after %d: %w", e, ld.scanEpoch, segment.ErrUnordered)
	}
	ld.scanEpoch = e
	if latest, ok := ld.log.mu.epochs.Latest(); ok && (e <= latest.Epoch || start < latest.Start) {
		ld.detectEpochMismatch(e, start) // an old segment, recovered for its indexes alone
		return nil
	}
	ld.log.mu.epochs.Assign(e, start)
	ld.log.mu.epochsDirty = true
	ld.log.lastEpoch = e
	return nil
}

func (ld *loader) assignStoredEpochsBelow(end cluster.Offset) {
	stored, err := leaderepoch.Parse(ld.log.mu.epochsFile)
	if err != nil {
		return // correctEpochs reads them from the sound batches
	}
	for _, e := range stored.Entries() {
		if e.Start < end && e.Epoch > ld.log.lastEpoch {
			ld.log.assignEpochAt(e.Epoch, e.Start)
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
func (ld *loader) epochsMatch(segs []*segment.Segment) (bool, error) {
	start, end := max(segs[0].Base(), ld.log.config.LogStart), segs[len(segs)-1].Next()
	probes := []cluster.Offset{start, end - 1}
	for _, e := range ld.log.mu.epochs.Entries() {
		if e.Start > start {
			probes = append(probes, e.Start-1, e.Start)
		}
	}
	for _, o := range probes {
		if o < start || o >= end {
			continue
		}
		if ok, err := ld.epochMatchesAt(segs, o); !ok || err != nil {
			return false, err
		}
	}
	return true, nil
}

// epochMatchesAt compares the list with the first sound batch from an offset on. A damaged header can look sound, so
// it verifies the segment's checksums before it blames the list.
func (ld *loader) epochMatchesAt(segs []*segment.Segment, o cluster.Offset) (bool, error) {
	for verified := false; ; verified = true {
		h, ok, err := firstBatchAtOrAfter(segs, o)
		if err != nil && !errors.As(err, new(*segment.CorruptError)) { // readers report a damaged batch
			return false, err
		}
		listed, _ := ld.log.mu.epochs.EpochAt(max(o, h.Base))
		if !ok || listed == h.LeaderEpoch || h.LeaderEpoch == cluster.NoLeaderEpoch {
			return true, nil
		}
		if verified || ld.epochsLost {
			return false, nil
		}
		if err := segs[(&segmentList{list: segs}).indexOf(h.Base)].FindDamage(); err != nil {
			return false, err
		}
	}
}

// correctEpochs rebuilds the leader epoch list from the batches if its checkpoint file is lost or disagrees with them.
// Entries for offsets before the first segment are kept unless they conflict with the batches.
func (ld *loader) correctEpochs(segs []*segment.Segment) error {
	if !ld.epochsMismatch {
		if ok, err := ld.epochsMatch(segs); ok || err != nil {
			return err
		}
	}
	if !ld.epochsLost {
		ld.log.logger().Warn("leader epochs contradict the log's batches and are read from those again")
	}
	ld.log.mu.epochs.TruncateFromEnd(segs[0].Base())
	ld.log.mu.epochsDirty, ld.epochsLost = true, true
	h := segment.Header{Next: segs[0].Base(), LeaderEpoch: cluster.NoLeaderEpoch}
	for {
		next, ok, err := firstBatchOfNextEpoch(segs, h)
		if !ok || err != nil {
			ld.log.lastEpoch = latestEpochOf(&ld.log.mu.epochs)
			return err
		}
		h = next
		ld.log.mu.epochs.Assign(h.LeaderEpoch, h.Base)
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
