package backup

import (
	"errors"
	"slices"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// A recovery reads the journal on the basis of a snapshot. It uses the pieces only of the topics that it knows. This
// file keeps that basis in the store (B11).

// changesBasis reports whether a recovery would misread the journal with a snapshot from before a change.
func changesBasis(d *image.Delta) bool {
	redefines := func(t image.TopicChange) bool {
		return t.Old == nil || t.New == nil || t.Configs || len(t.Old.Partitions) != len(t.New.Partitions)
	}
	return slices.ContainsFunc(d.Topics, redefines) || slices.Contains(d.Configs, cluster.NoBroker) ||
		d.From.JournalState() != d.To.JournalState()
}

// unsavedBasis describes the changes of the basis that the store may lack. It is zero without any.
type unsavedBasis struct {
	since time.Time // of the first
	index uint64    // of the last
	err   error     // of the last save, or nil
}

// noteBasis has a snapshot saved if the journal may need one.
func (w *Writer) noteBasis(d *image.Delta) {
	if d.To.JournalState() != request.JournalOpen {
		return
	}
	starts := d.From.Index() == 0 // the first delta has the whole image
	changed := !starts && changesBasis(d)
	if changed {
		w.mu.Lock()
		if w.unsaved.since.IsZero() {
			w.unsaved.since = time.Now()
		}
		w.unsaved.index = d.To.Index()
		w.mu.Unlock()
	}
	if changed || starts || SnapshotWriter(d.From) != SnapshotWriter(d.To) {
		chans.Signal(w.snapshotDue)
	}
}

// record notes the result of a save that began at an index of the metadata.
func (u *unsavedBasis) record(index uint64, err error) {
	switch {
	case u.since.IsZero():
	case err != nil && !errors.Is(err, ErrNotWriter):
		u.err = err
	case index >= u.index:
		*u = unsavedBasis{}
	default:
		u.err = nil
	}
}

// UnsavedBasis returns since when the stored snapshot lacks a change that the journal needs, or zero. The error is that
// of the last attempt to save it, or nil.
func (w *Writer) UnsavedBasis() (since time.Time, _ error) {
	w.mu.Lock()
	u := w.unsaved
	w.mu.Unlock()
	if u.since.IsZero() || !w.StoreInUse() || onTick.mustAwaitRecovery(w.cfg.Image(), SnapshotSeries) {
		return time.Time{}, nil // a recovery saves what it restores
	}
	return u.since, u.err
}
