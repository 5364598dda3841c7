package cost

import (
	"fmt"
	"iter"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

// storedTopic is a topic that nothing writes to while it is read, and of which retention deletes nothing.
type storedTopic struct {
	name       string
	partitions int
	producer   rawProducer
}

const storedBytes = 2e9

func storedInOnePartition() storedTopic { return storedTopic{"stored", 1, largeProducer("stored")} }

func (c *comparison) ensureStored(b *testing.B, topic storedTopic) {
	p := topic.producer
	p.bytesMax = scaled(storedBytes)
	p.lasting = 5 * time.Minute
	for _, s := range c.sides() {
		if s.ensureTopic(b, topic.name, int32(topic.partitions), nil) {
			_, _, err := p.run(s.leaders(b, topic.name))
			require.NoError(b, err)
			unix.Sync()
		}
	}
}

func (c *comparison) fetchCached(b *testing.B) {
	const name = "fetch of 1 partition"
	topic := storedInOnePartition()
	c.ensureStored(b, topic)
	w := workload{
		name:         name + ", shared cores",
		topic:        topic.name,
		step:         time.Second,
		round:        time.Second,
		warmUpMax:    60 * time.Second,
		writesLittle: true,
		run:          func(t *turn) error { return t.fetchRepeatedly(b, topic, nil) },
		units:        []string{unitRate, unitCPU},
	}
	defer c.warnOfEvictions(b)()
	c.compare(b, w)

	defer c.separateCores(b)()
	w.name = name + ", a core each"
	w.warm = true
	c.compare(b, w)
}

// warnOfEvictions watches the warm-up too, because Strandline verifies the records that have once come from the disk.
func (c *comparison) warnOfEvictions(b *testing.B) (end func()) {
	before := map[*side]int64{}
	for _, s := range c.sides() {
		before[s] = bytesFromDisk(b, s.nodes[0].Pid())
	}
	return func() {
		for _, s := range c.sides() {
			if bytes := bytesFromDisk(b, s.nodes[0].Pid()) - before[s]; bytes > int64(scaled(storedBytes))/100 {
				c.warn("The machine has evicted logs: %s read %d MB from the disk.", s.name, bytes/1e6)
			}
		}
	}
}

func (c *comparison) readFromDisk(b *testing.B) {
	topic := storedInOnePartition()
	c.ensureStored(b, topic)
	results := c.compare(b, workload{
		name:      "fetch of 1 partition from the disk",
		topic:     topic.name,
		step:      time.Second,
		round:     time.Second,
		warmUpMax: 90 * time.Second,
		run:       func(t *turn) error { return t.fetchRepeatedly(b, topic, t.segments(b, topic.name)) },
		after: func(t *turn) {
			t.values[unitPlainRead] = 100 * t.values[unitRate] / plainRead(b, t.segments(b, topic.name))
		},
		units: []string{unitPlainRead, unitCPU},
	})
	for s, f := range results {
		if least := slices.Min(f[unitDisk]); least < 95 {
			c.warn("%s read only %.0f %% of a round from the disk while catching up.", s.name, least)
		}
	}
}

// fetchRepeatedly reads the whole topic until the turn is over. It drops the uncached files
// from the page cache before each pass, while the clock stands still.
func (t *turn) fetchRepeatedly(b *testing.B, topic storedTopic, uncached []string) error {
	conn, err := dialRaw(t.leaderAddrs[0], t.lasting)
	if err != nil {
		return err
	}
	defer conn.Close()
	pid := t.nodes[0].Pid()
	before := bytesFromDisk(b, pid)
	for t.took < t.lasting {
		dropFromCache(b, uncached)
		began := time.Now()
		bytes, err := fetchUpTo(conn, topic.name, topic.partitions, math.MaxInt64)
		if err != nil {
			return err
		}
		t.took += time.Since(began)
		t.bytes += bytes
	}
	t.values[unitDisk] = 100 * float64(bytesFromDisk(b, pid)-before) / float64(t.bytes)
	return nil
}

// fetchUpTo reads every partition from the start to an offset, or to the high watermark. It asks for 1 MiB of each and
// 50 MiB in all, as consumers do by default.
func fetchUpTo(conn *rawConn, topic string, partitions int, end int64) (bytes int, err error) {
	req := kit.Fetch(11, topic, 0, 0, mib)
	req.MaxBytes = 50 * mib
	unread := slices.Repeat(req.Topics[0].Partitions, partitions)
	for i := range unread {
		unread[i].Partition = int32(i)
	}
	for len(unread) > 0 {
		req.Topics[0].Partitions = unread
		resp, err := conn.call(req)
		if err != nil {
			return 0, err
		}
		asked := unread
		unread = nil
		for i, p := range resp.(*kmsg.FetchResponse).Topics[0].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return 0, err
			}
			next := asked[i]
			// There may be no batch, if a read of the tier has outlasted the fetch.
			for batch := range wholeBatches(p.RecordBatches) {
				bytes += len(batch)
				next.FetchOffset = int64(batch.NextOffset())
			}
			if next.FetchOffset < min(end, p.HighWatermark) {
				unread = append(unread, next)
			}
		}
	}
	return bytes, nil
}

// wholeBatches leaves out the part of a batch at the end, which a consumer discards.
func wholeBatches(records []byte) iter.Seq[recordbatch.Batch] {
	return func(yield func(recordbatch.Batch) bool) {
		for len(records) > 0 {
			batch, rest, err := recordbatch.First(records)
			if err != nil || !yield(batch) {
				return
			}
			records = rest
		}
	}
}

// plainRead returns the MB/s at which the disk delivers the files without a broker.
func plainRead(b *testing.B, paths []string) float64 {
	dropFromCache(b, paths)
	bytes := 0
	began := time.Now()
	for _, path := range paths {
		file, err := os.Open(path)
		require.NoError(b, err)
		bytes += readToEnd(b, file)
		require.NoError(b, file.Close())
	}
	return rate(bytes, time.Since(began))
}

// dropFromCache needs files that have been synced.
func dropFromCache(b *testing.B, paths []string) {
	for _, path := range paths {
		file, err := os.Open(path)
		require.NoError(b, err)
		require.NoError(b, unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
		require.NoError(b, file.Close())
	}
}

// bytesFromDisk returns how much a process has made the kernel read from disks.
func bytesFromDisk(b *testing.B, pid int) (bytes int64) {
	counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	require.NoError(b, err)
	_, value, _ := strings.Cut(string(counters), "read_bytes:")
	_, err = fmt.Sscan(value, &bytes)
	require.NoError(b, err)
	return bytes
}
