package forward

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/bucket/traffic"
	"strandline/metadata/config"
)

// producer models a client that writes records of 1,000 bytes to one partition.
type producer struct {
	window, batchRecords, lingerMs int
	perSecond                      func(second int) int
}

// javaBuffer is the default buffer.memory, in records.
const javaBuffer = 32_000

func steady(n int) func(int) int { return func(int) int { return n } }

// run plays five minutes. A bundle closes each 250 ms and takes storeMs more; a direct write takes 2 ms.
func (pr producer) run(
	seed uint64, storeMs, bufferRecords int,
) (directShare float64, longestWait time.Duration, last route) {
	var (
		p               routeChooser
		buffer, answers []int // the times of unsent records, and of the coming answers
		direct, all     int
	)
	random := rand.New(rand.NewPCG(seed, 0))
	for ms := range 300_000 {
		now := time.UnixMilli(int64(ms))
		for range min((pr.perSecond(ms/1000)+random.IntN(1000))/1000, bufferRecords-len(buffer)) {
			buffer = append(buffer, ms)
		}
		for ; len(answers) > 0 && answers[0] <= ms; answers = answers[1:] {
			p.recordResponses(now, 1)
		}
		for len(answers) < pr.window && len(buffer) > 0 && (len(buffer) >= pr.batchRecords || ms-buffer[0] >= pr.lingerMs) {
			n, answer := min(len(buffer), pr.batchRecords), (ms/250+1)*250+storeMs
			if last = p.recordRequest(now, RequestSize{
				n, 1000 * n, 1000 * n, traffic.IsLargeBatch(1000*n, n), time.UnixMilli(int64(buffer[n-1])).Add(time.Hour),
			}); last != routeStore {
				direct, answer = direct+n, ms+2
			}
			longestWait = max(longestWait, time.Duration(answer-buffer[0])*time.Millisecond)
			all, buffer, answers = all+n, buffer[n:], append(answers, answer)
		}
	}
	return float64(direct) / float64(all), longestWait, last
}

func TestProducersWithABacklogGoDirect(t *testing.T) {
	for name, c := range map[string]producer{
		"Java":                         {5, 16, 5, steady(5000)},
		"Connect":                      {1, 16, 5, steady(2000)},
		"waits for each record":        {1, 1, 0, steady(100)},
		"a burst after a quiet minute": {5, 16, 5, func(second int) int { return 50 + 5000*min(second/70, 1) }},
	} {
		for seed := range uint64(3) {
			share, wait, last := c.run(seed, 200, javaBuffer)
			require.Greater(t, share, 0.98, name)
			require.Less(t, wait, 3*time.Second, name)
			require.Equal(t, routeDirect, last, name)
		}
	}
}

func TestTunedAndQuietProducersStayInTheStore(t *testing.T) {
	for name, c := range map[string]producer{
		"tuned, at full speed": {5, 1000, 100, steady(30_000)},
		"tuned, steady":        {5, 1000, 100, steady(500)},
		"tuned Connect":        {1, 1000, 100, steady(30_000)},
		"2 KB/s":               {5, 16, 5, steady(2)},
		"20 KB/s":              {5, 16, 5, steady(20)},
		"100 KB/s":             {5, 16, 5, steady(100)},
		"quiet Connect":        {1, 16, 5, steady(20)},
	} {
		for seed := range uint64(3) {
			share, _, _ := c.run(seed, 200, javaBuffer)
			require.Less(t, share, 0.07, name)
		}
	}
}

func TestATrialThatCameTooEarlyIsRepeatedSoon(t *testing.T) {
	_, wait, last := producer{5, 16, 5, func(second int) int { return 230 + 5000*min(second/4, 1) }}.run(0,
		200, javaBuffer)
	require.Less(t, wait, 5*time.Second)
	require.Equal(t, routeDirect, last)
}

func TestAFewLargeRecordsDoNotMakeAProducerTuned(t *testing.T) {
	var p routeChooser
	now := time.UnixMilli(0)
	for round := range 2000 {
		size, took := RequestSize{Records: 16, Bytes: 16_000, LargestBatch: 16_000}, 2*time.Millisecond
		if round%7 == 0 {
			size = RequestSize{Records: 1, Bytes: 600_000, LargestBatch: 600_000, Large: true}
		}
		size.Timestamp = time.UnixMilli(0)
		if p.recordRequest(now, size) == routeStore {
			require.Less(t, round, 10)
			took = 400 * time.Millisecond
		}
		now = now.Add(took)
		p.recordResponses(now, 1)
	}
}

func TestAProducerReturnsToTheStoreAfterItsBurst(t *testing.T) {
	share, _, last := producer{5, 16, 5, func(second int) int { return 50 + 1000*(1-min(second/15, 1)) }}.run(0,
		200, javaBuffer)
	require.InDelta(t, 0.53, share, 0.04)
	require.Equal(t, routeStore, last)
}

func TestNoRecordWaitsUntilItExpires(t *testing.T) {
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 1))
		before, after, at := 1<<random.IntN(10), 1<<random.IntN(13), random.IntN(100)
		c := producer{
			1 + 4*random.IntN(2), 16 << random.IntN(7), 5,
			func(second int) int { return before + after*min(second/(at+1), 1) },
		}
		_, wait, _ := c.run(seed, 50<<random.IntN(6), javaBuffer<<(5*(seed%2)))
		require.Less(t, wait, 70*time.Second, "seed %d", seed)
	}
}

func TestAHeldBackConnectionKeepsItsOrderAndWaitsForNoOther(t *testing.T) {
	bubble(t, options{settings: func(s *config.Bucket) { s.Adaptive = true }}, func(w *world) {
		w.elect(2, 2, 1, 2, 3)
		slow := func(context.Context) error { <-time.After(100 * time.Millisecond); return nil }
		w.store.OnPut, w.store.OnRead = slow, slow
		l := w.stream(1)
		var log []string
		var writes []*PendingWrite
		for i := range 100 {
			if i >= 5 {
				require.NoError(w, outcome(writes[i-5]).Err)
			}
			if i == 3 {
				pass(linger) // spreads the requests in flight over two bundles
			}
			writes, log = append(writes, w.write(l, fmt.Sprint(i), 1)), append(log, fmt.Sprint(i, "@2"))
		}
		w.expect(1, log...)
		other := w.write(w.stream(1), "other", 2)
		for range 8 { // while the other's bundle is filled, written and read
			pass(50 * time.Millisecond)
			require.Equal(w, batchBytes, w.write(l, "direct", 1).LatencyBypassBytes())
			log = append(log, "direct@2")
			w.expect(1, log...)
			w.expect(2)
		}
		require.NoError(w, outcome(other).Err)
		w.empty()
	})
}

func TestOrdinaryRequestsBehindABundleAreHeldBackToo(t *testing.T) {
	bubble(t, options{settings: func(s *config.Bucket) { s.Adaptive = true }}, func(w *world) {
		began, l := time.Now(), w.stream(1)
		for range 50 {
			p := w.write(l, "a", 1)
			for range 4 {
				l.CountUnforwarded(oneBatch)
			}
			require.NoError(w, outcome(p).Err)
		}
		require.Equal(w, 2*linger, time.Since(began))
	})
}
