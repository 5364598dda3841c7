package api_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/partition"
	"strandline/internal/ratelimit"
	"strandline/metadata/config"
)

// eagerFetch is a fetch as brod sends it: without a session, and without min_bytes.
func eagerFetch(partitions int, waitMillis int32) *kmsg.FetchRequest {
	req := tunedFetch(11, partitions, 1<<20)
	req.MinBytes = 0
	req.MaxWaitMillis = waitMillis
	req.SessionEpoch = -1
	return req
}

// withHungStore runs a test on a fake clock. Partition 0 is remote, and partition 1 is local and empty.
func withHungStore(t *testing.T, test func(t *testing.T, k *kit, remote, local *double)) {
	t.Helper()
	withHungStoreOf(t, newKit(t, legacy), test)
}

func withHungStoreOf(t *testing.T, k *kit, test func(t *testing.T, k *kit, remote, local *double)) {
	t.Helper()
	remote, local := newDouble(k, 1, 1000), newDouble(k, 1, 100)
	remote.remote = true
	local.count = 0
	doubles(k, remote, local)
	synctest.Test(t, func(t *testing.T) {
		remote.fill = make(chan struct{}) // the fake clock moves only past channels of its own
		test(t, k, remote, local)
	})
}

func TestAFetchWithoutMinBytesWaitsForTheStore(t *testing.T) {
	for partitions := 1; partitions <= 2; partitions++ {
		withHungStore(t, func(t *testing.T, k *kit, remote, _ *double) {
			const delay = 305 * time.Millisecond
			time.AfterFunc(delay, func() { close(remote.fill) })
			_, bytes, took := timedFetch(t, k, new(api.Conn), eagerFetch(partitions, 10_000))
			require.Len(t, remote.batch, bytes)
			require.Equal(t, delay, took)
		})
	}
}

func TestALocalRecordEndsTheWaitForTheStore(t *testing.T) {
	for _, responseBytes := range []int32{50 << 20, 1000} { // the remote partition reserves all of the second
		withHungStore(t, func(t *testing.T, k *kit, _, local *double) {
			time.AfterFunc(305*time.Millisecond, func() {
				local.mu.Lock()
				defer local.mu.Unlock()
				local.count = 1
			})
			req := eagerFetch(2, 10_000)
			req.MaxBytes = responseBytes
			_, bytes, took := timedFetch(t, k, new(api.Conn), req)
			require.Len(t, local.batch, bytes)
			require.Equal(t, 310*time.Millisecond, took)
		})
	}
}

func TestAFailingPartitionStopsNoReplay(t *testing.T) {
	for name, failure := range map[string]error{
		"a bad block":            partition.ErrCorruptBatch,
		"an offset out of range": partition.ErrOffsetOutOfRange,
	} {
		t.Run(name, func(t *testing.T) {
			withHungStore(t, func(t *testing.T, k *kit, remote, local *double) {
				req := tunedFetch(11, 2, 1<<20)
				local.failure = failure
				remote.asked = make(chan partition.ReadRequest, 2)
				began := time.Now()
				got := serveFetch(t.Context(), t, k, new(api.Conn), req).Topics[0].Partitions
				require.Equal(t, 10*time.Millisecond, time.Since(began), "the error does not wait for the store")
				require.NotZero(t, got[1].ErrorCode)
				require.Len(t, remote.asked, 1, "the download has begun")

				close(remote.fill)
				got = serveFetch(t.Context(), t, k, new(api.Conn), req).Topics[0].Partitions
				require.NotZero(t, got[1].ErrorCode)
				require.Len(t, got[0].RecordBatches, len(remote.batch))
			})
		})
	}
}

// Only the first partition with records may exceed its limit, and here every batch does.
func TestABadObjectPassesItsBudgetOn(t *testing.T) {
	for _, otherIsRemote := range []bool{true, false} {
		withHungStore(t, func(t *testing.T, k *kit, bad, other *double) {
			bad.failure = partition.ErrRemote
			close(bad.fill)
			other.count = 1
			other.remote = otherIsRemote
			other.fill = bad.fill
			got := serveFetch(t.Context(), t, k, new(api.Conn), tunedFetch(11, 2, 10)).Topics[0].Partitions
			require.NotZero(t, got[0].ErrorCode)
			require.Len(t, got[1].RecordBatches, len(other.batch))
		})
	}
}

func TestWhichFetchesOmitASlowPartition(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*kmsg.FetchRequest)
		omitted bool
		took    time.Duration
	}{
		"one partition":   {func(*kmsg.FetchRequest) {}, true, time.Second},
		"with min_bytes":  {func(r *kmsg.FetchRequest) { r.MinBytes = 1 }, true, time.Second},
		"before sessions": {func(r *kmsg.FetchRequest) { r.Version = 4 }, true, time.Second},
		"version 0":       {func(r *kmsg.FetchRequest) { r.Version = 0 }, false, time.Second},
		"a short wait":    {func(r *kmsg.FetchRequest) { r.MaxWaitMillis = 999 }, false, 999 * time.Millisecond},
		"a new session":   {func(r *kmsg.FetchRequest) { r.SessionEpoch = 0 }, false, time.Second},
		"two partitions":  {func(r *kmsg.FetchRequest) { *r = *eagerFetch(2, 1000) }, false, time.Second},
		"the local end":   {func(r *kmsg.FetchRequest) { r.Topics[0].Partitions[0].Partition = 1 }, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withHungStore(t, func(t *testing.T, k *kit, _, _ *double) {
				req := eagerFetch(1, 1000)
				c.change(req)
				resp, bytes, took := timedFetch(t, k, new(api.Conn), req)
				require.Equal(t, c.omitted, len(resp.Topics) == 0)
				require.Equal(t, c.omitted, resp.ThrottleMillis > 0)
				require.Zero(t, bytes)
				require.Equal(t, c.took, took)
			})
		})
	}
}

