package api_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/wire"
	"strandline/internal/ratelimit"
)

// serveFetch calls the handler without a socket, so that it runs on a fake clock. The connection lasts as long as ctx.
func serveFetch(ctx context.Context, t *testing.T, k *kit, conn *api.Conn, req *kmsg.FetchRequest) *kmsg.FetchResponse {
	out := wire.NewSender(nil, wire.NewDiskReadLimiter(nil, nil), &wire.Stats{}, &atomic.Uint64{}).NewOut()
	defer out.Free()
	deferred, err := k.handler.Serve(ctx, conn, &wire.Request{
		Key:     wire.KeyFetch,
		Version: req.Version,
		Body:    req.AppendTo(nil),
	}, out)
	require.NoError(t, err)
	if deferred != nil {
		require.NoError(t, deferred.Complete(ctx, out))
	}
	resp := &kmsg.FetchResponse{Version: req.Version}
	require.NoError(t, resp.ReadFrom(out.Buf[8:]))
	require.Zero(t, resp.ErrorCode)
	return resp
}

// timedFetch is serveFetch for a fetch that must succeed.
func timedFetch(
	t *testing.T, k *kit, conn *api.Conn, req *kmsg.FetchRequest,
) (resp *kmsg.FetchResponse, bytes int, took time.Duration) {
	began := time.Now()
	resp = serveFetch(t.Context(), t, k, conn, req)
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			require.Zero(t, p.ErrorCode)
			bytes += len(p.RecordBatches)
		}
	}
	return resp, bytes, time.Since(began)
}

// tunedFetch asks for more bytes than any partition here has.
func tunedFetch(version int16, partitions int, partitionBytes int32) *kmsg.FetchRequest {
	req := fetchRequest("t", [16]byte{}, make([]int64, partitions)...)
	req.Version, req.MinBytes, req.MaxWaitMillis = version, 1<<20, 500
	for i := range req.Topics[0].Partitions {
		req.Topics[0].Partitions[i].PartitionMaxBytes = partitionBytes
	}
	return req
}

