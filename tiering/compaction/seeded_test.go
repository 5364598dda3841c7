package compaction

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/keyindex"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

var seeds = flag.Int("seeds", 8, "how many seeds TestAgainstAMap tries")

// TestAgainstAMap mixes updates, deletions, transactions, failovers, restarts, changes of
// the policy and lost answers. The tier is compared with the written records all along.
func TestAgainstAMap(t *testing.T) {
	n := *seeds
	if testing.Short() {
		n = min(n, 3)
	}
	for seed := range uint64(n) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { inWorld(t, func(w *world) { runSeed(w, seed) }) })
	}
}

func runSeed(w *world, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 24))
	erases, keys := seed%2 == 1, 5+rng.IntN(150)
	w.set(func(s *config.Topic) {
		s.SegmentBytes, s.MinCleanableDirtyRatio = 2<<10<<rng.IntN(5), []float64{0, 0.2, 0.5, 0.5, 1}[rng.IntN(5)]
		s.MinCompactionLag = time.Duration(rng.IntN(2)) * 7 * time.Second
		if erases {
			s.MaxCompactionLag = 40 * time.Second
		}
	})
	// Transfers take time, so the events below also fall into rewrites.
	w.cfg.Pace = func(ctx context.Context, bytes int64) error {
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(bytes) * 100 * time.Microsecond):
		}
		return ctx.Err()
	}
	var lose atomic.Int64 // answers of the catalog
	w.catalog.Refuse = func(req request.Request, done bool) error {
		if ours(req) && (done || lose.Load()%2 == 0) && lose.Load() > 0 {
			lose.Add(-1)
			return request.ErrOutcomeUnknown
		}
		return nil
	}
	brokers := []*keyindex.Index{w.cfg.Index, w.newIndex()}
	w.start()
	for range 80 {
		for range rng.IntN(12) {
			writeAtRandom(w, rng, keys)
		}
		w.keyBlocks = rng.IntN(2) == 0
		w.seal()
		switch rng.IntN(24) {
		case 0, 1:
			w.replica.SetLeader(w.epoch()+1, true)
			w.cfg.Index = brokers[rng.IntN(2)]
			w.start()
		case 2:
			w.replica.SetLeader(w.epoch()+1, true) // the running step is fenced
		case 3:
			lose.Store(rng.Int64N(8))
		case 4:
			w.store.Add(faultstore.Rule{
				Class:       objstore.ErrUnavailable,
				From:        rng.IntN(5),
				Count:       1 + rng.IntN(3),
				AfterEffect: true,
			})
		case 5:
			w.set(func(s *config.Topic) { s.TierCompacted = false })
			w.pass(time.Duration(rng.IntN(3000)) * time.Millisecond)
			w.set(func(s *config.Topic) { s.TierCompacted = true })
		case 6:
			s := w.summary()
			if seed%4 >= 2 {
				w.deleteRecords(s.LogStart + cluster.Offset(rng.Int64N(int64(s.RemoteEnd-s.LogStart)/3+1)))
			}
		}
		w.pass(time.Duration(rng.ExpFloat64() * float64(4*time.Second)))
	}
	for producer := range cluster.ProducerID(4) {
		w.decide(producer+1, recordbatch.ControlCommit)
	}
	w.seal()
	w.store.Clear()
	lose.Store(0)
	w.rests()
	require.Positive(w.t, w.summary().Generation)
	s := w.status()
	if erases {
		require.Empty(w.t, w.waste())
		require.Zero(w.t, s.Tombstones)
	}
	require.LessOrEqual(w.t, float64(s.DeadBytes),
		w.replica.Settings().MinCleanableDirtyRatio*2/3*float64(s.LiveBytes+s.DeadBytes))
}

// ours reports whether a request comes from the compactor.
func ours(req request.Request) bool {
	switch req := req.(type) {
	case request.StartSegment:
		return req.Rewrite
	case request.SwapSegments, request.AbandonSegment, request.RecordCleanPoint:
		return true
	}
	return false
}

func writeAtRandom(w *world, rng *rand.Rand, keys int) {
	producer := cluster.ProducerID(max(0, rng.IntN(8)-3))
	if producer != 0 && rng.IntN(3) == 0 {
		w.decide(producer, recordbatch.ControlType(min(rng.IntN(3), 1)))
		return
	}
	var records []string
	for range 1 + rng.IntN(6)*rng.IntN(4) {
		key := fmt.Sprint("k", rng.IntN(1+rng.IntN(keys)))
		value := fmt.Sprint("=", w.end, strings.Repeat("v", rng.IntN(200)))
		switch n := rng.IntN(40); {
		case n == 0:
			key = ""
		case n < 10:
			value = ""
		}
		records = append(records, key+value)
	}
	w.codec = []recordbatch.Codec{recordbatch.None, recordbatch.None, recordbatch.Snappy}[rng.IntN(3)]
	w.write(producer, records...)
}
