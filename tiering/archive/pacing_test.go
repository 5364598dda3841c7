package archive_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/chans"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/archive"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/compressor"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// pacedWorld has three partitions. Two of them have sealed a segment of about 6 MB, which takes over a second at the
// lowest pace, and no time otherwise.
type pacedWorld struct {
	*world
	diskLow atomic.Bool
	room    atomic.Int64
}

func newPacedWorld(t *testing.T) *pacedWorld {
	w := &pacedWorld{world: newWorld(t, 3)}
	w.cfg.Store = objstore.NewGuard(w.store, objstore.GuardConfig{Attempts: 1})
	w.cfg.Compressor = compressor.New(compressor.Config{DiskLow: w.diskLow.Load})
	w.room.Store(16 << 20)
	w.cfg.HasRoom = func(bytes int64) bool { return bytes <= w.room.Load() }
	w.cfg.Interval = time.Hour
	w.changeSettings(func(s *config.Topic) { s.TierCopyMaxLag = time.Hour })
	for _, r := range w.replicas[:2] {
		r.FillTime = time.Minute
		r.ZeroBytes = 100_000
		r.AddSegment(25, r.ZeroBytes)
	}
	return w
}

func (w *pacedWorld) changeSettings(change func(*config.Topic)) {
	for _, r := range w.replicas {
		r.ChangeSettings(change)
	}
}

func (w *pacedWorld) begin() {
	w.start()
	for _, r := range w.replicas[:2] {
		w.a.Wake(r.TP)
		synctest.Wait()
	}
}

func (w *pacedWorld) sealSmall(r *tiertest.Replica) {
	r.AddSegment(1, r.ZeroBytes)
	w.a.Wake(r.TP)
}

func TestUnhurriedUploadsArePacedAndDelayNoSmallOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPacedWorld(t)
		w.cfg.Workers = 2
		w.begin()
		w.sealSmall(w.replicas[2])
		synctest.Wait()
		require.Len(t, w.live(w.replicas[2]), 1, "the upload that awaits its turn holds no worker")
		w.pass(300 * time.Millisecond)
		require.Empty(t, w.live(w.replicas[0]))
		w.pass(300 * time.Millisecond)
		require.Empty(t, w.live(w.replicas[1]))
		w.pass(time.Second)
		for _, r := range w.replicas {
			w.requireArchived(r, r.Segments()[0].Next)
		}
	})
}

func TestWhatEndsThePace(t *testing.T) {
	for name, c := range map[string]struct{ before, during func(*pacedWorld) }{
		"a flush of another topic": {during: func(w *pacedWorld) {
			w.a.Hurry(w.replicas[2].TP, 1, archive.HurryFlush)
		}},
		"the running one is due": {during: func(w *pacedWorld) {
			w.a.Hurry(w.replicas[0].TP, 1, archive.HurryDue)
		}},
		"the waiting one is due": {during: func(w *pacedWorld) {
			w.a.Hurry(w.replicas[1].TP, 1, archive.HurryRetention)
		}},
		"a backlog":             {during: func(w *pacedWorld) { w.sealSmall(w.replicas[0]) }},
		"a follower's low disk": {during: func(w *pacedWorld) { w.cfg.Compressor.Suspend() }},
		"a low disk":            {during: func(w *pacedWorld) { w.diskLow.Store(true) }},
		"room for one segment":  {during: func(w *pacedWorld) { w.room.Store(8 << 20) }},
		"a lost leadership":     {during: func(w *pacedWorld) { w.replicas[0].SetLeader(2, false) }},
		"no free worker":        {before: func(w *pacedWorld) { w.cfg.Workers = 1 }},
		"an inherited segment":  {before: func(w *pacedWorld) { w.replicas[1].SetLeader(2, true) }},
		"a short deadline":      {before: func(w *pacedWorld) { w.cfg.UploadDeadline = 400 * time.Millisecond }},
		"a flood": {before: func(w *pacedWorld) {
			w.replicas[1].Segments()[0].Created = time.Now().Add(-100 * time.Millisecond)
		}},
		"the end of the lag": {before: func(w *pacedWorld) {
			w.changeSettings(func(s *config.Topic) { s.TierCopyMaxLag = 62200 * time.Millisecond })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newPacedWorld(t)
				if c.before != nil {
					c.before(w)
				}
				w.begin()
				if c.during != nil {
					c.during(w)
				}
				w.pass(200 * time.Millisecond)
				require.NotEmpty(t, w.live(w.replicas[1]))
				if _, leads := w.replicas[0].Leading(); leads && c.during != nil { // otherwise its upload is cancelled
					require.GreaterOrEqual(t, w.store.puts.Load(), int64(2), "the whole broker hurries")
				}
			})
		})
	}
}

func TestARetryIsNotPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPacedWorld(t)
		var down atomic.Bool
		down.Store(true)
		w.store.put = func(_ context.Context, key string) error {
			if down.Load() && strings.HasSuffix(key, manifest.SegmentSuffix) {
				return unavailable(key)
			}
			return nil
		}
		w.begin()
		w.pass(2 * time.Second)
		down.Store(false)
		w.a.Rescan()
		synctest.Wait()
		require.NotEmpty(t, w.live(w.replicas[0]))
		require.NotEmpty(t, w.live(w.replicas[1]))
	})
}

// abandoned returns the outcomes with which the first partition's uploads were given up.
func (w *pacedWorld) abandoned() (outcomes []request.UploadOutcome) {
	for _, req := range w.catalog.Requests() {
		if r, ok := req.(request.AbandonSegment); ok && r.Partition == w.replicas[0].TP {
			outcomes = append(outcomes, r.Outcome)
		}
	}
	return outcomes
}

// A14.
func TestAnUploadThatCannotBePublishedIsGivenUpAtOnce(t *testing.T) {
	for name, end := range map[string]func(*pacedWorld){
		"another leader": func(w *pacedWorld) { w.replicas[0].SetLeader(2, false) },
		"another epoch":  func(w *pacedWorld) { w.replicas[0].SetLeader(2, true) },
		"a shutdown":     func(w *pacedWorld) { require.NoError(w.t, w.a.Close()) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newPacedWorld(t)
			w.store.put = func(ctx context.Context, key string) error {
				if !strings.HasSuffix(key, manifest.SegmentSuffix) {
					return nil
				}
				<-ctx.Done()
				return ctx.Err()
			}
			w.begin()
			w.pass(time.Second)
			require.Empty(t, w.abandoned(), name)
			end(w)
			w.pass(200 * time.Millisecond)
			require.Equal(t, []request.UploadOutcome{request.ObjectAbsent}, w.abandoned(), name)
			require.Empty(t, w.a.LastError(w.replicas[0].TP), name)
		})
	}
}

func TestAnUploadThatEndsAfterItsTopicsDeletionIsReportedAsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPacedWorld(t)
		r := w.replicas[0]
		w.store.post = func(key string) error {
			if strings.HasSuffix(key, manifest.SegmentSuffix) && w.partitionOf(key) == r.TP {
				w.catalog.DeleteTopic(r.TP.Topic, r.Name, 3)
				r.SetLeader(1, false)
				chans.Sleep(t.Context(), time.Second) // the store's answer is late
			}
			return nil
		}
		w.begin()
		w.pass(5 * time.Second)
		require.Equal(t, []request.UploadOutcome{request.ObjectStored}, w.abandoned())
	})
}

func TestOnlyAnUrgentUploadSuspendsCompression(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPacedWorld(t)
		w.begin()
		for _, why := range []archive.HurryReason{archive.HurryDue, archive.HurryFlush, archive.HurryRetention} {
			w.a.Hurry(w.replicas[2].TP, 1, why)
			require.False(t, w.cfg.Compressor.Suspended())
		}
		w.a.Hurry(w.replicas[2].TP, 1, archive.HurryUrgent)
		require.True(t, w.cfg.Compressor.Suspended())
	})
}