func TestMinBytesHoldsBackOnlyAConsumerAtTheEnd(t *testing.T) {
	const (
		atOnce   = 0
		deadline = 500 * time.Millisecond
		plenty   = 100_000
	)
	type where int
	const (
		local where = iota
		cached
		slowStore
	)
	// A part has batches of a little more than 1,000 bytes.
	type part struct {
		where   where
		batches int
	}
	for name, c := range map[string]struct {
		parts          []part
		partitionBytes int32
		responseBytes  int32
		tierLimit      float64 // bytes a second, of which an earlier fetch has used all
		batches        int
		took           time.Duration
	}{
		"the partition's limit":             {parts: []part{{local, 3}}, partitionBytes: 2500, batches: 2, took: atOnce},
		"the partition's limit in the tier": {parts: []part{{cached, 3}}, partitionBytes: 2500, batches: 2, took: atOnce},
		"the response's limit": {
			parts: []part{{local, 3}}, partitionBytes: plenty, responseBytes: 2500, batches: 2, took: atOnce,
		},
		"no room for a later partition": {
			parts: []part{{local, 2}, {local, 1}}, partitionBytes: plenty, responseBytes: 2500, batches: 2, took: atOnce,
		},
		"no budget for a remote partition": {
			parts: []part{{cached, 1}, {cached, 1}}, partitionBytes: plenty, responseBytes: 1500, batches: 1, took: atOnce,
		},
		"remote partitions share the response's limit": {
			parts: []part{{cached, 1}, {cached, 1}, {cached, 5}}, partitionBytes: plenty, responseBytes: 7500, batches: 4,
			took: atOnce,
		},
		"one of many is behind": {
			parts: []part{{local, 0}, {local, 1}, {local, 3}, {local, 0}}, partitionBytes: 2500, batches: 3, took: atOnce,
		},
		"behind, beside a slow store": {
			parts: []part{{local, 3}, {slowStore, 3}}, partitionBytes: 2500, batches: 2, took: 10 * time.Millisecond,
		},
		"cached, beside a slow store": {
			parts: []part{{cached, 3}, {slowStore, 3}}, partitionBytes: 2500, batches: 2, took: 10 * time.Millisecond,
		},
		"behind, beside the tier's limit": {
			parts: []part{{local, 3}, {cached, 3}}, partitionBytes: 2500, tierLimit: 1, batches: 2, took: atOnce,
		},

		"the end of the log": {
			parts: []part{{local, 2}, {local, 0}}, partitionBytes: 2500, batches: 2, took: deadline,
		},
		"the end of the log in the tier": {
			parts: []part{{cached, 2}}, partitionBytes: 2500, batches: 2, took: deadline,
		},
		"a slow store": {parts: []part{{slowStore, 3}}, partitionBytes: 2500, took: deadline},
		"the tier's limit": {
			parts: []part{{cached, 3}}, partitionBytes: 2500, tierLimit: 1, took: deadline + 10*time.Millisecond,
		},
		"at the end, beside the tier's limit": {
			parts: []part{{local, 1}, {cached, 3}}, partitionBytes: 2500, tierLimit: 1, batches: 1, took: deadline,
		},
	} {
		t.Run(name, func(t *testing.T) {
			limit := new(ratelimit.Limiter)
			k := newKit(t, nil, func(c *api.Config) { c.RemoteFetchLimit = limit })
			var ds []*double
			for _, p := range c.parts {
				d := newDouble(k, p.batches, 1000)
				d.remote = p.where != local
				ds = append(ds, d)
			}
			doubles(k, ds...)
			synctest.Test(t, func(t *testing.T) {
				for i, d := range ds {
					d.fill = make(chan struct{}) // the fake clock moves only past channels of its own
					if c.parts[i].where == cached {
						close(d.fill)
					}
				}
				if c.tierLimit > 0 {
					limit.SetRate(c.tierLimit)
					limit.TakeUpToBurst(1).ChargeActual(1000)
				}
				req := tunedFetch(11, len(ds), c.partitionBytes)
				if c.responseBytes > 0 {
					req.MaxBytes = c.responseBytes
				}
				_, bytes, took := timedFetch(t, k, new(api.Conn), req)
				require.Equal(t, c.batches*len(ds[0].batch), bytes)
				require.Equal(t, c.took, took)
			})
		})
	}
}

func TestASessionDoesNotWaitForMinBytesUntilTheEnd(t *testing.T) {
	k := newKit(t, nil)
	d := newDouble(k, 3, 1000)
	doubles(k, d)
	synctest.Test(t, func(t *testing.T) {
		req, conn := tunedFetch(11, 1, 1500), new(api.Conn)
		for offset, want := range []time.Duration{0, 0, 500 * time.Millisecond} {
			req.SessionEpoch = int32(offset)
			req.Topics[0].Partitions[0].FetchOffset = int64(offset)
			resp, bytes, took := timedFetch(t, k, conn, req)
			require.Len(t, d.batch, bytes)
			require.Equal(t, want, took, "offset %d", offset)
			require.NotZero(t, resp.SessionID)
			req.SessionID = resp.SessionID
		}
	})
}

// The one batch here fits the partition's limit, but its messages in an old format are larger.
func TestMinBytesDoesNotHoldBackAConversionThatIsFull(t *testing.T) {
	k := newKit(t, legacy)
	id := k.topic("t", 1)
	records := batch(now(), make([]string, 100)...)
	ask[*kmsg.ProduceResponse](k.dial(), produceRequest(-1, "t", id, map[int32][]byte{0: records}), 13)
	synctest.Test(t, func(t *testing.T) {
		for version := range int16(4) {
			for room, want := range map[int]time.Duration{len(records): 0, 100_000: 500 * time.Millisecond} {
				_, bytes, took := timedFetch(t, k, new(api.Conn), tunedFetch(version, 1, int32(room)))
				require.Positive(t, bytes)
				require.Equal(t, want, took, "version %d, room for %d bytes", version, room)
			}
		}
	})
}
