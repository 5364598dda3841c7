package cost

import (
	"fmt"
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

// Nothing writes to this topic while it is read, and retention deletes none of it.
const storedTopic, storedBytes = "stored", 2e9

func (c *comparison) ensureStored(b *testing.B) {
	p := largeProducer(storedTopic)
	p.bytesMax = scaled(storedBytes)
	p.lasting = 5 * time.Minute
	for _, s := range c.sides() {
		if s.ensureTopic(b, storedTopic, 1, nil) {
			_, _, err := p.run(s.leaders(b, storedTopic))
			require.NoError(b, err)
			unix.Sync()
		}
	}
}

func (c *comparison) fetchCached(b *testing.B) {
	c.ensureStored(b)
	results := c.compare(b, workload{
		name:      "fetch from the page cache",
		topic:     storedTopic,
		step:      2 * time.Second,
		round:     2 * time.Second,
		warmUpMax: 90 * time.Second,
		run:       func(t *turn) error { return t.fetchRepeatedly(b, nil) },
		units:     []string{unitRate, unitCPU},
	})
	for s, f := range results {
		if most := slices.Max(f[unitDisk]); most > 1 {
			c.warn("%s read %.0f %% of a round from the disk instead of the page cache.", s.name, most)
		}
	}
}

func (c *comparison) catchUp(b *testing.B) {
	c.ensureStored(b)
	results := c.compare(b, workload{
		name:      "catch up from the disk",
		topic:     storedTopic,
		step:      time.Second,
		round:     time.Second,
		warmUpMax: 90 * time.Second,
		run:       func(t *turn) error { return t.fetchRepeatedly(b, t.segments(b, storedTopic)) },
		after: func(t *turn) {
			t.values[unitPlainRead] = 100 * t.values[unitRate] / plainRead(b, t.segments(b, storedTopic))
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
func (t *turn) fetchRepeatedly(b *testing.B, uncached []string) error {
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
		bytes, err := fetchUpTo(conn, storedTopic, math.MaxInt64)
		if err != nil {
			return err
		}
		t.took += time.Since(began)
		t.bytes += bytes
	}
	t.values[unitDisk] = 100 * float64(bytesFromDisk(b, pid)-before) / float64(t.bytes)
	return nil
}

// fetchUpTo reads from the start to an offset, or to the high watermark. It asks for 1 MiB at a time, as consumers do by
// default. A response has at most one whole batch. Any part of the next one does not count, because a consumer
// discards it.
func fetchUpTo(conn *rawConn, topic string, end int64) (bytes int, err error) {
	for offset := int64(0); ; {
		resp, err := conn.call(kit.Fetch(11, topic, 0, offset, mib))
		if err != nil {
			return 0, err
		}
		p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return 0, err
		}
		if len(p.RecordBatches) == 0 {
			continue // a read of the tier has outlasted the fetch
		}
		first, _, err := recordbatch.First(p.RecordBatches)
		if err != nil {
			return 0, err
		}
		bytes += len(first)
		offset = int64(first.NextOffset())
		if offset >= min(end, p.HighWatermark) {
			return bytes, nil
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
