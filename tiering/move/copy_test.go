package move

import (
	"bytes"
	"context"
	"iter"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
	"strandline/tiering/segmentobject"
)

// bucket is a store in memory with a prefix.
type bucket struct {
	*faultstore.Store
	prefix string
}

func (b bucket) Location() objstore.Location {
	return objstore.Location{Scheme: objstore.SchemeS3, Bucket: "b", Prefix: b.prefix}
}

func (b bucket) writer() manifest.Writer {
	return manifest.Writer{Store: b, Layout: manifest.Layout{Store: b.Location(), Location: "loc"}, RunSegments: 1}
}

// fixture is a source with an owner, three segments and a manifest with runs.
type fixture struct {
	from, to bucket
	tp       cluster.TopicPartition
	segments []manifest.Segment
	replica  *tiertest.Replica
	swaps    int64
}

func newFixture(t *testing.T) *fixture {
	r := tiertest.NewReplica(disktest.NewCrash(1), tiertest.NewCatalog(), "t", 0)
	f := &fixture{
		from: bucket{faultstore.New(mem.New(), 1), "old"},
		to:   bucket{faultstore.New(mem.New(), 1), "new/er"},
		tp:   r.TP,
	}
	own(t, f.from, "ours")
	f.replica = r
	for range 3 {
		f.segments = append(f.segments, f.upload(t, r.AddSegment(3, 100).Base, time.UnixMilli(1)))
	}
	f.writeManifest(t, 0)
	return f
}

func (f *fixture) upload(
	t *testing.T, base cluster.Offset, at time.Time, changes ...func(*segmentobject.Source),
) manifest.Segment {
	view, err := f.replica.OpenSealed(base)
	require.NoError(t, err)
	defer view.Release()
	s := manifest.Segment{ID: cluster.NewSegmentID(), Base: view.Base, End: view.Next}
	source := segmentobject.Source{
		TopicName: "t",
		Topic:     f.tp.Topic,
		Segment:   s.ID,
		Base:      s.Base,
		End:       s.End,
		Batches:   view.Handle.File(),
		Bytes:     view.Bytes,
		Created:   at,
	}
	for _, change := range changes {
		change(&source)
	}
	object, err := segmentobject.Build(t.Context(), source)
	require.NoError(t, err)
	s.ID = source.Segment
	s.Key, s.Object = f.from.writer().Layout.SegmentKey(f.tp, s.Base, s.ID), object.Summary()
	_, err = f.from.Put(t.Context(), s.Key, object, object.PutOptions())
	require.NoError(t, err)
	return s
}

func own(t *testing.T, b bucket, clusterID string) {
	o := location.NewOwnership(location.OwnershipConfig{Store: b, ClusterID: clusterID})
	require.NoError(t, o.PutOwner(t.Context(), location.Owner{LocationID: "loc", Generation: 1}))
}

func (f *fixture) writeManifest(t *testing.T, first int) {
	start := f.segments[first].Base
	m := manifest.Manifest{
		Partition: f.tp,
		Version:   manifest.Version{Sequence: uint64(first + 1)},
		LogStart:  start,
		LiveStart: start,
		RemoteEnd: f.segments[2].End,
	}
	m.Generation, m.Sequence = f.swaps, m.Sequence+uint64(f.swaps)
	_, err := f.from.writer().Write(t.Context(), nil, m, func(cluster.Offset) iter.Seq2[manifest.Segment, error] {
		return func(yield func(manifest.Segment, error) bool) {
			for _, s := range f.segments[first:] {
				yield(s, nil)
			}
		}
	})
	require.NoError(t, err)
}

func (f *fixture) move(ctx context.Context) (Report, error) {
	p, err := Prepare(ctx, f.from, f.to, time.Minute)
	if err != nil {
		return Report{}, err
	}
	return p.Copy(ctx, func(int64) {})
}

// requireCopy follows the target's manifest and verifies its segments.
func (f *fixture) requireCopy(t *testing.T, segments int) {
	w := f.to.writer()
	m, err := w.Latest(t.Context(), f.tp)
	require.NoError(t, err)
	require.NotEmpty(t, m.Runs)
	for s, err := range w.LiveSegments(t.Context(), m) {
		require.NoError(t, err)
		_, err = segmentobject.Verify(t.Context(), f.to, w.Layout.Relocate(s.Key), -1)
		require.NoError(t, err)
		segments--
	}
	require.Zero(t, segments)
}

