package seams

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"strandline/integration/kit/chaos"
	"strandline/integration/kit/sim"
	"strandline/tiering/objstore"
)

// day is how far the wall clocks jump. Each time limit in a config is far below it or far
// above, and far above the minutes that a seed takes. So no limit passes between two steps.
const day = 24 * time.Hour

// world is the state of one seed.
type world struct {
	t    *testing.T
	seed uint64
	log  io.Writer
	// rng is the stream of the feature that acts. A new feature changes no other's choices.
	rng     *rand.Rand
	streams map[string]*rand.Rand

	subject, twin *cluster
	source        *cluster // of the subject's mirror, or nil
	follower      *cluster // attached to the subject's store, or nil
	// flushedStates has what the follower has shown after each flush.
	flushedStates []*tieredState
	// file is the one that the subject's brokers read. Until a loss, the twin's do too.
	file   map[string]string
	losses int
	// ahead is how far the wall clocks have jumped. aged is set from a jump until the next change.
	ahead time.Duration
	aged  bool
	// partial is set from a loss until the whole recovery.
	partial bool
	// The subject must lack the topics that wait for their recovery, and the one that
	// waits for its undelete.
	waiting []string
	deleted string
	// exempt holds the facts that the test itself has set on one side only, or has reported.
	exempt map[fact]bool
}

func newWorld(t *testing.T, seed uint64, log io.Writer) *world {
	w := &world{t: t, seed: seed, log: log, streams: map[string]*rand.Rand{}, exempt: map[fact]bool{}}
	w.rng = rand.New(rand.NewPCG(seed, 0))
	for _, f := range features() {
		stream := rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(f.name)))))
		if f.always || stream.IntN(5) > 0 {
			w.streams[f.name] = stream
		}
	}
	return w
}

func pick[T any](w *world, among ...T) T { return among[w.rng.IntN(len(among))] }

// chance is true once in n times.
func (w *world) chance(n int) bool { return w.rng.IntN(n) == 0 }

// note puts a step between the nodes' log lines.
func (w *world) note(format string, args ...any) {
	fmt.Fprintf(w.log, "time=%s STEP %s\n",
		time.Now().UTC().Format("2006-01-02T15:04:05.000Z"), fmt.Sprintf(format, args...))
}

// now is the time on the machines' wall clocks.
func (w *world) now() time.Time { return time.Now().Add(w.ahead) }

// has reports whether this seed has a feature.
func (w *world) has(feature string) bool { return w.streams[feature] != nil }

// eachFeature visits the features of this seed.
func (w *world) eachFeature(visit func(feature)) {
	defer func(own *rand.Rand) { w.rng = own }(w.rng)
	for _, f := range features() {
		if w.rng = w.streams[f.name]; w.rng != nil {
			visit(f)
		}
	}
}

// shape draws the files of a new cluster's brokers.
func (w *world) shape(nodes int32, store objstore.Store) sim.Plain {
	file := map[string]string{}
	w.eachFeature(func(f feature) {
		if f.configure != nil {
			f.configure(w, file)
		}
	})
	if chaos.HasSeveralFetchers(w.seed) {
		file["num.replica.fetchers"] = "3"
	}
	w.file = file
	w.note("a cluster of %d with %v", nodes, file)
	return sim.Plain{
		Seed:  w.seed,
		Nodes: nodes,
		Store: store,
		Log:   w.log,
		Ahead: w.ahead,
		Configure: func(host string, settings map[string]string) {
			for key, value := range file {
				settings[key] = strings.NewReplacer("$HOST", host, "$WAS", settings[key]).Replace(value)
			}
			// One broker's file keeps less, which must change nothing. A protected topic allows that only for these keys.
			if strings.Contains(host, "node2.") {
				settings["remote.recovery.window.ms"] = "0"
				settings["offsets.retention.minutes"] = "1"
			}
		},
	}
}

