package tier

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"strandline/integration/kit/distant"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// smallTier starts a server with short timers that reaches MinIO at addr.
func smallTier(t *testing.T, m *kit.MinIO, addr string) *kit.Server {
	t.Helper()
	return kit.Start(t, fast(m.Properties("small"), map[string]string{
		"remote.store.endpoint":           "http://" + addr,
		"remote.store.request.timeout.ms": "-",
	}))
}

func remoteEnd(t *testing.T, s *kit.Server) int64 {
	t.Helper()
	st := status(t, s)
	if len(st.Partitions) == 0 {
		return 0
	}
	return st.Partitions[0].RemoteEndOffset
}

// fill writes about total bytes in records of 100 kB.
func fill(t *testing.T, addr, topic string, total int64) (records int64) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(1_000_000),
		kgo.MaxBufferedRecords(200))
	require.NoError(t, err)
	defer cl.Close()
	pad := make([]byte, 100_000)
	for sent := int64(0); sent < total; sent += int64(len(pad)) {
		v := append([]byte(fmt.Sprintf("%012d", records)), pad...)
		cl.Produce(t.Context(), &kgo.Record{Value: v}, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Error(err)
			}
		})
		records++
	}
	require.NoError(t, cl.Flush(t.Context()))
	return records
}

// TestLargeSegment uploads one large segment, and reads one record from its
// middle with an empty cache.
func TestLargeSegment(t *testing.T) {
	t.Parallel()
	kit.MeasuresMemory(t)
	segmentBytes, cacheLimit := int64(96<<20), int64(16<<20)
	if kit.Long() {
		segmentBytes = 1 << 30
	}
	m := kit.StartMinIO(t, "strandline")
	proxy := kit.StartProxy(t, m.Addr)
	s := smallTier(t, m, proxy.Addr)
	createTopic(t, s.Addr, "large", 1, map[string]string{
		"segment.bytes":         fmt.Sprint(segmentBytes),
		"local.retention.bytes": "1",
	})
	records := fill(t, s.Addr, "large", segmentBytes-(2<<20))
	before := kit.ProcessOf(t, s.Pid()).ResidentBytes
	fill(t, s.Addr, "large", 4<<20) // seals it
	peak := before
	kit.Eventually(t, 3*time.Minute, "the segment is remote", func() bool {
		peak = max(peak, kit.ProcessOf(t, s.Pid()).ResidentBytes)
		return remoteEnd(t, s) > 0
	})
	t.Logf("resident before the upload %d MiB, at most %d MiB during it", before>>20, peak>>20)
	require.Less(t, peak-before, int64(64<<20), "resident memory rises by at most 64 MiB")
	kit.Eventually(t, time.Minute, "the segment leaves the disk", func() bool {
		return listOffset(t, s.Addr, "large", 0, -4) > records/2
	})

	require.Zero(t, s.Stop())
	require.NoError(t, os.RemoveAll(filepath.Join(s.Dir, "cache")))
	s.MustStart()
	gets := proxy.Gets()
	c := kit.Dial(t, s.Addr)
	kit.Eventually(t, time.Minute, "the record is read", func() bool {
		req := kit.Fetch(12, "large", 0, records/2, 1)
		req.MaxWaitMillis = 500 // after a longer wait, a slow store omits the partition
		p := c.Call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		require.Zero(t, p.ErrorCode)
		return len(p.RecordBatches) > 0
	})
	used := proxy.FirstGets(s) - gets
	t.Logf("one record from the middle: %d GETs, %v", used, proxy.Ranges()[gets:])
	require.LessOrEqual(t, used, int64(2))

	stop := watchCache(t, filepath.Join(s.Dir, "cache"), cacheLimit)
	readAll(t, s.Addr, "large", records)
	require.LessOrEqual(t, stop(), cacheLimit, "the cache directory never passes its limit")
	require.Less(t, s.Metric("strandline_cache_written_bytes_total"), s.Metric("strandline_remote_read_bytes_total")/10,
		"a replay stays off the disk")
}

// watchCache samples a folder until the function that it returns is called,
// which gives the largest size seen.
func watchCache(t *testing.T, dir string, limit int64) (stop func() int64) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	peak := make(chan int64, 1)
	go func() {
		largest := int64(0)
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				largest = max(largest, diskBytes(t, dir))
			case <-ctx.Done():
				peak <- largest
				return
			}
		}
	}()
	return func() int64 { cancel(); return <-peak }
}

func readAll(t *testing.T, addr, topic string, records int64) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.FetchMaxPartitionBytes(1<<20),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(0)}}))
	require.NoError(t, err)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for next := int64(0); next < records; {
		fetches := cl.PollFetches(ctx)
		require.NoError(t, fetches.Err0())
		fetches.EachRecord(func(r *kgo.Record) {
			require.Equal(t, next, r.Offset)
			next++
		})
	}
}

// TestSendfileShare reads 1 MiB at a time, local and cached remote: at least
// 0.95 of the bytes go by sendfile.
func TestSendfileShare(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, fast(distant.Start(t).Properties(), map[string]string{"remote.cache.size.bytes": "-"}))
	for topic, local := range map[string]string{"local": "1073741824", "remote": "1"} {
		createTopic(t, s.Addr, topic, 1, map[string]string{"segment.bytes": "4194304", "local.retention.bytes": local})
		records := fill(t, s.Addr, topic, 24<<20)
		if topic == "remote" {
			const recordsPerSegment = 4194304 / 100_000
			kit.Eventually(t, time.Minute, "only the active segment is local", func() bool {
				return listOffset(t, s.Addr, topic, 0, -4) >= records-recordsPerSegment
			})
			s.ReadIntoCacheFiles(func() { readAll(t, s.Addr, topic, records) })
			require.Zero(t, s.Stop()) // the next reader finds nothing in memory
			s.MustStart()
		}
		sent := s.Metric("strandline_fetch_bytes_total", `path="sendfile"`, `tier="`+topic+`"`)
		copied := s.Metric("strandline_fetch_bytes_total", `path="copy"`, `tier="`+topic+`"`)
		readAll(t, s.Addr, topic, records)
		sent = s.Metric("strandline_fetch_bytes_total", `path="sendfile"`, `tier="`+topic+`"`) - sent
		copied = s.Metric("strandline_fetch_bytes_total", `path="copy"`, `tier="`+topic+`"`) - copied
		t.Logf("%s: %.0f bytes by sendfile, %.0f copied", topic, sent, copied)
		require.Greater(t, sent, float64(10<<20), topic)
		require.GreaterOrEqual(t, sent/(sent+copied), 0.95, topic)
	}
}