func damage(t *testing.T, b bucket, key string) {
	key = b.writer().Layout.Relocate(key)
	data, err := objstore.ReadAll(t.Context(), b, key, 1<<20)
	require.NoError(t, err)
	data[70]++
	_, err = b.Put(t.Context(), key, bytes.NewReader(data), objstore.PutOptions{})
	require.NoError(t, err)
}

func TestCopyContinuesAfterEachFailure(t *testing.T) {
	rules := []faultstore.Rule{{Verb: objstore.VerbGet, Key: "new/er/loc/*", Flip: true}}
	for i := range 14 {
		rules = append(rules, faultstore.Rule{
			Verb:        objstore.VerbPut,
			From:        i / 2,
			Class:       objstore.ErrUnavailable,
			AfterEffect: i%2 == 0,
		})
	}
	for _, rule := range rules {
		f := newFixture(t)
		f.to.Add(rule)
		first, err := f.move(t.Context())
		require.Error(t, err)
		f.to.Clear()
		second, err := f.move(t.Context())
		require.NoError(t, err)
		require.GreaterOrEqual(t, second.Present, first.Copied)
		f.requireCopy(t, 3)
	}
}

// classRecorder notes the objects that are written in the configured storage class.
type classRecorder struct {
	bucket
	mu   sync.Mutex
	keys []string
}

func (r *classRecorder) Put(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if o.ConfiguredClass {
		r.keys = append(r.keys, key)
	}
	return r.bucket.Put(ctx, key, body, o)
}

func TestOnlySegmentsThatStayAreCopiedIntoTheConfiguredClass(t *testing.T) {
	f := newFixture(t)
	imported := f.upload(t, f.replica.AddSegment(3, 100).Base, time.UnixMilli(1), func(s *segmentobject.Source) {
		s.Imported = true
	})
	erased := f.upload(t, f.replica.AddSegment(3, 100).Base, time.UnixMilli(1), func(s *segmentobject.Source) {
		s.Segment, s.Rewritten = manifest.MarkErasure(s.Segment), true
	})
	target := &classRecorder{bucket: f.to}
	p, err := Prepare(t.Context(), f.from, target, time.Minute)
	require.NoError(t, err)
	_, err = p.Copy(t.Context(), func(int64) {})
	require.NoError(t, err)

	layout := f.to.writer().Layout
	_, err = f.to.Head(t.Context(), layout.Relocate(imported.Key))
	require.NoError(t, err)
	want := []string{layout.Relocate(erased.Key)}
	for _, s := range f.segments {
		want = append(want, layout.Relocate(s.Key))
	}
	require.ElementsMatch(t, want, target.keys)
}

func TestSecondCopyRepairsAndRemovesExpiredSegments(t *testing.T) {
	f := newFixture(t)
	_, err := f.move(t.Context())
	require.NoError(t, err)
	damage(t, f.to, f.segments[2].Key)
	f.writeManifest(t, 1)
	// The first has expired. The second is lost, so its copy must stay.
	require.NoError(t, f.from.Delete(t.Context(), f.segments[0].Key, f.segments[1].Key))
	report, err := f.move(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, report.Removed)
	require.Empty(t, report.Missing)
	f.requireCopy(t, 2)
}

func TestSecondCopyRemovesReplacedSegments(t *testing.T) {
	f := newFixture(t)
	replaced, lost := f.segments[1], f.segments[0]
	unlisted := f.upload(t, f.segments[2].Base, time.UnixMilli(3)) // swapped after the last manifest
	_, err := f.move(t.Context())
	require.NoError(t, err)
	f.segments[1], f.swaps = f.upload(t, replaced.Base, time.UnixMilli(2)), 1
	f.writeManifest(t, 0)
	require.NoError(t, f.from.Delete(t.Context(), replaced.Key, lost.Key, unlisted.Key))
	report, err := f.move(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, report.Removed)
	_, err = f.to.Head(t.Context(), f.to.writer().Layout.Relocate(replaced.Key))
	require.ErrorIs(t, err, objstore.ErrNotFound)
	f.requireCopy(t, 3)
}

func TestReplacedSegmentStaysUntilItsReplacementIsCopied(t *testing.T) {
	f := newFixture(t)
	_, err := f.move(t.Context())
	require.NoError(t, err)
	replaced := f.segments[1]
	replacement := f.upload(t, replaced.Base, time.UnixMilli(2))
	f.segments[1] = replacement
	f.swaps = 1
	f.writeManifest(t, 0)
	require.NoError(t, f.from.Delete(t.Context(), replaced.Key))
	backup, err := objstore.ReadAll(t.Context(), f.from, replacement.Key, 1<<20)
	require.NoError(t, err)
	damage(t, f.from, replacement.Key)

	_, err = f.move(t.Context())
	require.ErrorIs(t, err, ErrDamaged)
	_, err = f.to.Head(t.Context(), f.to.writer().Layout.Relocate(replaced.Key))
	require.NoError(t, err, "no other intact object has these records")

	_, err = f.from.Put(t.Context(), replacement.Key, bytes.NewReader(backup), objstore.PutOptions{})
	require.NoError(t, err)
	report, err := f.move(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, report.Removed)
	f.requireCopy(t, 3)
}

