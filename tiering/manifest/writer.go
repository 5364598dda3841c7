package manifest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"strandline/internal/cluster"
	"strandline/tiering/objstore"
)

// ErrSuperseded: a manifest of a later leader epoch, or the same version, exists.
var ErrSuperseded = errors.New("a later manifest exists")

// DefaultSegmentsPerRun is the default number of segments in a run, a part of a manifest's list stored as its own
// object.
const DefaultSegmentsPerRun = 1024

// manifestBytesMax bounds the size of a manifest or a run.
const manifestBytesMax = 64 << 20

// Writer writes manifests of one location.
type Writer struct {
	Store  objstore.Store
	Layout Layout
	// RunSegments is the number of segments per Run object. A manifest lists fewer than twice that many segments
	// inline. The default is DefaultSegmentsPerRun.
	RunSegments int
}

func (w Writer) runSegments() int {
	if w.RunSegments > 0 {
		return w.RunSegments
	}
	return DefaultSegmentsPerRun
}

// Write stores m as a manifest object and returns it with its segment list filled in. If previous is not nil, its run
// objects are reused where possible. New runs are stored while the segments are read, so few are in memory.
func (w Writer) Write(ctx context.Context, previous *Manifest, m Manifest, segments SegmentsAfter) (*Manifest, error) {
	b := builder{
		w:      w,
		m:      m,
		newRun: func(key string, data []byte) error { return w.put(ctx, key, data) },
	}
	if err := b.build(Previous{Manifest: previous}, segments); err != nil {
		return nil, err
	}
	return w.Put(ctx, &Draft{manifest: b.m})
}

// Put stores a draft's new runs and then its manifest (M2), which it returns.
func (w Writer) Put(ctx context.Context, d *Draft) (*Manifest, error) {
	for _, run := range d.runs {
		if err := w.put(ctx, run.key, run.data); err != nil {
			return nil, err
		}
	}
	m := d.manifest
	key := w.Layout.ManifestKey(m.Partition, m.Version)
	err := w.put(ctx, key, m.Encode())
	if errors.Is(err, objstore.ErrExists) {
		err = fmt.Errorf("%w: %q", ErrSuperseded, key)
	}
	if err != nil {
		return nil, err
	}
	return &m, nil
}

func (w Writer) put(ctx context.Context, key string, b []byte) error {
	_, err := w.Store.Put(ctx, key, objstore.NewBytesBody(b), objstore.PutOptions{
		IfAbsent: true,
		CRC32C:   objstore.CRC32C(b),
		HasCRC:   true,
	})
	return err
}

// ListedManifest is a manifest object as a LIST shows it.
type ListedManifest struct {
	Key string
	Version
	Modified time.Time
}

// List returns the manifests of a partition, oldest version first.
func (w Writer) List(ctx context.Context, tp cluster.TopicPartition) ([]ListedManifest, error) {
	return w.ListFrom(ctx, tp, Version{})
}

// ListRuns returns the keys of a partition's Run objects, which hold chunks of its manifests' segment lists.
func (w Writer) ListRuns(ctx context.Context, tp cluster.TopicPartition) ([]string, error) {
	var keys []string
	for info, err := range w.Store.List(ctx, w.Layout.PartitionPrefix(tp)+runName, "") {
		if err != nil {
			return nil, err
		}
		keys = append(keys, info.Key)
	}
	return keys, nil
}

// Latest returns a partition's manifest with the highest version, or nil.
func (w Writer) Latest(ctx context.Context, tp cluster.TopicPartition) (*Manifest, error) {
	list, err := w.List(ctx, tp)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	return w.Read(ctx, list[len(list)-1].Key)
}

func (w Writer) download(ctx context.Context, key string) ([]byte, error) {
	b, err := objstore.ReadAll(ctx, w.Store, key, manifestBytesMax)
	if errors.Is(err, objstore.ErrTooLarge) {
		return nil, &CorruptError{key, manifestBytesMax, objstore.ErrTooLarge.Error()}
	}
	return b, err
}

// Read downloads, decodes and checks a manifest. It rewrites the keys in Runs to use the store's current prefix.
// Content that no broker writes, such as another partition's key, is ErrCorrupt.
func (w Writer) Read(ctx context.Context, key string) (*Manifest, error) {
	b, err := w.download(ctx, key)
	if err != nil {
		return nil, err
	}
	m, err := Decode(key, b)
	if err != nil {
		return nil, err
	}
	for i := range m.Runs {
		m.Runs[i].Key = w.Layout.Relocate(m.Runs[i].Key)
	}
	if err := w.Layout.checkManifest(key, m); err != nil {
		return nil, &CorruptError{key, 0, err.Error()}
	}
	return m, nil
}

// LiveSegments yields a manifest's live segments in order, downloading the Run objects that the manifest refers to.
func (w Writer) LiveSegments(ctx context.Context, m *Manifest) iter.Seq2[Segment, error] {
	return func(yield func(Segment, error) bool) {
		for _, ref := range m.Runs {
			run, err := w.readRun(ctx, m, ref)
			if err != nil {
				yield(Segment{}, err)
				return
			}
			for _, s := range run.Segments {
				if m.MayListSegment(s.End) && !yield(s, nil) {
					return
				}
			}
		}
		for _, s := range m.Segments {
			if m.MayListSegment(s.End) && !yield(s, nil) {
				return
			}
		}
	}
}

func (w Writer) readRun(ctx context.Context, m *Manifest, ref RunRef) (*Run, error) {
	b, err := w.download(ctx, ref.Key)
	if err != nil {
		return nil, err
	}
	if int64(len(b)) != ref.Bytes || objstore.CRC32C(b) != ref.CRC32C {
		return nil, &CorruptError{ref.Key, 0, "not the run that the manifest names"}
	}
	run, err := DecodeRun(ref.Key, b)
	if err != nil {
		return nil, err
	}
	if err := w.Layout.checkRun(m.Partition, ref, run); err != nil {
		return nil, &CorruptError{ref.Key, 0, err.Error()}
	}
	return run, nil
}
