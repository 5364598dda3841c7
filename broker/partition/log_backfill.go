package partition

import (
	"context"
	"errors"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// backfillStepBytes is how much Backfill reads and writes at a time.
const backfillStepBytes = 1 << 20

var (
	errPurgedDuringCopy = errors.New("tombstones expired during the copy; if that repeats, raise delete.retention.ms")
	errCopyLacksMarker  = errors.New("a transaction in the store has no marker")
)

// purgeState changes before a compacted tier can lose a tombstone. A copy that spans a change may have read a value
// before it, and miss that value's tombstone after it.
type purgeState struct {
	point     cluster.Offset
	rewritten bool // until then, an import may replace the objects with a log that lacks tombstones
}

// purgeStateBelow ignores the tombstones from local on, which the log has itself.
func (p *Partition) purgeStateBelow(local cluster.Offset) purgeState {
	remote, tp := p.cfg.Remote, p.cfg.TopicPartition
	return purgeState{min(remote.PurgePoint(tp), local), remote.Floor(tp) > p.catalogLogStartOffset()}
}

// Backfill copies the records that only the tier has to the front of the local log,
// atomically and in any role. Appends and reads go on. It fails with locallog.ErrSourceChanged
// if the log or its settings changed during the copy. Only one call may run at a time.
func (p *Partition) Backfill(ctx context.Context) error {
	p.backfilling.Store(true)
	defer p.cfg.OnChange() // trims have waited
	defer p.backfilling.Store(false)
	from, local := p.catalogLogStartOffset(), p.log.LocalStartOffset()
	tiered, purged := p.settings.Load().Tiered, p.purgeStateBelow(local)
	mayGoOn := func() bool { return p.NeedsBackfill() && p.settings.Load().Tiered == tiered }
	var prefix *locallog.PrefixRewrite
	defer func() {
		if prefix != nil {
			_ = prefix.Abort() // the next locallog.Open removes leftover files
		}
	}()
	var batches []byte
	for end := min(local, p.remoteEnd()); from < end; {
		base := from
		next := from
		err := error(nil)
		if batches, next, err = p.readRemoteBatches(ctx, batches[:0], from, local); err != nil {
			return err
		}
		if len(batches) > 0 { // the log may start inside a batch
			base = min(base, recordbatch.Batch(batches).BaseOffset())
		}
		switch {
		case !mayGoOn():
			return locallog.ErrSourceChanged
		case p.purgeStateBelow(local) != purged:
			return errPurgedDuringCopy
		case p.DiskFull():
			return p.diskFullError()
		}
		_, err = p.RunCopyStep(func(log *locallog.Log) (err error) {
			if prefix == nil {
				if prefix, err = log.BeginPrefix(base, local); err != nil {
					return err
				}
			}
			return prefix.Append(batches)
		})
		if err != nil {
			return err
		}
		from = next
	}
	if prefix == nil {
		return nil
	}
	removedBelow := cluster.Offset(0)
	if tiered {
		if err := p.requireMarkers(prefix); err != nil {
			return err
		}
		// A follower that is further behind must copy the log again, because the head may lack tombstones (P10).
		removedBelow = min(p.cfg.Remote.Floor(p.cfg.TopicPartition), local)
	}
	p.structure.Lock()
	defer p.structure.Unlock()
	if !mayGoOn() {
		return locallog.ErrSourceChanged
	}
	p.log.changes.Add(1) // a move or a compaction pass that has begun does not know the head
	return p.publishRewrite(prefix.Rewrite, removedBelow)
}

// requireMarkers fails if the tier has removed a transaction between the copy's reads of its records and its marker.
func (p *Partition) requireMarkers(prefix *locallog.PrefixRewrite) error {
	_, err := p.RunCopyStep(func(*locallog.Log) error {
		lacks, err := prefix.LacksMarker()
		if err == nil && lacks {
			return errCopyLacksMarker
		}
		return err
	})
	return err
}