func TestBundlesAreNotCopied(t *testing.T) {
	f := newFixture(t)
	before, err := Prepare(t.Context(), f.from, f.to, time.Minute)
	require.NoError(t, err)
	want := countObjects(t, before)
	_, err = f.from.Put(t.Context(), manifest.BundlePrefix(f.from.Location())+
		"20200101T0000/1-00000000000000ab-0000000001", bytes.NewReader([]byte("x")), objstore.PutOptions{})
	require.NoError(t, err)
	p, err := Prepare(t.Context(), f.from, f.to, time.Minute)
	require.NoError(t, err)
	require.Equal(t, want, countObjects(t, p))
	_, err = p.Copy(t.Context(), func(int64) {})
	require.NoError(t, err)
	f.requireCopy(t, 3)
	for info := range f.to.List(t.Context(), manifest.BundlePrefix(f.to.Location()), "") {
		t.Errorf("%s was copied", info.Key)
	}
}

func TestDamagedSourceIsNamed(t *testing.T) {
	f := newFixture(t)
	damage(t, f.from, f.segments[0].Key)
	report, err := f.move(t.Context())
	require.ErrorIs(t, err, ErrDamaged)
	require.ErrorContains(t, err, f.segments[0].Key)
	require.EqualValues(t, 6, report.Copied)
}

func TestMissingLiveSegmentIsNamed(t *testing.T) {
	f := newFixture(t)
	require.NoError(t, f.from.Delete(t.Context(), f.segments[1].Key))
	report, err := f.move(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{f.segments[1].Key}, report.Missing)
}

func TestTargetOfAnotherClusterIsRefused(t *testing.T) {
	f := newFixture(t)
	own(t, f.to, "theirs")
	_, err := f.move(t.Context())
	require.ErrorIs(t, err, ErrUnsafeTarget)
}

func TestNestedTargetIsRefused(t *testing.T) {
	f := newFixture(t)
	for _, prefix := range []string{"old/new", ""} {
		f.to.prefix = prefix
		_, err := f.move(t.Context())
		require.ErrorIs(t, err, ErrUnsafeTarget, prefix)
	}
	f.to.prefix = "old2"
	_, err := f.move(t.Context())
	require.NoError(t, err)
}

func TestContains(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(root, "t"), 0o700))
	require.NoError(t, os.Symlink("t", filepath.Join(root, "link")))
	dir := func(name string) objstore.Location {
		return objstore.Location{Scheme: objstore.SchemeFile, Bucket: filepath.Join(root, name)}
	}
	for name, want := range map[string]bool{"t/new": true, "link": true, "link/new/er": true, "t2": false, ".": false} {
		require.Equal(t, want, contains(dir("t"), dir(name)), name)
	}
	outer := objstore.Location{Scheme: objstore.SchemeS3, Bucket: "b"}
	require.False(t, contains(outer, objstore.Location{Scheme: objstore.SchemeS3, Bucket: "b2", Prefix: "t"}))
	require.False(t,
		contains(outer, objstore.Location{Scheme: objstore.SchemeS3, Endpoint: "other:9000", Bucket: "b", Prefix: "t"}))
}

func TestADamagedDownloadOfASmallObjectIsNotCopied(t *testing.T) {
	f := newFixture(t)
	_, err := f.from.Put(t.Context(), "old/loc/snapshot", bytes.NewReader([]byte("intact")), objstore.PutOptions{})
	require.NoError(t, err)
	f.from.Add(faultstore.Rule{
		Verb:  objstore.VerbGet,
		Key:   "old/loc/snapshot",
		Count: verifiedReadAttempts + 1,
		Flip:  true,
	})
	_, err = f.move(t.Context())
	require.ErrorIs(t, err, ErrDamaged)
	_, err = f.move(t.Context())
	require.NoError(t, err)
	copied, err := objstore.ReadAll(t.Context(), f.to, "new/er/loc/snapshot", 100)
	require.NoError(t, err)
	require.Equal(t, "intact", string(copied))
}
