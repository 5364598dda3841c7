package remotelog_test

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/producerstate"
	"strandline/tiering/archive/tiertest"
)

// cacheEach reads the start of each of the given objects.
func (w *world) cacheEach(r *tiertest.Replica, objects ...int) {
	for _, i := range objects {
		s, err := w.read(r, r.Segments()[i].Base, 1)
		require.NoError(w.t, err)
		contents(w.t, s)
	}
}

func TestAReadGoesOnThroughCachedObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20)
		r := w.replica(0, 5, 4, 50)
		segments := r.Segments()
		twoObjects := len(local(r, 0)) - len(local(r, segments[2].Base))
		for name, c := range map[string]struct {
			change  func(*partition.RemoteRead)
			objects int
		}{
			"to the first that is not cached": {func(*partition.RemoteRead) {}, 3},
			"within the byte limit":           {func(rd *partition.RemoteRead) { rd.MaxBytes = twoObjects + 10 }, 2},
			"below the bound":                 {func(rd *partition.RemoteRead) { rd.Bound = segments[1].Next }, 2},
			"not into the local log":          {func(rd *partition.RemoteRead) { rd.LocalFrom = segments[2].Base }, 2},
		} {
			w.wipe()
			w.cacheEach(r, 4, 2, 1)
			rd := partition.RemoteRead{Bound: noBound, MaxBytes: mib, MinOneBatch: true}
			c.change(&rd)
			s, err := w.log.Read(t.Context(), r.TP, rd)
			require.NoError(t, err, name)
			require.Equal(t, segments[c.objects].Base, s.NextOffset, name)
			require.True(t, bytes.Equal(local(r, 0), append(contents(t, s), local(r, s.NextOffset)...)), name)
		}
	})
}

// R9: the aborted transactions of all objects are returned, and none that is open at an object's end is followed.
func TestAReadStopsAtAnObjectThatEndsInAnAbortedTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20)
		r := tiertest.NewReplica(w.fs, w.catalog, "orders", 0)
		for range 4 {
			r.AddSegment(4, 50)
		}
		segments := r.Segments()
		r.Aborted = []producerstate.AbortedTxn{
			{ProducerID: 1, First: segments[0].Base, Last: segments[0].Next - 1, LastStableOffset: segments[0].Next},
			{ProducerID: 2, First: segments[1].Base, Last: segments[2].Base, LastStableOffset: segments[2].Base + 1},
		}
		w.tier(r)
		w.cacheEach(r, 3, 2, 1)
		s, err := w.log.Read(t.Context(), r.TP, partition.RemoteRead{Bound: noBound, MaxBytes: mib, Committed: true})
		require.NoError(t, err)
		contents(t, s)
		require.Equal(t, segments[1].Next, s.NextOffset)
		require.Equal(t, r.Aborted, s.Aborted)
	})
}
