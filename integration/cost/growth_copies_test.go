package cost

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

const (
	copiesInterval = 25 * time.Millisecond
	// fastestWindow is the shortest time over which fastestRate averages.
	fastestWindow = 100 * time.Millisecond
)

// replicaCopies follows the replicas of growthTopic on brokers that began empty, until each is in sync.
type replicaCopies struct {
	g       *growing
	brokers []int32
	began   time.Time
	workers *kit.Workers
	cancel  context.CancelFunc
	took    time.Duration

	mu       sync.Mutex // guards the following until stop returns
	copies   []*replicaCopy
	progress []copyProgress
}

// replicaCopy is one new replica. Its times count from replicaCopies.began, and are 0 until they have come.
type replicaCopy struct {
	partition, leader, broker   int32
	assigned, firstByte, inSync time.Duration
	// backlog is how many bytes the replica lacked when it began to copy.
	backlog float64
	files   map[int64]int64 // the size of each segment, by base offset
}

type copyProgress struct {
	at    time.Duration
	bytes float64
}

func (g *growing) watchCopies(brokers ...int32) *replicaCopies {
	running, cancel := context.WithCancel(g.Context())
	r := &replicaCopies{g: g, brokers: brokers, began: time.Now(), workers: kit.NewWorkers(g), cancel: cancel}
	r.workers.Go(func() {
		for ; running.Err() == nil; kit.Pause(copiesInterval) {
			r.observe()
		}
	})
	return r
}

func (r *replicaCopies) stop() {
	r.took = time.Since(r.began)
	r.cancel()
	r.workers.Wait()
	r.observe()
	require.True(r.g, r.allInSync(), "all new replicas are in sync")
}

// describeGrowthTopic returns nil if the broker does not answer.
func describeGrowthTopic(ctx context.Context, client *kgo.Client, broker int32) []kmsg.MetadataResponseTopicPartition {
	answer, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.Broker(int(broker)))
	if err != nil {
		return nil
	}
	return kit.PartitionsOf(answer, growthTopic)
}

func (r *replicaCopies) observe() {
	partitions := describeGrowthTopic(r.g.Context(), r.g.load.observer, r.g.witness)
	acked := r.g.load.acknowledged()
	now := time.Since(r.began)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range partitions {
		for _, broker := range r.brokers {
			if !slices.Contains(p.Replicas, broker) {
				continue
			}
			c := r.copyOn(broker, p, now)
			if c.inSync > 0 {
				continue
			}
			first, ok := c.readFiles(r.g.cluster.Node(broker).Dir)
			if ok && c.firstByte == 0 {
				c.firstByte = now
				c.backlog = float64(acked[p.Partition]-first) * growthRecordBytes
			}
			if slices.Contains(p.ISR, broker) {
				c.inSync = now
			}
		}
	}
	r.progress = append(r.progress, copyProgress{now, r.copied()})
}

// copyOn finds or adds a broker's replica of a partition.
func (r *replicaCopies) copyOn(broker int32, p kmsg.MetadataResponseTopicPartition, now time.Duration) *replicaCopy {
	for _, c := range r.copies {
		if c.broker == broker && c.partition == p.Partition {
			return c
		}
	}
	c := &replicaCopy{partition: p.Partition, leader: p.Leader, broker: broker, assigned: now, files: map[int64]int64{}}
	r.copies = append(r.copies, c)
	return c
}

// readFiles notes the sizes of the replica's segments. It returns the first offset, if there are records.
func (c *replicaCopy) readFiles(nodeDir string) (first int64, ok bool) {
	// The folder may not exist yet.
	entries, _ := os.ReadDir(filepath.Join(nodeDir, "logs", fmt.Sprint(growthTopic, "-", c.partition)))
	for _, entry := range slices.Backward(entries) {
		base, err := strconv.ParseInt(strings.TrimSuffix(entry.Name(), ".log"), 10, 64)
		if err != nil {
			continue
		}
		if info, err := entry.Info(); err == nil && info.Size() > 0 {
			c.files[base] = info.Size()
			first, ok = base, true
		}
	}
	return first, ok
}

func (c *replicaCopy) copied() (bytes float64) {
	for _, size := range c.files {
		bytes += float64(size)
	}
	return bytes
}

func (r *replicaCopies) copied() (bytes float64) {
	for _, c := range r.copies {
		bytes += c.copied()
	}
	return bytes
}

func (r *replicaCopies) allInSync() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.copies) > 0 && !slices.ContainsFunc(r.copies, func(c *replicaCopy) bool { return c.inSync == 0 })
}

// busiestBacklog returns the most bytes that one broker had to send, or to receive, under the throttle.
func (r *replicaCopies) busiestBacklog() (most float64) {
	sent, received := map[int32]float64{}, map[int32]float64{}
	for _, c := range r.copies {
		sent[c.leader] += c.backlog
		received[c.broker] += c.backlog
		most = max(most, sent[c.leader], received[c.broker])
	}
	return most
}

// fastestRate returns the highest rate of all copies together, in bytes a second.
func (r *replicaCopies) fastestRate() (rate float64) {
	for i, from := range r.progress {
		later := r.progress[i:]
		if n := slices.IndexFunc(later, func(p copyProgress) bool { return p.at-from.at >= fastestWindow }); n >= 0 {
			rate = max(rate, (later[n].bytes-from.bytes)/(later[n].at-from.at).Seconds())
		}
	}
	return rate
}

// report notes the figures of a phase. With -v, it also logs the timeline of each replica.
func (r *replicaCopies) report(phase string, explainedSeconds float64) {
	var backlog float64
	var lastInSync time.Duration
	firstByte := r.took
	for _, c := range r.copies {
		backlog += c.backlog
		lastInSync = max(lastInSync, c.inSync)
		if c.firstByte > 0 {
			firstByte = min(firstByte, c.firstByte)
		}
		if testing.Verbose() {
			r.g.Logf("%s: partition %2d, %d to %d: assigned %.2f s, first byte %.2f s, in sync %.2f s; %.1f MB of backlog",
				phase, c.partition, c.leader, c.broker, c.assigned.Seconds(), c.firstByte.Seconds(), c.inSync.Seconds(),
				c.backlog/1e6)
		}
	}
	fmt.Printf("%s  copied-MB %.0f  time-s %.2f  time-explained-s %.2f\n",
		phase, r.copied()/1e6, r.took.Seconds(), explainedSeconds)
	f := r.g.figures
	f.note(phase+" backlog-MB", backlog/1e6)
	f.note(phase+" copied-MB", r.copied()/1e6)
	f.note(phase+" time-s", r.took.Seconds())
	f.note(phase+" time-explained-s", explainedSeconds)
	f.note(phase+" time-unexplained-s", r.took.Seconds()-explainedSeconds)
	f.note(phase+" time-before-copying-s", firstByte.Seconds())
	f.note(phase+" time-after-copying-s", max(0, r.took-lastInSync).Seconds())
}
