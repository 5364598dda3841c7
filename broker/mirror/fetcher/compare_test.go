package fetcher

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

func TestLastRecordIsCompacted(t *testing.T) {
	grow := func(w *world) {
		w.theirs[0].write(slices.Repeat([]string{"v"}, 597)...)
		w.requireCaughtUp()
		w.epoch, w.requests = 1, 0
	}
	runAll(t, map[string]func(*world, *batches){
		"only the newest shared record differs": func(w *world, theirs *batches) {
			grow(w)
			theirs.all = theirs.all[:300]
			theirs.write(slices.Repeat([]string{"x"}, 301)...)
			theirs.all = slices.Delete(theirs.all, 302, 600)
			w.ours[0].remove(301)
			w.requireStops("different record at offset 300")
		},
		"no record is shared": func(w *world, theirs *batches) {
			grow(w)
			for offset := range cluster.Offset(600) {
				theirs.empty(offset)
			}
			theirs.write("d")
			w.requireCaughtUp()
			require.Less(w.t, w.requests, 100)
		},
		"the source has lost its key": func(w *world, theirs *batches) {
			w.epoch++
			theirs.writeKey("other", []byte("v"))
			theirs.remove(2)
			w.requireStops("only one cluster has the record at offset 2")
		},
		"a record inside a batch differs": func(w *world, theirs *batches) {
			w.epoch++
			theirs.write("d")
			b := recordbatch.NewBuilder(recordbatch.Options{})
			b.Add(1, []byte("key"), []byte("a"))
			b.Add(1, []byte("key"), []byte("x"))
			theirs.all = slices.Replace(theirs.all, 0, 3, b.Build())
			w.requireStops("different record at offset 1")
		},
	})
}

func TestShorterSourceGrowsToAnEqualLastRecord(t *testing.T) {
	regrow := func(w *world, values ...string) {
		w.theirs[0].all = w.theirs[0].all[:3-len(values)]
		for _, value := range values {
			w.pass(5 * time.Second)
			w.theirs[0].write(value)
		}
	}
	runAll(t, map[string]func(*world, *batches){
		"differs at its lowest end": func(w *world, _ *batches) {
			regrow(w, "x", "b", "c")
			w.requireStops("record at offset 0")
		},
		"differs later": func(w *world, _ *batches) {
			regrow(w, "a", "x", "c")
			w.requireStops("record at offset 1")
		},
		"compacts the difference": func(w *world, l *batches) { regrow(w, "x", "c"); l.remove(1); w.requireCaughtUp() },
		"deletes the difference":  func(w *world, l *batches) { regrow(w, "x", "c"); l.trim(2); w.requireCaughtUp() },
		"does not report its end": func(w *world, _ *batches) {
			w.uncommitted = 9
			regrow(w, "x", "c")
			w.uncommitted = 0
			w.requireStops("record at offset 1")
		},
		"is equal and compacts afterwards": func(w *world, theirs *batches) {
			regrow(w, "b", "c")
			w.requireCaughtUp()
			w.epoch++
			theirs.remove(1)
			w.requireCaughtUp()
		},
	})
}

func TestReplayByAnotherProducerIsADifference(t *testing.T) {
	run(t, func(w *world) {
		w.theirs[0].writeWith(recordbatch.Options{Producer: &recordbatch.Producer{ID: 1}}, "a")
		w.requireCaughtUp()
		w.epoch, w.theirs[0].all = 1, nil
		w.theirs[0].writeWith(recordbatch.Options{Producer: &recordbatch.Producer{ID: 2}}, "a")
		w.requireStops("different record at offset 0")
	})
}

func TestBrieflyKeptTombstoneIsNotMissedInSilence(t *testing.T) {
	// The source deletes the copied key at offset 3, and then removes the tombstone at offset 5.
	missed := func(before, after func(*world)) func(*world, *batches) {
		return func(w *world, theirs *batches) {
			w.settings = config.Topic{CleanupPolicy: config.CleanupCompact, DeleteRetention: time.Second}
			theirs.writeKey("gone", []byte("v"))
			theirs.write("d")
			w.requireCaughtUp()
			before(w)
			theirs.writeKey("gone", nil)
			theirs.writeKey("other", []byte("v"))
			theirs.remove(3, 5)
			for w.ours[0].end() < theirs.end() {
				w.pass(time.Millisecond)
			}
			require.False(w.t, w.state().Compared, "a promotion must wait")
			after(w)
			w.requireStops("record at offset 3")
			require.Equal(w.t, w.settings.CleanupPolicy.Compact(), strings.Contains(w.stopped, "raise delete.retention.ms"))
		}
	}
	nothing := func(*world) {}
	runAll(t, map[string]func(*world, *batches){
		"same leader": missed(nothing, nothing),
		"new leader": missed(nothing, func(w *world) {
			w.m.assign(0, nil)
			w.assign(0)
		}),
		"compaction turned off too late": missed(func(w *world) {
			w.down = errRefused
			w.pass(time.Minute)
			w.down, w.settings.CleanupPolicy = nil, config.CleanupDelete
		}, nothing),
	})
}

func TestUndoneDeletionIsReported(t *testing.T) {
	run(t, func(w *world) {
		w.theirs[0].write("a", "b", "c")
		whole := w.theirs[0]
		w.theirs[0].trim(2)
		w.requireCaughtUp()
		require.Zero(t, w.state().Undeleted)
		w.theirs[0] = whole
		w.pass(5 * time.Second)
		require.EqualValues(t, 2, w.state().Undeleted)
	})
}

func TestErasedRecordsNeitherStopTheCopyNorReturn(t *testing.T) {
	// Each case erases the record at offset 3, and then has the whole log compared.
	erased := func(floor cluster.Offset, erase, check func(*world)) func(*world, *batches) {
		return func(w *world, theirs *batches) {
			w.settings = config.Topic{CleanupPolicy: config.CleanupDelete, OwnRetention: true}
			theirs.writeKey("user-7", []byte("v"))
			theirs.write("d")
			w.requireCaughtUp()
			erase(w)
			w.ours[0].floor = floor
			theirs.write("e", "f")
			theirs.remove(5) // a gap in an answer makes a full comparison due
			check(w)
		}
	}
	goesOn := func(w *world) {
		w.pass(time.Minute)
		require.Empty(w.t, w.stopped)
		require.True(w.t, w.state().Compared)
		require.Equal(w.t, w.theirs[0].end(), w.ours[0].end())
		require.NotContains(w.t, string(slices.Concat(w.ours[0].all...)), "user-7")
		require.EqualValues(w.t, 1, w.state().Skipped, "only the source's gap counts")
	}
	remove := func(w *world) { w.ours[0].remove(3) }
	runAll(t, map[string]func(*world, *batches){
		"below the floor": erased(4, remove, goesOn),
		"with the last record, before a new leader": erased(5, func(w *world) {
			remove(w)
			w.ours[0].empty(4)
			w.m.assign(0, nil)
			w.assign(0)
		}, goesOn),
		"at the floor": erased(3, remove, func(w *world) {
			w.pass(time.Minute)
			require.Contains(w.t, w.stopped, "only one cluster has the record at offset 3")
		}),
	})
}
