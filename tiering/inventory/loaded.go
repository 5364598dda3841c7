package inventory

import (
	"context"
	"errors"
	"slices"

	"strandline/broker/storage/leaderepoch"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/watch"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// LoadedPartition is a partition with all its objects in memory. A plan keeps only what condense returns.
type LoadedPartition struct {
	StoredPartition
	RecoveredChain
	// Final is the manifest that says that the topic is deleted, or nil.
	Final *manifest.Manifest
	// manifestDamaged is set if a later manifest than StoredPartition.manifest cannot be used.
	manifestDamaged bool
	// manifestReplaced is set if a listed manifest is gone, as when a running cluster has replaced it.
	manifestReplaced bool
	// Ahead is set if the partition's objects in the store are newer than its catalog.
	Ahead bool
	// Producer is the highest producer id in the last object.
	Producer cluster.ProducerID
	// Epochs is the history of leader epochs in the last object.
	Epochs []leaderepoch.Entry
	// lastCreatedMs is when the last object was created.
	lastCreatedMs int64
}

func newLoadedPartition(tp cluster.TopicPartition, sizes manifest.Sizes) *LoadedPartition {
	return &LoadedPartition{StoredPartition: StoredPartition{
		TP:      tp,
		Summary: catalog.NewSummary(),
		Sizes:   sizes,
	}}
}

// ReadManifests loads the latest manifest that does not mark a deletion. It falls back
// from a damaged manifest to an earlier one only if all objects of that one exist.
func (p *LoadedPartition) ReadManifests(ctx context.Context, w manifest.Writer) error {
	for _, key := range slices.Backward(p.ManifestKeys(w.Layout)) {
		m, err := w.Read(ctx, key)
		if errors.Is(err, objstore.ErrNotFound) {
			p.manifestReplaced = true
			continue
		}
		if err == nil && m.Deleted {
			p.Final = m
			continue
		}
		with := p.StoredPartition
		if err == nil {
			err = with.AddManifestSegments(ctx, w, m)
		}
		if err == nil && (!p.manifestDamaged || len(with.missingKeys()) == 0) {
			p.StoredPartition = with
			return nil
		}
		p.manifestDamaged = true
		if err := p.RecordAndIgnoreDamageError(err); err != nil {
			return err
		}
	}
	return nil
}

// ReadObjects determines which of the partition's objects to restore. It verifies that the last object's index is
// readable, because a leader cannot start without that index. gapEnd is the first offset of a local log that
// begins above the catalog's remote end, or else 0.
func (p *LoadedPartition) ReadObjects(
	ctx context.Context, w manifest.Writer, known watch.Catalog, gapEnd cluster.Offset,
) error {
	if err := p.ReadFooters(ctx, w, known); err != nil {
		return err
	}
	for p.RecoveredChain = p.buildSegmentChain(); len(p.Segments) > 0; p.RecoveredChain = p.buildSegmentChain() {
		last := p.Segments[len(p.Segments)-1].Unpack()
		x, err := segmentobject.ReadIndex(ctx, w.Store, last.Key, last.Object)
		if err == nil {
			err = CheckIndex(w.Layout, p.TP, last.Key, x)
		}
		if err == nil {
			p.Producer = HighestProducerID(x)
			p.Epochs = x.Epochs()
			p.lastCreatedMs = x.Footer().Created.UnixMilli()
			break
		}
		if err := p.RecordAndIgnoreDamageError(err); err != nil {
			return err
		}
		p.Sizes.Delete(last.Key)
	}
	p.Ahead = p.ReplacesCatalog || p.erasedInputIsGone ||
		(p.Manifest != nil && (p.Manifest.LogStart > p.Summary.LogStart || p.manifestEnd() > p.Summary.RemoteEnd))
	for _, seg := range p.Segments {
		if p.Ahead {
			break
		}
		_, announced, err := known.Find(p.TP, seg.ID())
		if err != nil {
			return err
		}
		// An announced upload is normally repeated, and its object deleted. Without the local segment, that would lose it.
		p.Ahead = !announced || seg.End <= gapEnd
	}
	if p.Ahead {
		return p.adoptErasures(w.Layout, known)
	}
	if len(p.Segments) > 0 {
		// Restore nothing: the catalog already knows these objects as running or abandoned uploads.
		p.RecoveredChain = RecoveredChain{
			SegmentChain: SegmentChain{Start: p.Summary.LogStart},
			End:          max(p.Summary.LogStart, p.Summary.RemoteEnd),
		}
	}
	return nil
}
