package locallog

import (
	"errors"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// Damage is a range of offsets that a segment cannot serve, and the cause of a read's error there (L16).
type Damage = segment.Damage

// Damage returns the known damage in offset order, even below the log start offset. It does no I/O.
func (l *Log) Damage() (all []Damage) {
	if !l.everDamaged.Load() {
		return nil
	}
	for _, s := range l.segments.Load().list {
		all = append(all, s.Damage()...)
	}
	return all
}

func (l *Log) onDamage(file string, d Damage) {
	l.everDamaged.Store(true)
	if d.To > max(l.StartOffset(), l.config.LogStart) { // a trim leaves the file, so each Open finds the damage again
		l.logger().Error("a segment is damaged; its other offsets are served",
			"file", file, "position", d.Start, "from", d.From, "to", d.To-1, "unreadable", d.Unreadable,
			"remedy", "none if the store or another replica has a sound copy; otherwise see `strandline cluster status`")
	}
	if l.config.OnDamage != nil {
		l.config.OnDamage()
	}
}

// SawTxns reports whether the producer state has known a transaction since Open. It does no I/O.
func (l *Log) SawTxns() bool { return l.sawTxns.Load() }

// mustSealDamage reports whether the active segment has damage. Only the snapshot and the indexes of a sealed segment
// can tell the next Open what the damaged batches held.
func (l *Log) mustSealDamage() bool { return len(l.active().Damage()) > 0 }

// FindDamageBelow reads the batches that TruncateTo(end) needs, so that their damage is known while the log is whole.
func (l *Log) FindDamageBelow(end cluster.Offset) error {
	err := l.withCurrentSegments(func(s *segmentList) error {
		cut := s.list[s.indexOf(end)]
		if _, _, err := cut.FindBatch(cut.Base()); err != nil {
			return err
		}
		_, err := l.producersAt(end, s.list)
		return err
	})
	if errors.As(err, new(Damage)) {
		return nil
	}
	return err
}

// TruncationPoint lowers end to the first known damage of its segment. A truncation makes that segment the active
// one, which must be sound.
func (l *Log) TruncationPoint(end cluster.Offset) cluster.Offset {
	s := l.segments.Load()
	if damage := s.list[s.indexOf(end)].Damage(); len(damage) > 0 {
		return min(end, damage[0].From)
	}
	return end
}

// VerifyBatches verifies the checksums of about maxBytes of batches from an offset on, within one segment. It returns
// the offset at which to continue. Damage that it meets is known from then on.
func (l *Log) VerifyBatches(from cluster.Offset, maxBytes int64) (next cluster.Offset, err error) {
	err = l.withCurrentSegments(func(s *segmentList) error {
		seg := s.list[s.indexOf(from)]
		next = seg.Next()
		first, found, err := seg.FindBatch(from)
		if err != nil || !found {
			return err
		}
		h, err := seg.Acquire()
		if err != nil {
			return err
		}
		defer h.Release()
		for b, err := range segment.Batches(h.File(), seg.Bytes(), first.Position, seg.Base(), seg.LogName()) {
			if err != nil {
				return err
			}
			if b.Position-first.Position >= maxBytes {
				next = b.Batch.BaseOffset()
				break
			}
		}
		return nil
	})
	return next, err
}

// FindDamage makes the segment's damage known to its log, after a reader of the view has met a bad batch.
func (v *SealedView) FindDamage() error {
	if len(v.segs) == 0 {
		return nil
	}
	return v.segs[len(v.segs)-1].FindDamage()
}
