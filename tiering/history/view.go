package history

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
)

// View is the list of objects in one manifest of another cluster, after it was checked (attach A8).
type View struct {
	Manifest *manifest.Manifest
	// Start and End are the offsets that an attached partition serves. Segments and skipped cover them without a gap.
	Start, End cluster.Offset
	Segments   inventory.SegmentList
	// skipped holds the runs that were not read, because the catalog lists their segments already.
	skipped []manifest.RunRef
}

// ReadView reads the list of a manifest that w.Read has returned. It adopts no footer, because the source may yet
// abandon such an upload. It skips the given runs. For AdoptView, the catalog must list their segments.
func ReadView(ctx context.Context, w manifest.Writer, m *manifest.Manifest, adopted ...manifest.RunRef) (*View, error) {
	damaged := func(format string, args ...any) error {
		return &manifest.CorruptError{
			Key:    w.Layout.ManifestKey(m.Partition, m.Version),
			Reason: fmt.Sprintf(format, args...),
		}
	}
	unread, skipped := withoutRuns(m, adopted)
	stored := inventory.StoredPartition{TP: m.Partition, Summary: catalog.NewSummary()}
	if err := stored.AddManifestSegments(ctx, w, unread); err != nil {
		return nil, err
	}
	// A manifest's list is read after its offsets, so retention and uploads may have moved on in between.
	v := &View{Manifest: m, Start: max(m.LogStart, m.LiveStart), skipped: skipped}
	for _, c := range stored.Found.List() {
		if key := c.Key(); !strings.HasSuffix(key, c.ID().String()+manifest.SegmentSuffix) {
			return nil, damaged("it names %q, which is not the object of segment %s", key, c.ID())
		}
		if c.End > v.Start {
			v.Segments = append(v.Segments, c)
		}
	}
	slices.SortFunc(v.Segments, func(a, b *inventory.CandidateSegment) int { return cmp.Compare(a.Base, b.Base) })
	v.End = v.pastSkipped(v.Start)
	epoch := cluster.NoLeaderEpoch
	for s := range v.Segments.Unpacked {
		switch o := s.Object; {
		// Each segment must start where the one before it ends. Only the first may start earlier, because the view's start
		// can lie inside it.
		case s.Base > v.End || (s.Base < v.End && v.End > v.Start):
			return nil, damaged("a segment with the offsets [%d, %d) follows offset %d", s.Base, s.End, v.End)
		case o.FirstEpoch < epoch || catalog.CheckObject(s.ID, o, manifest.EpochMax) != nil:
			return nil, damaged("the sizes or leader epochs of segment %s are impossible", s.ID)
		}
		v.End = v.pastSkipped(s.End)
		epoch = s.Object.LastEpoch
	}
	if v.End < m.RemoteEnd {
		return nil, damaged("its segments end at offset %d, not at %d", v.End, m.RemoteEnd)
	}
	return v, nil
}

// Shortfall says whether Segments rely on records after the view's end.
func (v *View) Shortfall() manifest.Shortfall {
	return manifest.ShortfallOf(v.Segments.Spans, v.End, v.Manifest.WriterEpoch())
}

// LastEpoch returns the highest leader epoch of the batches in Segments, or NoLeaderEpoch.
func (v *View) LastEpoch() cluster.LeaderEpoch {
	if len(v.Segments) == 0 {
		return cluster.NoLeaderEpoch
	}
	return v.Segments[len(v.Segments)-1].Unpack().Object.LastEpoch
}
