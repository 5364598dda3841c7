package quota

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/access"
)

const rate, windowBytes = 1000, 11 * 1000

// consumer fetches responses of one size. It pauses after each delay, as a slow or distant client does.
type consumer struct {
	bytes      int
	pause      time.Duration
	reconnects bool
}

type response struct {
	at    time.Time
	bytes int
}

// consume runs consumers of one account, and returns each one's responses.
func consume(t *testing.T, q *Quotas, period time.Duration, consumers ...consumer) [][]response {
	served, began := make([][]response, len(consumers)), time.Now()
	var wg sync.WaitGroup
	for i, s := range consumers {
		wg.Go(func() {
			c := q.Open(sleep)
			for time.Since(began) < period {
				if err := c.Begin(other); err != nil {
					t.Error(err)
				}
				if c.ChargeFetch(s.bytes) {
					served[i] = append(served[i], response{time.Now(), s.bytes})
				}
				<-time.After(time.Duration(c.ThrottleMillis())*time.Millisecond + s.pause)
				if s.reconnects {
					c.Close()
					c = q.Open(sleep)
				}
			}
			c.Close()
		})
	}
	wg.Wait()
	return served
}

func TestALargeBatchIsServedBesideATrickle(t *testing.T) {
	for _, reconnects := range []bool{false, true} {
		limited(t, access.ConsumerByteRate, rate, func(t *testing.T, q *Quotas) {
			served := consume(t, q, time.Minute,
				consumer{bytes: 3, pause: time.Second}, consumer{12_000, time.Millisecond, reconnects})
			require.GreaterOrEqual(t, len(served[0]), 3)
			require.GreaterOrEqual(t, len(served[1]), 5)
		})
	}
}

// Q1 and Q4.
func TestConsumersTakeTurnsWithinTheirQuota(t *testing.T) {
	for seed := range uint64(20) {
		limited(t, access.ConsumerByteRate, rate, func(t *testing.T, q *Quotas) {
			random := rand.New(rand.NewPCG(seed, 1))
			consumers, sum, largest := make([]consumer, 2+random.IntN(12)), 0, 0
			for i := range consumers {
				consumers[i] = consumer{
					bytes: []int{100, 1000, 7000, 10_500, 30_000}[random.IntN(5)],
					pause: []time.Duration{1, 50, 900, 5000}[random.IntN(4)] * time.Millisecond,
				}
				sum += consumers[i].bytes
				largest = max(largest, consumers[i].bytes)
			}
			// In a round, each consumer gets one response. Each may also be late, and wait for the samples to expire.
			round := time.Duration(sum/rate+30*len(consumers)) * time.Second
			began := time.Now()
			served := consume(t, q, 5*round, consumers...)
			for i, responses := range served {
				last := began
				for _, r := range append(responses, response{at: began.Add(5 * round)}) {
					require.Less(t, r.at.Sub(last), round, "seed %d: %+v starves", seed, consumers[i])
					last = r.at
				}
			}
			all := slices.SortedFunc(slices.Values(slices.Concat(served...)),
				func(a, b response) int { return a.at.Compare(b.at) })
			first, inMinute, total := 0, 0, 0
			for _, r := range all {
				for ; r.at.Sub(all[first].at) > time.Minute; first++ {
					inMinute -= all[first].bytes
				}
				inMinute += r.bytes
				total += r.bytes
				if inMinute > 60*rate+windowBytes+largest {
					t.Fatalf("seed %d: %d bytes in a minute", seed, inMinute)
				}
			}
			require.Greater(t, float64(total), 0.6*rate*(5*round).Seconds(), "seed %d leaves the quota unused", seed)
			for _, a := range q.accounts {
				require.Empty(t, a.line)
			}
		})
	}
}

func TestALongLineIsServedInOrderWithShortDelays(t *testing.T) {
	limited(t, access.ConsumerByteRate, rate, func(t *testing.T, q *Quotas) {
		const consumers, batchSeconds = 8, 40
		var order []int
		var mu sync.Mutex
		var wg sync.WaitGroup
		for i := range consumers {
			wg.Go(func() {
				c := q.Open(sleep)
				defer c.Close()
				for c.Begin(other) == nil && !c.ChargeFetch(batchSeconds*rate) {
					if delay := time.Duration(c.ThrottleMillis()) * time.Millisecond; delay > fetchDelayMax {
						t.Errorf("consumer %d can send no acknowledgement for %v", i, delay)
					}
				}
				mu.Lock()
				defer mu.Unlock()
				order = append(order, i)
			})
			<-time.After(700 * time.Millisecond)
		}
		wg.Wait()
		require.Equal(t, []int{0, 1, 2, 3, 4, 5, 6, 7}, order)
	})
}

func TestATurnIsNotKeptForEver(t *testing.T) {
	limited(t, access.ConsumerByteRate, rate, func(t *testing.T, q *Quotas) {
		frozen, next := q.Open(sleep), q.Open(sleep)
		require.NoError(t, frozen.Begin(other))
		require.NoError(t, next.Begin(other))
		require.True(t, next.ChargeFetch(12_000))
		require.False(t, frozen.ChargeFetch(12_000))
		<-time.After(time.Second + turnKept)
		require.False(t, next.ChargeFetch(12_000))
		<-time.After(time.Millisecond)
		require.True(t, next.ChargeFetch(12_000))
	})
}

func TestAResponseGrowsOnlyWithinTheQuota(t *testing.T) {
	limited(t, access.ConsumerByteRate, rate, func(t *testing.T, q *Quotas) {
		c := q.Open(sleep)
		require.NoError(t, c.Begin(other))
		require.True(t, c.ChargeFetch(6000))
		require.False(t, c.ExtendFetch(6000))
		require.Zero(t, c.ThrottleMillis(), "the member must be free to acknowledge what it got")
		c.RefundFetch(2000)
		require.True(t, c.ExtendFetch(6000))
		require.False(t, c.ExtendFetch(1))
		require.EqualValues(t, 10_000, q.Usage()[0].Fetched)
	})
}