const leastTierWait = 20 * time.Second

func waitLongForTier(b *config.Broker) { b.RemoteFetchWait = leastTierWait }

// broadwayFetch is a fetch as Broadway sends it.
func broadwayFetch() *kmsg.FetchRequest {
	req := eagerFetch(1, 1000)
	req.IsolationLevel = 1
	req.MinBytes = 1
	return req
}

func TestWhichFetchesWaitLongerForTheTier(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*kmsg.FetchRequest)
		took   time.Duration
	}{
		"Broadway":          {func(*kmsg.FetchRequest) {}, leastTierWait},
		"without min_bytes": {func(r *kmsg.FetchRequest) { r.MinBytes = 0 }, leastTierWait},
		"just under 5 s":    {func(r *kmsg.FetchRequest) { r.MaxWaitMillis = 4999 }, leastTierWait},
		"5 s":               {func(r *kmsg.FetchRequest) { r.MaxWaitMillis = 5000 }, 5 * time.Second},
		"a short wait":      {func(r *kmsg.FetchRequest) { r.MaxWaitMillis = 500 }, 500 * time.Millisecond},
		"read_uncommitted":  {func(r *kmsg.FetchRequest) { r.IsolationLevel = 0 }, time.Second},
		"a new session":     {func(r *kmsg.FetchRequest) { r.SessionEpoch = 0 }, time.Second},
		"two partitions":    {func(r *kmsg.FetchRequest) { r.Topics = eagerFetch(2, 0).Topics }, time.Second},
		"the local end":     {func(r *kmsg.FetchRequest) { r.Topics[0].Partitions[0].Partition = 1 }, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withHungStoreOf(t, newKit(t, waitLongForTier), func(t *testing.T, k *kit, _, _ *double) {
				req := broadwayFetch()
				c.change(req)
				_, _, took := timedFetch(t, k, new(api.Conn), req)
				require.Equal(t, c.took, took)
			})
		})
	}
	withHungStore(t, func(t *testing.T, k *kit, _, _ *double) {
		_, _, took := timedFetch(t, k, new(api.Conn), broadwayFetch())
		require.Equal(t, time.Second, took, "with the key's default")
	})
}

func TestRecordsEndTheLongerWaitEvenBelowMinBytes(t *testing.T) {
	for arrival, want := range map[time.Duration]time.Duration{
		time.Millisecond: time.Second,
		4 * time.Second:  4 * time.Second,
	} {
		withHungStoreOf(t, newKit(t, waitLongForTier), func(t *testing.T, k *kit, remote, _ *double) {
			time.AfterFunc(arrival, func() { close(remote.fill) })
			req := broadwayFetch()
			req.MinBytes = 1 << 20
			_, bytes, took := timedFetch(t, k, new(api.Conn), req)
			require.Len(t, remote.batch, bytes)
			require.Equal(t, want, took)
		})
	}
}

func TestAStopEndsTheWaitForTheStore(t *testing.T) {
	withHungStoreOf(t, newKit(t, waitLongForTier), func(t *testing.T, k *kit, _, _ *double) {
		draining := make(chan struct{})
		time.AfterFunc(2*time.Second, func() { close(draining) })
		resp, _, took := timedFetch(t, k, &api.Conn{Draining: draining}, broadwayFetch())
		require.Empty(t, resp.Topics)
		require.Equal(t, 2*time.Second+10*time.Millisecond, took)
	})
}

func TestTheLongerWaitCoversTheLimitsQueue(t *testing.T) {
	limit := new(ratelimit.Limiter)
	k := newKit(t, waitLongForTier, func(c *api.Config) { c.RemoteFetchLimit = limit })
	withHungStoreOf(t, k, func(t *testing.T, k *kit, remote, _ *double) {
		close(remote.fill)
		limit.SetRate(1000)
		limit.Take(5000)
		_, bytes, took := timedFetch(t, k, new(api.Conn), broadwayFetch())
		require.Len(t, remote.batch, bytes)
		require.Greater(t, took, 2*time.Second)
	})
}

// fetchOnNewConnection fetches partition 0 with a wait of a second, and closes the connection.
func (l limitedTopic) fetchOnNewConnection(t *testing.T) []kmsg.FetchResponseTopic {
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	return serveFetch(ctx, t, l.k, new(api.Conn), eagerFetch(1, 1000)).Topics
}

func TestARetryOnANewConnectionKeepsItsPlaceUnderTheLimit(t *testing.T) {
	withLimit(t, 1000, func(t *testing.T, w limitedTopic) {
		w.limit.Take(3500)
		for range 3 {
			require.Empty(t, w.fetchOnNewConnection(t))
			w.limit.Take(3500) // another consumer joins the queue
		}
		require.NotEmpty(t, w.fetchOnNewConnection(t)[0].Partitions[0].RecordBatches)
	})
}

func TestAFetchThatIsNotRetriedLeavesTheLimitsQueue(t *testing.T) {
	withLimit(t, 1, func(t *testing.T, w limitedTopic) {
		w.limit.Take(1000)
		w.fetchOnNewConnection(t)
		synctest.Wait()
		_, waiting := w.limit.State()
		require.Equal(t, 1, waiting)
		time.Sleep(time.Minute)
		_, waiting = w.limit.State()
		require.Zero(t, waiting)
	})
}
