package seams

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/integration/kit/chaos"
	"strandline/internal/disk"
	"strandline/tiering/objstore/mem"
)

// childTimeout is on the real clock, and the gate may leave these tests no processor for half an hour. It is below
// testrun's timeout for the suite, so that a child that hangs prints its own goroutines.
const childTimeout = "-test.timeout=80m"

// logVariable names the file for the nodes' logs. It is set only in a child process.
const logVariable = "TEST_SEAMS_LOG"

// shortSeeds are those of CI. Between them they have a tiered topic that only inherits compact (9),
// an inherited max.compaction.lag.ms and the undelete of a replicated topic (18), and one topic
// before the rest (8), which ACLs cover (9). Keep these cases if you change a feature's choices.
var shortSeeds = []uint64{8, 9, 18}

func TestSeams(t *testing.T) { runSeeds(t, shortSeeds, 200, (*world).live) }

// runSeeds runs each seed in a process of its own, because a sync.Pool must not carry a
// channel from one synctest bubble into the next.
func runSeeds(t *testing.T, seeds []uint64, longCount uint64, course func(*world)) {
	only := "-test.run=^" + t.Name() + "$"
	if kit.Long() || os.Getenv("STRANDLINE_SEED") != "" {
		seeds = chaos.Seeds(t, longCount)
	}
	for _, seed := range seeds {
		if path := os.Getenv(logVariable); path != "" {
			runSeed(t, seed, path, course)
			return
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			dir, err := os.MkdirTemp("", fmt.Sprintf("strandline-seams-%d-", seed))
			require.NoError(t, err)
			log, chosen := filepath.Join(dir, "nodes.log"), fmt.Sprint("STRANDLINE_SEED=", seed)
			child := exec.CommandContext(t.Context(), os.Args[0], only, childTimeout)
			child.Env = append(os.Environ(), logVariable+"="+log, chosen, "GOMAXPROCS=1", "GOGC=400")
			output, err := child.CombinedOutput()
			if err != nil {
				t.Fatalf("%v\n%s\nthe steps and the nodes' logs: %s\nto run it again: %s go test ./integration/seams '%s'",
					err, output, log, chosen, only)
			}
			t.Logf("%.2f CPU seconds", (child.ProcessState.UserTime() + child.ProcessState.SystemTime()).Seconds())
			require.NoError(t, os.RemoveAll(dir))
		})
	}
}

func runSeed(t *testing.T, seed uint64, logPath string, course func(*world)) {
	disk.UseSynctestLocks()
	log, err := os.Create(logPath)
	require.NoError(t, err)
	defer log.Close()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the clock stops with the test, and a library may still sleep
		course(newWorld(t, seed, log))
	})
}

// live is the course of a seed.
func (w *world) live() {
	shape := w.shape(pick(w, int32(1), 1, 2, 3, 3), mem.New())
	w.subject = start(w.t, "the first cluster", shape)
	shape.Store = mem.New()
	w.twin = start(w.t, "the twin", shape)
	w.work(2)
	w.passADay()
	w.work(1)

	if w.chance(3) { // the first of two losses; the second may come at any stage
		w.lose()
		stages := []func(){w.recoverSomeTopics, w.recoverRemainingState, w.resumeAndWork}
		for _, stage := range stages[w.rng.IntN(2):][:1+w.rng.IntN(2)] {
			stage()
		}
	}
	w.lose()
	if w.chance(2) {
		w.recoverSomeTopics()
	}
	w.recoverRemainingState()
	w.resumeAndWork()
	w.resumeAndWork()

	w.recover() // this one must bring nothing back
	w.compare("after more work and a repeated recovery")
	w.passADay()
	w.compare("after retention and compaction")
	w.flush()
	w.eachFeature(func(f feature) {
		if f.last != nil {
			f.last(w)
		}
	})
}

func (w *world) flush() {
	w.both((*cluster).flush)
	w.eachFeature(func(f feature) {
		if f.flushed != nil {
			f.flushed(w)
		}
	})
}

// lose flushes and destroys the subject. An empty cluster of another size, with other
// defaults, takes its place.
func (w *world) lose() {
	w.compare("before the loss")
	w.flush()
	w.eachFeature(func(f feature) {
		if f.unflushed != nil {
			f.unflushed(w)
		}
	})
	old := w.subject
	old.sim.Destroy()
	w.losses++
	w.partial = true
	w.waiting = slices.DeleteFunc(w.twin.topics().Names(), func(name string) bool { return name == w.deleted })
	sizes := slices.DeleteFunc([]int32{1, 1, 2, 3, 3, 4}, func(n int32) bool { return n == old.shape.Nodes })
	shape := w.shape(pick(w, sizes...), old.shape.Store)
	shape.Neighbor, shape.HostPrefix = old.sim, "next-"+old.shape.HostPrefix
	w.subject = start(w.t, fmt.Sprint("the cluster after loss ", w.losses), shape)
	w.subject.ids, w.subject.accepted, w.subject.schemas = old.ids, old.accepted, old.schemas
	w.eachFeature(func(f feature) {
		if f.prepare != nil {
			f.prepare(w)
		}
	})
}

// recoverSomeTopics recovers one, two or all topics by name, and may use them in between.
func (w *world) recoverSomeTopics() {
	for range min(len(w.waiting), pick(w, 1, 1, 2, 9)) {
		name := pick(w, w.waiting...)
		w.recover(name)
		w.compare("after the recovery of " + name)
		if w.chance(2) {
			w.resumeAndWork()
		}
	}
}

func (w *world) recoverRemainingState() {
	w.waiting, w.partial = nil, false
	w.recover()
	w.compare("after the whole recovery")
}

func (w *world) resumeAndWork() {
	w.subject.resume()
	w.work(1)
}
