package sweep_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// keepKeys makes the store fail every deletion of the keys.
func (w *world) keepKeys(class error, keys ...string) {
	w.store.fail = func(verb objstore.Verb, key string) error {
		if verb == objstore.VerbDelete && slices.Contains(keys, key) {
			return &objstore.Error{Op: verb, Key: key, Class: class}
		}
		return nil
	}
}

func TestObjectsThatStayHoldUpNoLaterBatch(t *testing.T) {
	for name, c := range map[string]struct {
		class        error
		kept         int
		topicDeleted bool
	}{
		"a whole batch is denied":    {objstore.ErrAccess, 500, false},
		"one is always throttled":    {objstore.ErrThrottled, 1, false},
		"those of a deleted topic":   {objstore.ErrAccess, 500, true},
		"one of a deleted topic too": {objstore.ErrUnavailable, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				r := w.replicas[0]
				for range 510 {
					r.AddSegment(1, 10)
				}
				w.start()
				w.pass(10 * time.Second)
				all := w.keys(manifest.SegmentSuffix)
				want := slices.Clone(all[:c.kept])
				w.keepKeys(c.class, all[:c.kept]...)
				if c.topicDeleted {
					w.gone.Store(true)
					w.catalog.DeleteTopic(r.TP.Topic, "orders", 1)
				} else {
					_, err := r.AdvanceLogStart(t.Context(), r.Segments()[509].Base)
					require.NoError(t, err)
					want = append(want, all[509])
				}
				w.pass(30 * time.Second)
				require.Equal(t, want, w.keys(manifest.SegmentSuffix))
				sum, _ := w.catalog.Summary(r.TP)
				require.EqualValues(t, len(want), sum.LiveCount+sum.DeadCount, "the catalog forgets exactly what is gone")
			})
		})
	}
}

func TestARefusedManifestKeepsOnlyTheMarkOfItsTopicsDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		for _, r := range w.replicas {
			r.AddSegment(1, 10)
		}
		w.start()
		w.pass(10 * time.Second)
		prefix := w.writer().Layout.ManifestPrefix(w.replicas[0].TP)
		w.keepKeys(objstore.ErrAccess, w.keys(prefix)[0])
		w.gone.Store(true)
		w.catalog.DeleteTopic(w.topic.ID, "orders", 2)
		w.pass(time.Minute)
		require.True(t, w.manifest(w.replicas[0]).Deleted)
		for _, key := range w.keys(w.topic.ID.String()) {
			require.True(t, strings.HasPrefix(key, prefix), key)
		}
		require.Len(t, w.catalog.DeletedTopics(), 1)
	})
}
