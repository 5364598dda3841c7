package sweep_test

import (
	"context"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

// listedEarlier lists a store as it was before its segments were uploaded.
type listedEarlier struct{ objstore.Store }

func (l listedEarlier) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		for info, err := range l.Store.List(ctx, prefix, after) {
			if !strings.HasSuffix(info.Key, ".seg") && !yield(info, err) {
				return
			}
		}
	}
}

func TestScrubRaisesNoFalseAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.replicas[0].AddSegment(3, 100)
		w.replicas[0].AddSegment(3, 100)
		var relieved atomic.Bool
		w.cfg.Store, w.cfg.ScrubInterval = listedEarlier{w.store}, time.Minute
		w.cfg.Responsible = func() bool { return !relieved.Load() }
		w.start()
		w.pass(10 * time.Second)
		require.NoError(t, w.store.Store.Delete(t.Context(), w.live(w.replicas[0])[0].Key))
		w.pass(time.Minute)
		require.EqualValues(t, 1, w.s.Status().LastScrub.Missing, "the other object exists")
		relieved.Store(true)
		w.pass(time.Minute)
		require.Zero(t, w.s.Status().LastScrub, "another broker's report counts now")
	})
}

func TestRestartsDoNotPostponeTheScrubber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.cfg.ScrubInterval = time.Minute
		w.start()
		w.pass(40 * time.Second)
		w.stop()
		w.start()
		w.pass(40 * time.Second)
		require.NotZero(t, w.s.Status().LastScrub.At)
	})
}
