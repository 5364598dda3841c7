package sweep_test

import (
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

const (
	window = 2 * time.Minute
	// slack covers the rounds of the sweeper and of the claim after a restart.
	slack = 20 * time.Second
)

// windowed is a world with a recovery window and a claim. It checks the window's
// promise from outside.
type windowed struct {
	*world
	epoch cluster.LeaderEpoch
	// needed holds the last time at which the latest manifest was, or named, each key.
	needed map[string]time.Time
}

func newWindowed(t *testing.T, storeAhead time.Duration) *windowed {
	w := &windowed{world: newWorld(t, 1), epoch: 1, needed: map[string]time.Time{}}
	w.store.ahead = storeAhead
	w.own = location.NewOwnership(location.OwnershipConfig{
		Store:     w.store,
		ClusterID: "c",
		Lease:     location.LeaseConfig{Interval: time.Second},
	})
	w.own.Start()
	t.Cleanup(func() { require.NoError(t, w.own.Close(t.Context())) })
	w.cfg.Ownership, w.cfg.RecoveryWindow = w.own, window
	for range 3 {
		w.replicas[0].AddSegment(1, 10)
	}
	w.start()
	w.watch(5 * time.Second)
	return w
}

func (w *windowed) elect() {
	w.epoch++
	w.catalog.SetEpoch(w.replicas[0].TP, w.epoch)
	w.replicas[0].SetLeader(w.epoch, true)
}

func (w *windowed) restart() {
	w.stop()
	w.elect()
	w.start()
}

// watch lets time pass. Each key must stay for the window after it was last needed,
// and must be gone soon after.
func (w *windowed) watch(d time.Duration) {
	w.t.Helper()
	for range d / time.Second {
		w.pass(time.Second)
		if m := w.manifest(w.replicas[0]); m != nil && !m.Deleted {
			w.needed[w.writer().Layout.ManifestKey(m.Partition, m.Version)] = time.Now()
			for _, run := range m.Runs {
				w.needed[run.Key] = time.Now()
			}
			for seg, err := range w.writer().LiveSegments(w.t.Context(), m) {
				require.NoError(w.t, err)
				w.needed[seg.Key] = time.Now()
			}
		}
		stored := map[string]bool{}
		for _, key := range w.keys("") {
			stored[key] = true
		}
		for key, at := range w.needed {
			if age := time.Since(at); (stored[key] && age > window+slack) || (!stored[key] && age <= window) {
				w.t.Fatalf("%s: stored is %v, %v after it was last needed", key, stored[key], age)
			}
		}
	}
}

// turnOver uploads one segment and expires one.
func (w *windowed) turnOver() {
	r := w.replicas[0]
	r.AddSegment(1, 10)
	_, err := r.AdvanceLogStart(w.t.Context(), w.live(r)[0].End)
	require.NoError(w.t, err)
}

func TestWindowOfABusyPartition(t *testing.T) {
	for name, c := range map[string]struct {
		event      func(*windowed)
		storeAhead time.Duration
	}{
		"one leader":                    {func(*windowed) {}, 0},
		"elections":                     {(*windowed).elect, 0},
		"restarts":                      {(*windowed).restart, 0},
		"restarts, store's clock slow":  {(*windowed).restart, -time.Hour},
		"restarts, store's clock ahead": {(*windowed).restart, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWindowed(t, c.storeAhead)
				for i := range 40 {
					w.turnOver()
					// The window begins with the manifest, however late that is.
					w.store.refusesManifests.Store(i >= 10 && i < 15)
					w.watch(10 * time.Second)
					if i%3 == 0 && (i < 9 || i > 14) {
						c.event(w)
					}
				}
			})
		})
	}
}

func TestWindowOutlastsRestarts(t *testing.T) {
	for name, event := range map[string]func(*windowed){
		"idle partition": (*windowed).turnOver,
		"deleted topic": func(w *windowed) {
			w.store.refusesManifests.Store(true)
			w.gone.Store(true)
			w.catalog.DeleteTopic(w.topic.ID, "orders", 1)
			w.watch(time.Minute)
			w.store.refusesManifests.Store(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWindowed(t, -time.Hour)
				event(w)
				for range 3 {
					w.watch(window * 3 / 4)
					w.restart()
				}
			})
		})
	}
}

// A run that only superseded manifests name goes with them.
func TestWindowOfRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindowed(t, 0)
		r := w.replicas[0]
		w.stop()
		writer, last := w.writer(), w.manifest(r)
		writer.RunSegments = 1
		next := *last
		next.Sequence++
		m, err := writer.Write(t.Context(), nil, next, func(cluster.Offset) iter.Seq2[manifest.Segment, error] {
			return writer.LiveSegments(t.Context(), last)
		})
		require.NoError(t, err)
		require.Len(t, m.Runs, 2)
		for i := range 12 {
			w.restart()
			if i < 2 {
				w.turnOver()
			}
			w.watch(30 * time.Second)
		}
		require.Empty(t, w.keys("run-"))
	})
}

func TestWindowPassesADamagedManifest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindowed(t, 0)
		w.turnOver()
		w.watch(5 * time.Second)
		m := w.manifest(w.replicas[0])
		w.restart()
		w.watch(5 * time.Second)
		_, err := w.store.Put(t.Context(), w.writer().Layout.ManifestKey(m.Partition, m.Version),
			objstore.NewBytesBody([]byte("damage")), objstore.PutOptions{})
		require.NoError(t, err)
		for range 6 {
			w.restart()
			w.watch(30 * time.Second)
		}
		w.requireInStep()
	})
}
