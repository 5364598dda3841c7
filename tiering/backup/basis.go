package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// A recovery reads the journal on the basis of a snapshot. It uses the pieces only of the topics that it knows. This
// file keeps that basis in the store (B11).

// stopRetryPause is the pause while a stopping broker waits for the claims.
const stopRetryPause = 100 * time.Millisecond

// changesBasis reports whether a recovery would misread the journal with a snapshot from before a change.
func changesBasis(d *image.Delta) bool {
	redefines := func(t image.TopicChange) bool {
		return t.Old == nil || t.New == nil || t.Configs || len(t.Old.Partitions) != len(t.New.Partitions)
	}
	return slices.ContainsFunc(d.Topics, redefines) || slices.Contains(d.Configs, cluster.NoBroker) ||
		d.From.JournalState() != d.To.JournalState()
}

// haveSameBasis is the opposite of changesBasis, for two snapshots.
func haveSameBasis(a, b *Snapshot) bool {
	sameTopic := func(a, b Topic) bool {
		return a.ID == b.ID && a.Partitions == b.Partitions && maps.Equal(a.Configs, b.Configs)
	}
	return slices.EqualFunc(a.Topics, b.Topics, sameTopic) && maps.Equal(a.BrokerConfigs, b.BrokerConfigs) &&
		maps.Equal(a.Features, b.Features)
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

// SaveBasisAtStop returns nil once the store has a snapshot with this broker's topics and configs, or a later one. It
// needs no quorum, which the last brokers of a cluster lack. Call it after Close, and while the broker has its claim.
func (w *Writer) SaveBasisAtStop(ctx context.Context) error {
	err := w.saveBasis(ctx)
	// The claims of a young cluster are under way, and the other brokers may be writing the same snapshot.
	for errors.Is(err, location.ErrClaimUncertain) || errors.Is(err, objstore.ErrExists) {
		chans.Sleep(ctx, stopRetryPause)
		next := w.saveBasis(ctx)
		if next != nil && ctx.Err() != nil {
			break // the earlier error names the cause
		}
		err = next
	}
	return err
}

func (w *Writer) saveBasis(ctx context.Context) error {
	img := w.cfg.Image()
	own := SnapshotOf(img, w.cfg.Broker)
	if !w.StoreInUse() || onTick.mustAwaitRecovery(img, SnapshotSeries) || len(own.Topics)+len(own.Deleted) == 0 {
		return nil
	}
	layout, err := w.cfg.Ownership.Check(ctx)
	if err != nil {
		return err
	}
	stored, _, err := ReadSnapshotAfter(ctx, w.cfg.Store, layout, "")
	if err != nil {
		return err
	}
	// Without a quorum, this broker may have missed a restore or a forced quorum, after which indexes are used again.
	if stored != nil && stored.ClusterID == own.ClusterID &&
		(haveSameBasis(stored, own) || stored.Metadata.Restores > img.RestoreNumber()) {
		return nil
	}
	if err := w.confirmMayWrite(ctx, w.cfg.Gate.MayDelete); err != nil {
		return err
	}
	return w.cfg.Ownership.WhileOwner(ctx, func(ctx context.Context) error {
		return w.putUnlessBehind(ctx, layout, img.Index())
	})
}

// putUnlessBehind writes a snapshot unless the store has one of this index or a later one. No controller has confirmed
// the image, so a later snapshot is no sign of a restore, and must stay the newest.
func (w *Writer) putUnlessBehind(ctx context.Context, layout manifest.Layout, index uint64) error {
	s, unlock, err := w.lockSeries(ctx, SnapshotSeries)
	if err != nil {
		return err
	}
	defer unlock()
	first := ObjectName{Generation: w.cfg.Ownership.Generation(), Series: SnapshotSeries}
	if err := w.loadStoredBackupVersions(ctx, layout, first, s, onTick); err != nil {
		return err
	}
	if s.newest != nil && s.newest.position() >= index {
		if s.lost {
			return fmt.Errorf("%s is missing or damaged", s.newest.Key(layout))
		}
		return nil
	}
	c, err := w.readContent(SnapshotSeries, s)
	if err != nil {
		return err
	}
	return w.putVersion(ctx, layout, first, s, c, index)
}
