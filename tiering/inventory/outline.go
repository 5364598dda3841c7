package inventory

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
)

// ErrStoreChanged means that a plan cannot be carried out, and must be made again.
var ErrStoreChanged = errors.New("the store no longer has what the plan found")

// ManifestRef identifies the manifest that a plan has chosen. The digest also covers the checksums of its runs.
type ManifestRef struct {
	TP      cluster.TopicPartition
	version manifest.Version
	digest  [sha256.Size]byte
}

func RefOf(m *manifest.Manifest) ManifestRef {
	return ManifestRef{m.Partition, m.Version, sha256.Sum256(m.Encode())}
}

// Read downloads the manifest again, and fails unless it is the same.
func (r ManifestRef) Read(ctx context.Context, w manifest.Writer) (*manifest.Manifest, error) {
	key := w.Layout.ManifestKey(r.TP, r.version)
	m, err := w.Read(ctx, key)
	if err == nil && RefOf(m) != r {
		return nil, fmt.Errorf("%w: %q was replaced", ErrStoreChanged, key)
	}
	return m, err
}

// ChainOutline describes a chain of segments by how it differs from its manifest. A chain has no gaps, so each
// segment is the exception that begins at the end of the one before, or else the manifest's entry that does.
type ChainOutline struct {
	base, end cluster.Offset
	// exceptions are the segments that come from a footer, or were extended over lost offsets.
	exceptions SegmentList
	// manifest is nil if all segments are exceptions.
	manifest *ManifestRef
}

func (s *StoredPartition) outlineOf(segments SegmentList) (o ChainOutline) {
	if len(segments) == 0 {
		return o
	}
	o.base, o.end = segments[0].Base, segments[len(segments)-1].End
	for _, seg := range segments {
		if seg.Rank != inManifestRank {
			o.exceptions = append(o.exceptions, seg)
		}
	}
	if len(o.exceptions) < len(segments) {
		o.manifest = new(RefOf(s.Manifest))
	}
	return o
}

// Replay calls add with each segment of the chain, in order. It has one run of the manifest in memory at a time.
func (o ChainOutline) Replay(ctx context.Context, w manifest.Writer, add func(request.RestoredSegment) error) error {
	next, exceptions := o.base, o.exceptions
	addExceptions := func() error {
		for ; len(exceptions) > 0 && exceptions[0].Base == next; exceptions = exceptions[1:] {
			if err := add(exceptions[0].Unpack()); err != nil {
				return err
			}
			next = exceptions[0].End
		}
		return nil
	}
	if err := addExceptions(); err != nil || o.manifest == nil {
		return err
	}
	m, err := o.manifest.Read(ctx, w)
	if err != nil {
		return err
	}
	for seg, err := range w.LiveSegments(ctx, m) {
		if err != nil {
			return err
		}
		if seg.Base != next {
			continue
		}
		if err := add(segmentToRestore(w.Layout, seg)); err != nil {
			return err
		}
		next = seg.End
		if err := addExceptions(); err != nil || next == o.end {
			return err
		}
	}
	return fmt.Errorf("%w: manifest %s has no segment at offset %d", ErrStoreChanged, m.Version, next)
}

// ManifestSegments yields the segments of the chain, in order, as entries of a new manifest.
func (o ChainOutline) ManifestSegments(ctx context.Context, w manifest.Writer) iter.Seq2[manifest.Segment, error] {
	return func(yield func(manifest.Segment, error) bool) {
		stopped := errors.New("the reader has stopped")
		err := o.Replay(ctx, w, func(s request.RestoredSegment) error {
			s.FilteredAt = min(s.FilteredAt, o.end) // as in Restoration.Run
			if !yield(manifestEntryOf(s), nil) {
				return stopped
			}
			return nil
		})
		if err != nil && !errors.Is(err, stopped) {
			yield(manifest.Segment{}, err)
		}
	}
}

func manifestEntryOf(s request.RestoredSegment) manifest.Segment {
	return manifest.FromCatalog(catalog.Segment{
		SegmentSpan: s.SegmentSpan,
		Object:      s.Object,
		FilteredAt:  s.FilteredAt,
		Generation:  s.Generation,
		UploadedMs:  s.UploadedMs,
	})
}
