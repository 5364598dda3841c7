package cost

import (
	"flag"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
	"strandline/integration/kit/distant"
)

const (
	mib                        = 1 << 20
	largeSegment, smallSegment = 128 * mib, mib
	// tinySegment is what a quiet partition uploads each hour.
	tinySegment = 20 << 10
	// rateLimit is the value of both limits, in bytes a second.
	rateLimit = 100_000_000
)

var (
	tierMiB = flag.Int("tier.mib", 2048,
		"BenchmarkTier: the size of a partition with large segments; the other loads scale with it")
	tierProfiles = flag.String("tier.profiles", "",
		"BenchmarkTier: a directory for a CPU profile of the broker in each load")
)

// BenchmarkTier measures a broker whose store is as far away as S3, beside plain
// requests to the same store. Each load has its own broker and store.
//
//	make bench-tier LOAD=OneReader/128MiB TESTFLAGS='-tier.mib 512 -tier.profiles /tmp'
func BenchmarkTier(b *testing.B) {
	size := *tierMiB * mib
	bySegment := func(load func(b *testing.B, size, segment int), sizeInSmallSegments int) func(*testing.B) {
		return func(b *testing.B) {
			b.Run("128MiB", func(b *testing.B) { load(b, size, largeSegment) })
			b.Run("1MiB", func(b *testing.B) { load(b, sizeInSmallSegments, smallSegment) })
		}
	}
	b.Run("OneReader", bySegment(oneReader, size/2))
	b.Run("SmallObjects", func(b *testing.B) { oneReader(b, *tierMiB*2*tinySegment, tinySegment) })
	b.Run("48Partitions", func(b *testing.B) { manyPartitions(b, size) })
	b.Run("200Readers", func(b *testing.B) { manyReaders(b, 2*size) })
	b.Run("FirstFetch", firstFetch)
	b.Run("Tail", func(b *testing.B) { readerWithTail(b, size) })
	b.Run("Upload", bySegment(backlog, size/2))
	b.Run("Attach", func(b *testing.B) {
		b.Run("FirstRecord", attachedFirstRecord)
		b.Run("Reader", func(b *testing.B) { attachedReader(b, size/2) })
	})
	b.Run("Compression", func(b *testing.B) { compression(b, size/4) })
	b.Run("CopyLimit", func(b *testing.B) { copyLimit(b, size/2) })
	b.Run("FetchLimit", func(b *testing.B) { fetchLimit(b, size/2) })
}

// oneReader reads one partition with an empty cache.
func oneReader(b *testing.B, size, segment int) {
	r := newRig(b)
	r.archive(1, size, segment)
	besidePlainGets(b, r, 0)
}

// manyPartitions reads 48 partitions on one connection.
func manyPartitions(b *testing.B, size int) {
	r := newRig(b)
	besidePlainGets(b, r, r.archive(48, size/48, max(size/48/2, smallSegment))...)
}

func besidePlainGets(b *testing.B, r *rig, partitions ...int32) {
	plain := r.plainGets()
	r.restart()
	defer r.warmMemory()()
	var got reading
	used := r.measure(distant.Cloud, func() { got = r.read(partitions...) })
	reportBeside(b, r, plain, got.bytes, used)
	b.ReportMetric(float64(used.Downloaded)/float64(got.bytes), "downloaded/delivered")
	b.ReportMetric(float64(used.Gets), "GETs")
	b.ReportMetric(r.cachedBytes()/float64(got.bytes), "cached/delivered")
}

func reportBeside(b *testing.B, r *rig, plain float64, bytes int, used usage) {
	b.ReportMetric(rate(bytes, used.took), "MB/s")
	b.ReportMetric(plain, "plain-MB/s")
	b.ReportMetric(rate(bytes, used.took)/plain, "ratio")
	b.ReportMetric(used.cpu.Seconds()/(float64(bytes)/1e9), "CPU-s/GB")
	b.ReportMetric(used.busyCores, "busy-cores")
	b.ReportMetric(float64(kit.ProcessOf(b, r.srv.Pid()).PeakResidentBytes)/1e6, "peak-resident-MB")
}

// manyReaders gives each of 200 readers a partition. Together they read more than the
// cache's memory and directory hold.
func manyReaders(b *testing.B, size int) {
	const readers = 200
	r := newRig(b)
	partitions := r.archive(readers, size/readers, max(size/readers, smallSegment))
	r.restart()
	got := make([]reading, readers)
	used := r.measure(distant.Cloud, func() {
		workers := kit.NewWorkers(b)
		for _, p := range partitions {
			workers.Go(func() { got[p] = r.read(p) })
		}
		workers.Wait()
	})
	delivered := 0
	for _, g := range got {
		delivered += g.bytes
	}
	b.ReportMetric(rate(delivered, used.took), "MB/s")
	b.ReportMetric(float64(used.Downloaded)/float64(delivered), "downloaded/delivered")
	b.ReportMetric(r.cachedBytes()/float64(delivered), "cached/delivered")
}

