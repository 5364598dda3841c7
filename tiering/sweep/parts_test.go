package sweep_test

import (
	"context"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// uploadsStore lists unfinished uploads, whatever the prefix.
type uploadsStore struct {
	objstore.Store
	objstore.PartUploader
	keys       []string
	beforeList func(ctx context.Context) error
}

func (s *uploadsStore) ListUploads(ctx context.Context, _ string) iter.Seq2[objstore.Upload, error] {
	return func(yield func(objstore.Upload, error) bool) {
		err := s.beforeList(ctx)
		for _, key := range s.keys {
			if !yield(objstore.Upload{Key: key}, err) {
				return
			}
		}
	}
}

func (s *uploadsStore) AbortUpload(_ context.Context, u objstore.Upload) error {
	s.keys = slices.DeleteFunc(s.keys, func(key string) bool { return key == u.Key })
	return nil
}

// announce adds an upload that is never published, and returns its key.
func (w *world) announce(lasts time.Duration) string {
	layout, tp := w.writer().Layout, w.replicas[0].TP
	sum, _ := w.catalog.Summary(tp)
	span := request.SegmentSpan{
		ID:       cluster.NewSegmentID(),
		Base:     sum.RemoteEnd,
		End:      sum.RemoteEnd + 5,
		Location: layout.Location,
	}
	span.Key = layout.SegmentKey(tp, span.Base, span.ID)
	_, err := w.catalog.Submit(context.Background(), request.StartSegment{
		Partition:   tp,
		LeaderEpoch: 1,
		Span:        span,
		Deadline:    time.Now().Add(lasts),
	})
	require.NoError(w.t, err)
	return span.Key
}

func (w *world) deleteTopic() {
	w.gone.Store(true)
	w.catalog.DeleteTopic(w.topic.ID, "orders", 1)
}

func startWithUploads(t *testing.T, beforeList func(context.Context) error) (*world, *uploadsStore) {
	w := newWorld(t, 1)
	uploads := &uploadsStore{Store: w.store, beforeList: beforeList}
	w.cfg.Store = uploads
	w.replicas[0].AddSegment(3, 100)
	w.replicas[0].AddSegment(3, 100)
	w.start()
	w.pass(5 * time.Second)
	return w, uploads
}

func TestOnlyOurDeadUploadsAreAborted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, uploads := startWithUploads(t, func(context.Context) error { return nil })
		r := w.replicas[0]
		foreign := []string{"another/program.seg", w.writer().Layout.PartitionPrefix(r.TP) + "backup.tar"}
		dead := w.announce(time.Second)
		kept := append([]string{w.live(r)[0].Key, w.announce(3 * time.Minute)}, foreign...)
		uploads.keys = append([]string{dead}, kept...)
		w.live(r) // the catalog's lock orders this write before the sweeper's reads
		w.pass(time.Minute)
		require.Equal(t, kept, uploads.keys)
		w.deleteTopic()
		w.pass(5 * time.Minute)
		require.Equal(t, foreign, uploads.keys)
	})
}

func TestCleaningDelaysNoDeletion(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var granted atomic.Bool
			w, uploads := startWithUploads(t, func(ctx context.Context) error {
				if hangs {
					<-ctx.Done()
				}
				if granted.Load() {
					return nil
				}
				return &objstore.Error{Class: objstore.ErrAccess}
			})
			r := w.replicas[0]
			uploads.keys = []string{w.announce(time.Second)}
			_, err := r.AdvanceLogStart(t.Context(), r.Segments()[1].Base)
			require.NoError(t, err)
			w.pass(time.Minute)
			require.Len(t, w.keys(manifest.SegmentSuffix), 1)
			require.Zero(t, w.s.Status().WaitingObjects)
			w.deleteTopic()
			w.pass(time.Minute)
			require.Empty(t, w.catalog.DeletedTopics())
			if hangs {
				return
			}
			require.Contains(t, strings.Join(finding.Texts(w.s.Warnings()), ""), "access denied")
			granted.Store(true)
			w.pass(time.Minute)
			require.Empty(t, uploads.keys)
			require.Empty(t, w.s.Warnings())
		})
	}
}

func TestOneDeniedObjectKeepsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		for range 4 {
			r.AddSegment(3, 100)
		}
		w.store.fail = func(verb objstore.Verb, key string) error {
			if verb == objstore.VerbDelete && strings.Contains(key, "/00000000000000000000-") {
				return &objstore.Error{Op: verb, Key: key, Class: objstore.ErrAccess}
			}
			return nil
		}
		w.start()
		w.pass(5 * time.Second)
		all := w.keys(manifest.SegmentSuffix)
		_, err := r.AdvanceLogStart(t.Context(), r.Segments()[3].Base)
		require.NoError(t, err)
		w.pass(time.Minute)
		require.Equal(t, []string{all[0], all[3]}, w.keys(manifest.SegmentSuffix))
		require.EqualValues(t, 1, w.s.Status().WaitingObjects)
		require.Contains(t, w.s.Status().LastErrors[r.TP].Text, all[0])
	})
}

func TestADeniedManifestIsShownAndKeepsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 20)
		var granted atomic.Bool
		w.store.fail = func(verb objstore.Verb, key string) error {
			if !granted.Load() && strings.Contains(key, "manifest-") && !strings.Contains(key, "/19/manifest-") {
				return &objstore.Error{Op: verb, Key: key, Class: objstore.ErrAccess}
			}
			return nil
		}
		for _, r := range w.replicas {
			r.AddSegment(1, 10)
		}
		w.start()
		w.pass(10 * time.Second)
		require.NotNil(t, w.manifest(w.replicas[19]))
		require.Contains(t, w.s.Status().LastErrors[w.replicas[0].TP].Text, "access denied")
		granted.Store(true)
		w.pass(10 * time.Second)
		require.Empty(t, w.s.Status().LastErrors)
	})
}
