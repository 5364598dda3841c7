package fetcher

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/metadata/config"
)

// The mirror has a transaction's records at 3 and 4, and goes away. The source aborts the transaction at 6, and
// compacts all before that marker. Only what is known about the source tells this from a log that has lost the marker
// too.
func TestMarkerOfACompactedTransaction(t *testing.T) {
	type script struct {
		before, meanwhile func(*world)
		stops             bool
	}
	restart := func(w *world) { w.leadership++ }
	elect := func(w *world) { w.epoch++ }
	tier := func(w *world) { w.configs[tieredKey] = "true" }
	cases := map[string]func(*world, *batches){}
	for name, s := range map[string]script{
		"same leader":               {},
		"our restart":               {meanwhile: restart},
		"election before the batch": {before: elect, meanwhile: restart},
		"note refused":              {before: func(w *world) { w.refusesNotes = true }},
		"tiered, and caught up":     {before: tier, meanwhile: restart},
		"note refused, our restart": {before: func(w *world) { w.refusesNotes = true }, meanwhile: restart, stops: true},
		"election at the source":    {meanwhile: elect, stops: true},
		"both":                      {meanwhile: func(w *world) { elect(w); restart(w) }, stops: true},
		"away for too long":         {meanwhile: func(w *world) { w.pass(55 * time.Minute) }, stops: true},
		"Kafka 3.0":                 {before: func(w *world) { w.maxFetchVersion = 12 }, stops: true},
		"another product":           {before: func(w *world) { delete(w.configs, fileDeleteDelayKey) }, stops: true},
	} {
		cases[name] = func(w *world, theirs *batches) {
			compactWithMarkersKept(w, time.Hour)
			if s.before != nil {
				s.before(w)
			}
			theirs.writeInTxn("d")
			theirs.writeInTxn("e")
			w.requireCaughtUp()
			w.down = errRefused
			w.pass(time.Second)
			if s.meanwhile != nil {
				s.meanwhile(w)
			}
			theirs.write("f")
			theirs.endTxn(recordbatch.ControlAbort)
			theirs.writeInTxn("g")
			theirs.endTxn(recordbatch.ControlCommit)
			theirs.remove(3, 4, 5)
			w.down = nil
			if s.stops {
				w.requireStops("so its outcome is unknown; pause compaction")
			} else {
				w.requireCaughtUp()
			}
		}
	}
	runAll(t, cases)
}

func compactWithMarkersKept(w *world, retention time.Duration) {
	w.settings = config.Topic{CleanupPolicy: config.CleanupCompact, DeleteRetention: retention}
	w.configs[deleteRetentionKey] = strconv.FormatInt(retention.Milliseconds(), 10)
	w.configs[fileDeleteDelayKey] = "60000"
}

// The source has removed an abort marker early, because its delete.retention.ms was lower for a while.
func TestAnAnswerShowsThatAMarkerIsLost(t *testing.T) {
	abortUnseen := func(w *world, theirs *batches) {
		compactWithMarkersKept(w, time.Hour)
		theirs.writeInTxn("d")
		theirs.write("e")
		w.requireCaughtUp()
		theirs.endTxn(recordbatch.ControlAbort)
		theirs.write("f")
		theirs.remove(3)
	}
	runAll(t, map[string]func(*world, *batches){
		"emptied marker": func(w *world, theirs *batches) {
			abortUnseen(w, theirs)
			theirs.empty(5)
			w.requireStops("so its outcome is unknown")
		},
		"later epoch in a later answer": func(w *world, theirs *batches) {
			abortUnseen(w, theirs)
			theirs.remove(5)
			w.requireCaughtUp()
			theirs.writeWith(recordbatch.Options{Producer: &recordbatch.Producer{ID: 7, Epoch: 1}, Transactional: true}, "g")
			w.requireStops("so its outcome is unknown")
		},
	})
}

// The copy never catches up for longer than delete.retention.ms, but has just got the transaction's batch.
func TestRetentionCountsFromTheLastBatch(t *testing.T) {
	runAll(t, map[string]func(*world, *batches){"slow first copy": func(w *world, theirs *batches) {
		compactWithMarkersKept(w, time.Minute)
		w.tamper = func(p *kmsg.FetchResponseTopicPartition) { p.HighWatermark += 100 }
		theirs.writeInTxn("d")
		theirs.endTxn(recordbatch.ControlCommit)
		w.pass(2 * time.Minute)
		theirs.writeInTxn("e")
		w.pass(10 * time.Second)
		require.Equal(t, theirs.end(), w.ours[0].end())
		theirs.write("f")
		theirs.endTxn(recordbatch.ControlAbort)
		theirs.write("g")
		theirs.remove(5, 6)
		w.tamper = nil
		w.requireCaughtUp()
	}})
}
