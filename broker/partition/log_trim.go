package partition

import (
	"context"

	"strandline/internal/cluster"
)

// trimStepSegments is how many segments a trim removes under one hold of the structure lock. Each costs a sync of the
// folder, for which an election or a shutdown waits.
const trimStepSegments = 8

// TrimLocal removes the local segments that end at or below the given offset. It removes only records that are below
// LogStartOffset or below the last published RemoteEndOffset (P4). Appends go on meanwhile. If ctx ends, it returns
// what it has removed so far.
func (p *Partition) TrimLocal(ctx context.Context, below cluster.Offset) (removed int, bytes int64, err error) {
	return p.trim(ctx, below, p.localDeletionLimit)
}

// GiveUpWholeLog removes the first records of a whole log, if the tier has them (P4). The replica then has a tail, and
// needs the store for reads.
func (p *Partition) GiveUpWholeLog(ctx context.Context) (removed int, bytes int64, err error) {
	for _, s := range p.log.Segments() {
		if s.Base > p.catalogLogStartOffset() {
			return p.trim(ctx, s.Base, p.dispensableEnd)
		}
	}
	return 0, 0, nil
}

// DispensableBytes returns the size of the local segments for which the tier could stand in (P4).
func (p *Partition) DispensableBytes() (bytes int64) {
	end := p.dispensableEnd(p.HighWatermark())
	for _, segment := range p.log.Segments() {
		if segment.Sealed && segment.Next <= end {
			bytes += segment.Bytes
		}
	}
	return bytes
}

// trimLimit returns the offset below which segments may be removed, for a high watermark.
type trimLimit func(highWatermark cluster.Offset) cluster.Offset

func (p *Partition) trim(
	ctx context.Context, below cluster.Offset, limit trimLimit,
) (removed int, bytes int64, err error) {
	if err := p.checkOnline(); err != nil {
		return 0, 0, err
	}
	// The sync writes the producer snapshot at the new local start, which cannot be rebuilt without these segments.
	if log := p.log.raw(); log.SyncedSealedEnd() < log.SegmentBase(below) {
		if err := p.flushBeforeDeletion(ctx); err != nil {
			return 0, 0, err
		}
	}
	for ctx.Err() == nil {
		segments, size, err := p.trimStep(below, limit)
		removed += segments
		bytes += size
		if err != nil || segments < trimStepSegments {
			return removed, bytes, err
		}
	}
	return removed, bytes, ctx.Err()
}

// trimStep removes up to trimStepSegments segments. Each step checks P4 anew, because a long trim may outlast the tier.
func (p *Partition) trimStep(below cluster.Offset, limit trimLimit) (removed int, bytes int64, err error) {
	p.structure.Lock()
	defer p.structure.Unlock()
	if err := p.checkOnline(); err != nil {
		return 0, 0, err
	}
	log := p.log.raw()
	below = log.LimitToSegments(min(below, limit(p.HighWatermark())), trimStepSegments)
	removed, bytes, err = log.DeleteSealedBelow(below)
	if removed > 0 {
		p.cfg.OnChange()
	}
	return removed, bytes, p.handleLogError(err)
}

// TrimBelowFloor seals and removes the local segments that start within the range compacted in the remote tier (P16),
// because they may hold values that were erased there. The segments that keep a tail from growing back go too. It takes
// no lock if there is nothing to do.
func (p *Partition) TrimBelowFloor(ctx context.Context) (removed int, bytes int64, err error) {
	floor, log := p.remoteOnlyEndOffset(), p.log.raw()
	if p.ShouldRegrow() {
		floor = max(floor, min(p.incompleteEnd(), p.remoteEnd()))
	}
	if floor <= log.SegmentBase(0) || p.attached() || p.checkOnline() != nil {
		return 0, 0, nil
	}
	if p.log.ActiveBase() < min(floor, p.log.EndOffset()) {
		err = p.Roll() // if the disk is too full to roll, still remove the sealed segments
	}
	// The producer snapshot at the new local start must be durable first.
	bound, below := min(p.localDeletionLimit(p.HighWatermark()), log.SyncedSealedEnd()), cluster.NoOffset
	for _, s := range p.log.Segments() {
		if s.Sealed && s.Base < floor && s.Next <= bound {
			below = s.Next
		}
	}
	if below == cluster.NoOffset {
		return 0, 0, err
	}
	return p.TrimLocal(ctx, below)
}
