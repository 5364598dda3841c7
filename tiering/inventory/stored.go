package inventory

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/manifest"
	"strandline/tiering/segmentobject"
)

// StoredPartition describes a partition's objects that are in the store but not in the catalog.
type StoredPartition struct {
	TP      cluster.TopicPartition
	Summary catalog.Summary
	// Sizes maps the key of each of the partition's objects to its size.
	Sizes    manifest.Sizes
	Manifest *manifest.Manifest // nil if there is none
	// ReplacesCatalog is set if the manifest has a higher generation, so its segments replace all those in the
	// catalog (N1). summary is then reset to have no segments.
	ReplacesCatalog bool
	Found           CandidateSet
	// relying are the manifest's segments that have a basis, and are in the catalog already.
	relying []request.SegmentSpan
	// unusableEnd is the highest end offset of the objects that no manifest lists and that cannot be restored from
	// their footers, because they are damaged, compacted or imported.
	unusableEnd cluster.Offset
	// name is the topic's name, as read from an object's footer.
	name string
	// Damaged holds an error for each object that could not be read.
	Damaged []error
	unlistedObjects
	unlistedErasures
}

// RecordAndIgnoreDamageError notes and drops an error about a damaged or missing object.
func (s *StoredPartition) RecordAndIgnoreDamageError(err error) error {
	if !IsDamage(err) {
		return err
	}
	s.Damaged = append(s.Damaged, err)
	return nil
}

// AddManifestSegments finds the segments of a manifest that the catalog lacks.
func (s *StoredPartition) AddManifestSegments(ctx context.Context, w manifest.Writer, m *manifest.Manifest) error {
	s.Manifest, s.Found, s.relying = m, CandidateSet{}, nil
	switch {
	case m == nil, m.Generation < s.Summary.Generation: // the catalog has replaced some of the manifest's objects
		return nil
	case m.Generation > s.Summary.Generation && !m.Deleted:
		start := max(s.Summary.LogStart, m.LogStart)
		s.ReplacesCatalog, s.Summary = true, catalog.NewSummary()
		s.Summary.LogStart, s.Summary.RemoteEnd = start, m.LiveStart
	}
	for seg, err := range w.LiveSegments(ctx, m) {
		if err != nil {
			return err
		}
		if seg.Base >= s.Summary.RemoteEnd {
			s.Found.put(segmentToRestore(w.Layout, seg), inManifestRank)
		} else if manifest.BasisOf(seg.ID) > 0 {
			s.relying = append(s.relying, segmentToRestore(w.Layout, seg).SegmentSpan)
		}
	}
	return nil
}

// segmentToRestore converts a manifest's entry.
func segmentToRestore(l manifest.Layout, seg manifest.Segment) request.RestoredSegment {
	return request.RestoredSegment{
		SegmentSpan: request.SegmentSpan{
			ID:          seg.ID,
			Base:        seg.Base,
			End:         seg.End,
			LeaderEpoch: seg.LeaderEpoch,
			Location:    l.Location,
			Key:         l.Relocate(seg.Key),
		},
		Object:     seg.Object,
		FilteredAt: seg.FilteredAt,
		Generation: seg.Generation,
		UploadedMs: seg.UploadedMs,
	}
}

// SegmentOfIndex describes an object that no manifest lists.
func SegmentOfIndex(l manifest.Layout, key string, x *segmentobject.Index) request.RestoredSegment {
	f := x.Footer()
	return request.RestoredSegment{
		SegmentSpan: request.SegmentSpan{
			ID:          f.Segment,
			Base:        f.Base,
			End:         f.End,
			LeaderEpoch: f.LeaderEpoch,
			Location:    l.Location,
			Key:         key,
		},
		Object: x.Summary(),
	}
}

// ManifestKeys returns the keys of the listed manifests, the oldest first.
func (s *StoredPartition) ManifestKeys(l manifest.Layout) (keys []string) {
	prefix := l.ManifestPrefix(s.TP)
	for key := range s.Sizes.All() {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// inManifestRank is the CandidateSegment.rank of an object listed in a manifest, which wins over all unlisted objects.
const inManifestRank = math.MaxInt64

// ReadFooters finds the objects that neither the catalog nor the manifest covers.
func (s *StoredPartition) ReadFooters(ctx context.Context, w manifest.Writer, known watch.Catalog) error {
	from := max(s.Summary.RemoteEnd, s.Summary.Floor)
	if m := s.Manifest; m != nil && m.Compacted() && m.Generation >= s.Summary.Generation {
		from = max(from, m.RemoteEnd) // unlisted objects below the manifest's end were replaced
	}
	for key, size := range s.Sizes.All() {
		base, isSegment := manifest.SegmentBase(key)
		id, isErasure := manifest.ErasureID(key)
		if !isSegment || (base < from && !isErasure) || s.Found.get(key) != nil {
			continue
		}
		if isErasure { // an output that the catalog has needs no footer, and a year's footers would take long to read
			_, listed, err := known.Find(s.TP, id)
			if err != nil {
				return err
			}
			if listed {
				continue
			}
		}
		x, err := segmentobject.OpenIndex(ctx, w.Store, key, size)
		if err == nil {
			err = CheckIndex(w.Layout, s.TP, key, x)
		}
		if err != nil {
			if err := s.RecordAndIgnoreDamageError(err); err != nil {
				return err
			}
			s.unusableEnd = max(s.unusableEnd, base+1)
			continue
		}
		f := x.Footer()
		hasOwnKey := key == w.Layout.SegmentKey(
			cluster.TopicPartition{Topic: f.Topic, Partition: f.Partition}, f.Base, f.Segment)
		seg, listed, err := known.Find(s.TP, f.Segment)
		switch s.name = f.TopicName; {
		case err != nil:
			return err
		case listed && seg.State == catalog.Replaced:
		case s.precedesManifest(f.LeaderEpoch, f.Created):
		case isErasure && f.Rewritten && hasOwnKey:
			s.noteErasure(SegmentOfIndex(w.Layout, key, x), f.Created.UnixMilli())
		case f.Rewritten || f.Imported: // such an object becomes live only through a manifest (N1)
			s.unusableEnd = max(s.unusableEnd, f.End)
		case hasOwnKey:
			s.Found.put(SegmentOfIndex(w.Layout, key, x), f.Created.UnixMilli())
		}
	}
	return s.dropOutdatedErasures(ctx, w, known, from)
}

// precedesManifest reports whether an object that a compacted partition's manifest does not list is from an earlier
// leader. It is then no later upload, but was given up or replaced. It can lie past the manifest's end if a restored
// log has replaced its backup.
func (s *StoredPartition) precedesManifest(epoch cluster.LeaderEpoch, created time.Time) bool {
	m := s.Manifest
	return m != nil && m.Compacted() && !m.Deleted && epoch < m.WriterEpoch() && created.UnixMilli() < m.CreatedMs
}

// LeaderEpoch returns the highest leader epoch in the partition's manifest and the given segments.
func (s *StoredPartition) LeaderEpoch(segments SegmentList) (highest cluster.LeaderEpoch) {
	if s.Manifest != nil {
		highest = max(highest, s.Manifest.WriterEpoch())
	}
	for seg := range segments.Unpacked {
		highest = max(highest, seg.LeaderEpoch, seg.Object.LastEpoch)
	}
	return highest
}
