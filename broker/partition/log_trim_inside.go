package partition

import (
	"context"
	"errors"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// TrimWithinSegment removes the local records below an offset that may lie inside a segment, even the active segment,
// and returns the bytes freed. It must copy the segment's remaining records, and does nothing if they exceed
// copyBytesMax. Like TrimLocal, it removes only records that are deleted or uploaded (P4).
func (p *Partition) TrimWithinSegment(
	ctx context.Context, below cluster.Offset, copyBytesMax int64,
) (freed int64, err error) {
	if below <= p.log.raw().SegmentBase(0) || p.attached() || p.checkOnline() != nil {
		return 0, nil
	}
	if !p.trimming.CompareAndSwap(false, true) { // two copies would have the same file names
		return 0, locallog.ErrSourceChanged
	}
	defer p.trimming.Store(false)
	first := p.log.Segments()[0]
	if below, freed = min(below, p.localDeletionLimit(p.HighWatermark())), first.Bytes; below <= first.Base {
		return 0, nil
	}
	if below < first.Next {
		if damage := p.log.raw().Damage(); len(damage) > 0 && damage[0].SegmentBase == first.Base {
			return 0, nil // the copy needs every batch, for the producer state
		}
		batch, err := p.log.FindBatch(below)
		if err != nil {
			return 0, p.mapTrimError(err)
		}
		if batch.SegmentBase == first.Base {
			below, freed = min(below, batch.Base), batch.Position
		}
	}
	if freed == 0 || first.Bytes-freed > copyBytesMax {
		return 0, nil
	}
	if !first.Sealed {
		if err := p.Roll(); err != nil {
			return 0, err
		}
	}
	if err := p.flushBeforeDeletion(ctx); err != nil { // only a synced segment can be rewritten
		return 0, err
	}
	if removed, bytes, err := p.TrimLocal(ctx, below); removed > 0 || err != nil {
		return bytes, err
	}
	if err := p.rewriteFirstSegmentFrom(below); err != nil {
		return 0, err
	}
	return freed, nil
}

// mapTrimError maps an error of TrimWithinSegment. An offset that is no longer in the log means a concurrent trim or
// truncation.
func (p *Partition) mapTrimError(err error) error {
	if err = p.handleLogError(err); errors.Is(err, ErrOffsetOutOfRange) {
		return locallog.ErrSourceChanged
	}
	return err
}

// rewriteFirstSegmentFrom replaces the first segment with its batches from an offset on.
func (p *Partition) rewriteFirstSegmentFrom(from cluster.Offset) error {
	var suffix *locallog.Rewrite
	_, err := p.RunCopyStep(func(log *locallog.Log) (err error) {
		suffix, err = log.CopySuffix(from)
		return err
	})
	if err != nil {
		return p.handleRewriteError(err)
	}
	defer func() { _ = suffix.Abort() }() // the next locallog.Open removes leftover files
	p.structure.Lock()
	defer p.structure.Unlock()
	if p.localDeletionLimit(p.HighWatermark()) < from {
		return locallog.ErrSourceChanged
	}
	return p.publishRewrite(suffix, 0)
}
