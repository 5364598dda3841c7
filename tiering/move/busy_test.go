package move

import (
	"context"
	"io"
	"iter"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/backup"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// busyStore calls a function before each read, and before each key of a listing.
type busyStore struct {
	objstore.Store
	mu     sync.Mutex
	before func(readKey string)
}

func (s *busyStore) step(readKey string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.before(readKey)
}

func (s *busyStore) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	s.step(key)
	return s.Store.Get(ctx, key, off, n)
}

// List has pages of one key.
func (s *busyStore) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		for more := true; more; {
			s.step("")
			more = false
			s.Store.List(ctx, prefix, after)(func(info objstore.Info, err error) bool {
				after = info.Key
				more = yield(info, err)
				return false
			})
		}
	}
}

func (f *fixture) moveWhile(t *testing.T, before func(readKey string)) (Report, error) {
	p, err := Prepare(t.Context(), &busyStore{Store: f.from, before: before}, f.to, time.Minute)
	require.NoError(t, err)
	return p.Copy(t.Context(), func(int64) {})
}

// replace rewrites the second segment, the manifest, its runs and the backups, and deletes the old ones.
func (f *fixture) replace(t *testing.T) {
	layout := f.from.writer().Layout
	old := []string{f.segments[1].Key}
	for info, err := range f.from.List(t.Context(), layout.Root(), "") {
		require.NoError(t, err)
		if !strings.HasSuffix(info.Key, manifest.SegmentSuffix) {
			old = append(old, info.Key)
		}
	}
	f.swaps++
	f.segments[1] = f.upload(t, f.segments[1].Base, time.UnixMilli(1+f.swaps))
	f.writeManifest(t, 0)
	data, err := backup.Encode(&backup.Snapshot{}) // it also decodes as empty group offsets
	require.NoError(t, err)
	for _, series := range []backup.Series{backup.SnapshotSeries, 7} {
		key := backup.ObjectName{Generation: 1, Series: series, Sequence: uint64(f.swaps)}.Key(layout)
		_, err = f.from.Put(t.Context(), key, objstore.NewBytesBody(data), objstore.PutOptions{})
		require.NoError(t, err)
	}
	require.NoError(t, f.from.Delete(t.Context(), old...))
}

// requireUsable requires the backups, and the objects of every manifest.
func (f *fixture) requireUsable(t *testing.T) {
	f.requireCopy(t, 3)
	w := f.to.writer()
	listed, err := w.List(t.Context(), f.tp)
	require.NoError(t, err)
	for _, l := range listed {
		m, err := w.Read(t.Context(), l.Key)
		require.NoError(t, err)
		for s, err := range w.LiveSegments(t.Context(), m) {
			require.NoError(t, err)
			_, err = f.to.Head(t.Context(), w.Layout.Relocate(s.Key))
			require.NoError(t, err)
		}
	}
	backups, err := backup.Read(t.Context(), f.to, w.Layout)
	require.NoError(t, err)
	require.Len(t, backups, 1)
	require.NotNil(t, backups[0].Snapshot)
	require.Len(t, backups[0].Offsets, 1)
}

func TestACopyIsUsableWheneverTheSourceChanges(t *testing.T) {
	for _, distance := range []int{0, 7, 20} { // between two changes; 0 is one change
		for at, steps := 1, 1; at <= steps; at++ {
			f := newFixture(t)
			f.replace(t)
			steps = 0
			report, err := f.moveWhile(t, func(string) {
				steps++
				if steps == at || steps == at+distance {
					f.replace(t)
				}
			})
			require.NoError(t, err, "step %d", at)
			require.Empty(t, report.Missing, "step %d", at)
			f.requireUsable(t)
		}
	}
}

func TestACopyThatCannotKeepUpFailsAndTheNextContinues(t *testing.T) {
	for _, part := range []string{"/manifest-", "/run-", "/cluster-", "/offsets-"} {
		f := newFixture(t)
		f.replace(t)
		_, err := f.moveWhile(t, func(key string) {
			if strings.Contains(key, part) {
				f.replace(t)
			}
		})
		require.ErrorIs(t, err, ErrSourceTooBusy, part)
		report, err := f.move(t.Context())
		require.NoError(t, err)
		require.GreaterOrEqual(t, report.Present, int64(3))
		f.requireUsable(t)
	}
}

func TestASecondCopyFollowsAnUndeletedTopic(t *testing.T) {
	f := newFixture(t)
	final := manifest.Manifest{Partition: f.tp, Version: manifest.Version{Sequence: 9}, Deleted: true}
	key := f.from.writer().Layout.ManifestKey(f.tp, final.Version)
	_, err := f.from.Put(t.Context(), key, objstore.NewBytesBody(final.Encode()), objstore.PutOptions{})
	require.NoError(t, err)
	_, err = f.move(t.Context())
	require.NoError(t, err)
	require.NoError(t, f.from.Delete(t.Context(), key))
	_, err = f.move(t.Context())
	require.NoError(t, err)
	f.requireCopy(t, 3)
}
