package sweep_test

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/sweep"
)

func (w *world) submit(req request.Request) {
	w.t.Helper()
	_, err := w.catalog.Submit(w.t.Context(), req)
	require.NoError(w.t, err)
}

// put announces and stores an object of the first partition. The sweeper reads none.
func (w *world) put(base, end cluster.Offset, bytes int64, rewrite bool) request.SegmentSpan {
	r, layout, id := w.replicas[0], w.writer().Layout, cluster.NewSegmentID()
	epoch, _ := r.Leading()
	span := request.SegmentSpan{
		ID:          id,
		Base:        base,
		End:         end,
		LeaderEpoch: epoch,
		Location:    layout.Location,
		Key:         layout.SegmentKey(r.TP, base, id),
	}
	w.submit(request.StartSegment{
		Partition:   r.TP,
		LeaderEpoch: epoch,
		Span:        span,
		Deadline:    time.Now().Add(w.uploads),
		Rewrite:     rewrite,
	})
	_, err := w.store.Store.Put(w.t.Context(), span.Key, objstore.NewBytesBody(make([]byte, bytes)),
		objstore.PutOptions{})
	require.NoError(w.t, err)
	return span
}

// swap replaces the live segments [from, to) of the first partition with one of the same size as the first.
func (w *world) swap(from, to int) {
	inputs := w.live(w.replicas[0])[from:to]
	last, object := inputs[len(inputs)-1], inputs[0].Object
	object.Rewritten, object.LastEpoch = true, last.Object.LastEpoch
	span := w.put(inputs[0].Base, last.End, object.ObjectBytes, true)
	req := request.SwapSegments{
		Partition:   w.replicas[0].TP,
		LeaderEpoch: span.LeaderEpoch,
		Output:      span.ID,
		Object:      object,
	}
	for _, s := range inputs {
		req.Inputs = append(req.Inputs, s.ID)
	}
	w.submit(req)
}

func newUploaded(t *testing.T, segments int) *world {
	w := newWorld(t, 1)
	for range segments {
		w.replicas[0].AddSegment(3, 100)
	}
	w.start()
	w.pass(5 * time.Second)
	require.Len(t, w.live(w.replicas[0]), segments)
	return w
}

func (w *world) requireCleanScrub() {
	report, err := w.s.Scrub(w.t.Context())
	require.NoError(w.t, err)
	require.Empty(w.t, report.Samples)
}

func TestReplacedObjectsWaitForTheirGeneration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newUploaded(t, 4)
		r := w.replicas[0]
		w.swap(3, 4) // leaves the totals as they were
		w.pass(5 * time.Second)
		require.EqualValues(t, 1, w.manifest(r).Generation)
		require.Equal(t, w.live(r)[3].End, w.manifest(r).Floor)
		require.Len(t, w.keys(manifest.SegmentSuffix), 5, "the delay has not passed")

		w.store.refusesManifests.Store(true)
		w.swap(1, 3)
		w.put(0, w.live(r)[0].End, 10, true) // a rewrite that ended before its swap
		w.pass(time.Minute)
		require.Len(t, w.keys(manifest.SegmentSuffix), 5, "the manifest names the inputs of the second swap")
		w.requireCleanScrub()

		w.store.refusesManifests.Store(false)
		w.pass(5 * time.Second)
		w.requireInStep()
		w.requireCleanScrub()
		sequence := w.manifest(r).Sequence
		w.pass(time.Minute)
		require.Equal(t, sequence, w.manifest(r).Sequence)
	})
}

func TestWindowOfReplacedObjects(t *testing.T) {
	for name, event := range map[string]func(*windowed){
		"one leader": func(*windowed) {},
		"elections":  (*windowed).elect,
		"restarts":   (*windowed).restart,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWindowed(t, 0)
				for i := range 30 {
					w.swap(1+i%2, 2+i%2)
					w.watch(10 * time.Second)
					if i%3 == 0 {
						event(w)
					}
				}
			})
		})
	}
}

func TestManifestAheadOfTheCatalogStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newUploaded(t, 3)
		r := w.replicas[0]
		w.stop()
		// The metadata was saved during the first rewrite, which the store has seen succeed.
		r.ChangeSettings(func(s *config.Topic) { s.TierCompacted = true })
		output := w.put(0, w.live(r)[0].End, 10, true)
		ahead := *w.manifest(r)
		ahead.Sequence, ahead.Generation = ahead.Sequence+1, 1
		_, err := w.writer().Write(t.Context(), nil, ahead, func(cluster.Offset) iter.Seq2[manifest.Segment, error] {
			return func(yield func(manifest.Segment, error) bool) {
				yield(manifest.Segment{End: output.End, Key: output.Key}, nil)
			}
		})
		require.NoError(t, err)
		w.catalog.SetEpoch(r.TP, 2)
		r.SetLeader(2, true)
		w.start()
		require.ErrorIs(t, w.s.CheckCatalog(t.Context(), r.TP, 2), sweep.ErrCatalogBehind)
		w.pass(5 * time.Minute)
		require.Equal(t, ahead.Version, w.manifest(r).Version)
		require.Contains(t, w.keys(manifest.SegmentSuffix), output.Key)
		require.Contains(t, w.s.Status().LastErrors[r.TP].Text, "strandline tier recover")
		require.ErrorIs(t, w.s.CheckCatalog(t.Context(), r.TP, 2), sweep.ErrCatalogBehind)

		w.swap(0, 1) // stands for a repair
		require.NoError(t, w.s.CheckCatalog(t.Context(), r.TP, 2))
		w.pass(time.Minute)
		w.requireInStep()
	})
}

func TestImportHasNoManifestAndNoRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newUploaded(t, 2)
		r := w.replicas[0]
		require.NoError(t, w.a.Close())
		before, old := w.manifest(r), w.live(r)
		w.submit(request.BeginImport{Partition: r.TP, LeaderEpoch: 1, End: old[1].End})
		upload := func(s catalog.Segment) {
			s.Object.Imported = true
			w.submit(request.PublishSegment{
				Partition:   r.TP,
				LeaderEpoch: 1,
				ID:          w.put(s.Base, s.End, s.Object.ObjectBytes, false).ID,
				Object:      s.Object,
			})
		}
		upload(old[0])
		r.ChangeSettings(func(s *config.Topic) { s.RetentionTime = time.Second })
		w.pass(time.Minute)
		require.Equal(t, before, w.manifest(r))
		require.Len(t, w.keys(manifest.SegmentSuffix), 3, "the last manifest still names the discarded objects")
		require.Len(t, w.live(r), 1)

		r.ChangeSettings(func(s *config.Topic) { s.RetentionTime = config.Forever })
		upload(old[1])
		w.pass(5 * time.Second)
		w.requireInStep()
		require.True(t, w.manifest(r).Segments[0].Object.Imported)
	})
}

func TestAbandonedImportsLeaveTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newUploaded(t, 2)
		r, old := w.replicas[0], w.live(w.replicas[0])
		require.NoError(t, w.a.Close())
		attempt := func(epoch cluster.LeaderEpoch) (key string) {
			r.SetLeader(epoch, true)
			w.submit(request.BeginImport{Partition: r.TP, LeaderEpoch: epoch, End: old[1].End})
			span, object := w.put(old[0].Base, old[0].End, old[0].Object.ObjectBytes, false), old[0].Object
			object.Imported = true
			w.submit(request.PublishSegment{Partition: r.TP, LeaderEpoch: epoch, ID: span.ID, Object: object})
			w.put(old[1].Base, old[1].End, 10, false) // in flight when the leader stops
			return span.Key
		}
		first := attempt(2)
		attempt(3)
		last := attempt(4)
		w.pass(10 * time.Second)
		require.Contains(t, w.keys(manifest.SegmentSuffix), first, "the delay has not passed")
		w.pass(time.Minute)
		keys := w.keys(manifest.SegmentSuffix)
		require.Subset(t, keys, []string{old[0].Key, old[1].Key, last}, "the manifest names the earlier tier")
		require.Len(t, keys, 4, "and the last attempt has an upload in flight")
	})
}

func TestRewriteDoesNotPostponeRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		r.SetClock(time.Now().Add(24 * time.Hour).UnixMilli()) // so the upload time counts
		r.AddSegment(3, 100)
		r.ChangeSettings(func(s *config.Topic) {
			s.CleanupPolicy, s.RetentionTime = config.CleanupCompact|config.CleanupDelete, time.Minute
		})
		w.start()
		w.pass(50 * time.Second)
		w.swap(0, 1)
		w.pass(15 * time.Second)
		require.Empty(t, w.live(r))
		w.pass(time.Minute)
		w.requireInStep()
	})
}

// slowListing lets time pass between a listing and its first result.
type slowListing struct{ objstore.Store }

func (s slowListing) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		var all []objstore.Info
		for info := range s.Store.List(ctx, prefix, after) {
			all = append(all, info)
		}
		time.Sleep(time.Minute)
		for _, info := range all {
			if !yield(info, nil) {
				return
			}
		}
	}
}

func TestScrubPassesAnObjectThatIsSweptMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newUploaded(t, 2)
		w.pass(time.Minute)
		w.swap(0, 2)
		cfg := w.cfg
		cfg.Store = slowListing{w.store}
		report, err := sweep.New(cfg).Scrub(t.Context())
		require.NoError(t, err)
		require.Empty(t, report.Samples)
		w.requireInStep()
	})
}