// both sends the same requests to the subject and the twin.
func (w *world) both(send func(*cluster)) {
	send(w.subject)
	send(w.twin)
	w.subject.sim.AwaitMetadata()
	w.twin.sim.AwaitMetadata()
}

// setOrRemove sets something on both clusters, and sometimes removes it again. So the
// subject has had what it removes, also before it has recovered everything.
func (w *world) setOrRemove(what string, change func(c *cluster, remove bool)) {
	remove := w.chance(3)
	w.note("set %s; remove it: %v", what, remove)
	w.both(func(c *cluster) { change(c, false) })
	if remove {
		w.both(func(c *cluster) { change(c, true) })
	}
}

// work lets each feature change the clusters once a round.
func (w *world) work(rounds int) {
	w.aged = false
	for range rounds {
		w.eachFeature(func(f feature) {
			if f.change != nil {
				f.change(w)
			}
		})
	}
}

// passADay returns once retention and compaction have caught up with the clocks.
func (w *world) passADay() {
	w.note("a day passes")
	for range 2 { // a rewrite is due a while after its upload
		w.ahead += day / 2
		w.both(func(c *cluster) { c.sim.SetClocks(w.ahead) })
		time.Sleep(2 * time.Second)
	}
	w.aged = true
	w.both(func(c *cluster) { w.portray(c) })
}

// recover recovers the subject, and gives the twin the differences that the plan names.
func (w *world) recover(topics ...string) {
	plan := w.subject.recover(topics...)
	text, _ := json.Marshal(plan)
	w.note("recover %v: %s", topics, text)
	w.waiting = slices.DeleteFunc(w.waiting, func(name string) bool { return slices.Contains(topics, name) })
	before := w.portray(w.twin)
	w.eachFeature(func(f feature) {
		if f.concede != nil {
			f.concede(w, plan, before)
		}
	})
	w.twin.sim.AwaitMetadata()
}

// fact names one thing that a client can see. The topic is "" unless it belongs to one.
type fact struct{ topic, what string }

// portrait is all that a client can see of a cluster.
type portrait map[fact]string

// portray waits until no feature expects a cluster to change by itself, as the fake clock
// of synctest lets it. It returns the cluster's portrait then.
func (w *world) portray(c *cluster) (p portrait) {
	c.await("waiting for a rest", func() (err error) {
		p = portrait{}
		w.eachFeature(func(f feature) {
			if f.portray != nil && err == nil {
				err = f.portray(w, c, p)
			}
		})
		return err
	})
	return p
}

// compare requires equal portraits. One side may be a few seconds ahead with a deletion.
// After a difference the seed goes on, to show what follows from it.
func (w *world) compare(when string) {
	w.note("compare %s", when)
	for tries := 1; ; tries++ {
		got, want := w.portray(w.subject), w.portray(w.twin)
		maps.DeleteFunc(want, func(f fact, _ string) bool {
			return (f.topic != "" && f.topic == w.deleted) || slices.Contains(w.waiting, f.topic)
		})
		differing := maps.Clone(got)
		maps.Copy(differing, want)
		maps.DeleteFunc(differing, func(f fact, _ string) bool {
			return got[f] == want[f] || w.exempt[f] || (w.partial && f.topic == "")
		})
		if len(differing) == 0 {
			return
		}
		if tries < 5 {
			time.Sleep(time.Second)
			continue
		}
		var lines []string
		for f := range differing {
			w.exempt[f] = true
			if whole := partitionsFact(f.topic); f != whole && (got[whole] == "") != (want[whole] == "") {
				continue // one side lacks the topic
			}
			lines = append(lines, fmt.Sprintf("%s: %s: %s; the twin has %s",
				cmp.Or(f.topic, "cluster"), f.what, cmp.Or(got[f], "nothing"), cmp.Or(want[f], "nothing")))
		}
		slices.Sort(lines)
		w.t.Errorf("%s, %s differs from the twin:\n%s", when, w.subject.name, strings.Join(lines, "\n"))
		return
	}
}