// firstFetch fetches 1 MiB of a cold partition and stops, at the start of an object and
// in its middle.
func firstFetch(b *testing.B) {
	r := newRig(b)
	r.archive(1, largeSegment, largeSegment)
	for name, offset := range map[string]int64{"start": 0, "middle": r.ends[0] / 2} {
		r.restart()
		c := r.fetcher()
		used := r.measure(distant.Cloud, func() {
			for start := time.Now(); c.fetch(map[int32]int64{0: offset}) == 0; {
				require.Less(b, time.Since(start), waitTimeout, "no records arrive")
			}
		})
		b.ReportMetric(float64(used.took)/float64(distant.Cloud.Delay), name+"-round-trips")
		b.ReportMetric(float64(used.Downloaded)/mib, name+"-downloaded-MiB")
	}
}

// readerWithTail reads one partition twice: without slow requests, and with them.
func readerWithTail(b *testing.B, size int) {
	r := newRig(b)
	r.archive(1, size, largeSegment)
	read := func(link distant.Link) (got reading, used usage) {
		r.restart()
		defer r.warmMemory()()
		used = r.measure(link, func() { got = r.read(0) })
		return got, used
	}
	_, without := read(distant.Cloud)
	got, with := read(distant.CloudWithTail)
	b.ReportMetric(rate(got.bytes, with.took), "MB/s")
	b.ReportMetric(rate(got.bytes, without.took), "no-tail-MB/s")
	b.ReportMetric(float64(without.took)/float64(with.took), "ratio")
	b.ReportMetric(got.longestWait.Seconds()*1000, "longest-wait-ms")
	b.ReportMetric(100*float64(with.Repeats)/float64(with.Gets), "repeated-GETs-%")
	b.ReportMetric(float64(with.Slow), "slow-requests")
}

// backlog uploads the sealed segments of one partition.
func backlog(b *testing.B, size, segment int) {
	r := newRig(b)
	used := r.upload(size, segment)
	reportBeside(b, r, r.plainPuts(size, min(segment, plainPutBytes)), used.Uploaded, used)
}

// copyLimit uses many segments, because the limit admits whole ones and the first does not wait.
func copyLimit(b *testing.B, size int) {
	r := newRig(b)
	r.srv.Set("remote.log.manager.copy.max.bytes.per.second", strconv.Itoa(rateLimit))
	used := r.upload(size, 16*mib)
	reportLimited(b, used.Uploaded, used)
}

// fetchLimit replays a partition under the limit, beside a producer to another topic.
func fetchLimit(b *testing.B, size int) {
	r := newRig(b)
	r.archive(1, size, largeSegment)
	r.create("live", 1, map[string]string{"remote.storage.enable": "false"})
	r.srv.Set("remote.log.manager.fetch.max.bytes.per.second", strconv.Itoa(rateLimit))
	r.restart()
	defer r.warmMemory()()
	alone := r.producerP99(func() { kit.Pause(time.Duration(size) * time.Second / rateLimit) })
	var got reading
	var beside time.Duration
	used := r.measure(distant.Cloud, func() { beside = r.producerP99(func() { got = r.read(0) }) })
	reportLimited(b, got.bytes, used)
	b.ReportMetric(alone.Seconds()*1000, "p99-alone-ms")
	b.ReportMetric(beside.Seconds()*1000, "p99-ms")
	b.ReportMetric(float64(beside)/float64(alone), "p99-ratio")
}

func reportLimited(b *testing.B, bytes int, used usage) {
	b.ReportMetric(rate(bytes, used.took), "MB/s")
	b.ReportMetric(rate(bytes, used.took)/rate(rateLimit, time.Second), "of-limit")
}

// producerP99 produces a batch of 1 KB each millisecond during work, one at a time.
func (r *rig) producerP99(work func()) time.Duration {
	conn, req := kit.Dial(r.t, r.srv.Addr), kit.Produce(8, "live", 0, batch(9, recordbatch.Options{}))
	var times []time.Duration
	done, workers := make(chan struct{}), kit.NewWorkers(r.t)
	workers.Go(func() {
		defer close(done)
		work()
	})
	for tick := time.Tick(time.Millisecond); ; {
		select {
		case <-tick:
			start := time.Now()
			resp := conn.Call(req)
			times = append(times, time.Since(start))
			produced(r.t, resp)
		case <-done:
			workers.Wait()
			slices.Sort(times)
			return times[len(times)*99/100]
		}
	}
}

// rate is in MB/s.
func rate(bytes int, took time.Duration) float64 { return float64(bytes) / 1e6 / took.Seconds() }

// TestTierBenchmarkReadsFromTheStore keeps the benchmark's tools working with the broker.
func TestTierBenchmarkReadsFromTheStore(t *testing.T) {
	r := newRig(t)
	partitions := r.archive(2, 2*mib, smallSegment)
	r.restart()
	var got reading
	used := r.measure(distant.Link{}, func() { got = r.read(partitions...) })
	require.Greater(t, got.bytes, 3*mib)
	require.GreaterOrEqual(t, used.Downloaded, got.bytes)
}
