package api_test

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/wire"
	"strandline/internal/ratelimit"
)

// limitedBatch is the size of a record here. Its batch is a little larger, and small
// enough to be copied into the response.
const limitedBatch = 1000

// limitedTopic has the cached remote partitions 0 and 1, and the local partition 2.
type limitedTopic struct {
	k     *kit
	limit *ratelimit.Limiter
}

// withLimit runs a test on a fake clock. Its consumers call the handler without a socket.
func withLimit(t *testing.T, bytesPerSecond float64, test func(*testing.T, limitedTopic)) {
	t.Helper()
	w := limitedTopic{limit: new(ratelimit.Limiter)}
	w.k = newKit(t, nil, func(c *api.Config) { c.RemoteFetchLimit = w.limit })
	var ds []*double
	for i := range 3 {
		d := newDouble(w.k, 3, limitedBatch)
		d.remote = i < 2
		close(d.fill)
		ds = append(ds, d)
	}
	doubles(w.k, ds...)
	synctest.Test(t, func(t *testing.T) {
		w.limit.SetRate(bytesPerSecond)
		test(t, w)
	})
}

// limitedConsumer is one connection.
type limitedConsumer struct {
	t          *testing.T
	handler    *api.Handler
	conn       api.Conn
	ctx        context.Context
	disconnect context.CancelFunc
	req        *kmsg.FetchRequest
}

func (l limitedTopic) consumer(t *testing.T, partitions ...int32) *limitedConsumer {
	c := &limitedConsumer{
		t:       t,
		handler: l.k.handler,
		req:     fetchRequest("t", [16]byte{}, make([]int64, len(partitions))...),
	}
	c.ctx, c.disconnect = context.WithCancel(t.Context())
	c.req.Version, c.req.MaxWaitMillis, c.req.MaxBytes = 11, 500, 50<<20
	for i, p := range partitions {
		c.req.Topics[0].Partitions[i].Partition = p
	}
	return c
}

// fetch returns the bytes that each partition got, and how long that took.
func (c *limitedConsumer) fetch() (bytes [3]int, took time.Duration) {
	began := time.Now()
	out := wire.NewSender(nil, wire.NewDiskReadLimiter(nil, nil), &wire.Stats{}, &atomic.Uint64{}).NewOut()
	defer out.Free()
	d, err := c.handler.Serve(c.ctx, &c.conn, &wire.Request{
		Key:     wire.KeyFetch,
		Version: c.req.Version,
		Body:    c.req.AppendTo(nil),
	}, out)
	if d != nil {
		err = d.Complete(c.ctx, out)
	}
	resp := kmsg.FetchResponse{Version: c.req.Version}
	if assert.NoError(c.t, err) && assert.NoError(c.t, resp.ReadFrom(out.Buf[8:])) {
		for _, p := range resp.Topics[0].Partitions {
			assert.Zero(c.t, p.ErrorCode)
			assert.EqualValues(c.t, 3, p.HighWatermark)
			bytes[p.Partition] = len(p.RecordBatches)
		}
	}
	return bytes, time.Since(began)
}

func TestAThrottledPartitionIsEmptyAndLocalOnesAreServed(t *testing.T) {
	withLimit(t, 1, func(t *testing.T, w limitedTopic) {
		c := w.consumer(t, 0)
		bytes, _ := c.fetch()
		require.InDelta(t, limitedBatch, bytes[0], 100, "one batch, though the limit is smaller")
		bytes, took := c.fetch()
		require.Zero(t, bytes)
		require.GreaterOrEqual(t, took, 500*time.Millisecond)

		c.req.MaxWaitMillis = 0
		_, took = c.fetch()
		require.Positive(t, took, "no busy loop")

		mixed := w.consumer(t, 0, 2)
		mixed.req.MaxBytes = 10_000 // the remote part would take all of this
		bytes, took = mixed.fetch()
		require.Zero(t, bytes[0])
		require.Greater(t, bytes[2], 3*limitedBatch)
		require.Zero(t, took)

		c.req.MaxWaitMillis = 60_000
		time.AfterFunc(time.Second, func() { w.limit.SetRate(math.MaxInt64) })
		bytes, took = c.fetch()
		require.Greater(t, bytes[0], 3*limitedBatch)
		require.Equal(t, time.Second, took, "lifting the limit ends the wait")
	})
}

// The queue here is longer than a fetch may wait, and one consumer never waits.
func TestThrottledConsumersShareTheLimitEvenly(t *testing.T) {
	const rate, seconds, consumers = 10_000, 100, 10
	withLimit(t, rate, func(t *testing.T, w limitedTopic) {
		var (
			mu           sync.Mutex
			running      sync.WaitGroup
			perConsumer  [consumers]int
			perPartition [2]int
			perSecond    [seconds + 1]int
		)
		began := time.Now()
		for i := range consumers {
			c := w.consumer(t, 0, 1)
			switch i {
			case 0:
				c = w.consumer(t, 2, 0, 1)
			case 1:
				c.req.MinBytes = 1 << 20
			}
			running.Go(func() {
				for ; time.Since(began) < seconds*time.Second; time.Sleep(20 * time.Millisecond) {
					bytes, _ := c.fetch()
					mu.Lock()
					perConsumer[i] += bytes[0] + bytes[1]
					perSecond[time.Since(began)/time.Second] += bytes[0] + bytes[1]
					perPartition[0] += bytes[0]
					perPartition[1] += bytes[1]
					mu.Unlock()
				}
			})
		}
		running.Wait()
		for _, bytes := range perConsumer {
			require.InEpsilon(t, rate*seconds/consumers, bytes, 0.05)
		}
		for _, bytes := range perSecond[:seconds] {
			require.InEpsilon(t, rate, bytes, 0.25)
		}
		require.InEpsilon(t, perPartition[0], perPartition[1], 0.5)
	})
}

func TestAClosedConnectionLeavesTheLimitsQueue(t *testing.T) {
	withLimit(t, 1, func(t *testing.T, w limitedTopic) {
		c := w.consumer(t, 0)
		c.fetch()
		c.fetch()
		c.disconnect()
		synctest.Wait()
		waited := w.limit.WaitedSeconds()
		require.Positive(t, waited)
		time.Sleep(time.Minute)
		require.InDelta(t, waited, w.limit.WaitedSeconds(), 0.001)
	})
}
