package locallog

import (
	"errors"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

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
