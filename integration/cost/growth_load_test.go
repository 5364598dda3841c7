package cost

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

const (
	growthRecordBytes = 64 << 10
	// distinctValues is so large that no compression of an object finds a value twice.
	distinctValues = 1024
	riskInterval   = 200 * time.Millisecond
)

// staggeredLoad writes to all partitions of growthTopic on a fixed schedule, with acks=all. The partitions begin one
// after another, evenly over one cycle, so their segments fill in evenly staggered phases. A record's key is the offset
// that it must get.
type staggeredLoad struct {
	t                  testing.TB
	cluster            *kit.Cluster
	producer, observer *kgo.Client
	values             []byte
	workers            *kit.Workers
	cancel             context.CancelFunc

	mu      sync.Mutex
	acked   []int64 // the number of records, by partition
	samples loadSamples
}

// loadSamples is what a load has seen for some time.
type loadSamples struct {
	latencies []float64 // ms from the time when each write was due until its acknowledgement
	atRisk    []float64 // acknowledged records that are not in the tier, once in each riskInterval
}

func startStaggeredLoad(t testing.TB, c *kit.Cluster, cycle time.Duration) *staggeredLoad {
	l := &staggeredLoad{
		t:        t,
		cluster:  c,
		observer: c.Client(),
		values:   make([]byte, distinctValues*growthRecordBytes),
		workers:  kit.NewWorkers(t),
		acked:    make([]int64, *growthPartitions),
	}
	l.producer = c.Client(kgo.DefaultProduceTopic(growthTopic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	_, _ = rand.Read(l.values)
	running, cancel := context.WithCancel(t.Context())
	l.cancel = cancel
	l.workers.Go(func() { l.write(running, cycle) })
	l.workers.Go(func() { l.sampleRisk(running) })
	return l
}

func (l *staggeredLoad) valueAt(offset int64) []byte {
	return l.values[offset%distinctValues*growthRecordBytes:][:growthRecordBytes]
}

func (l *staggeredLoad) write(running context.Context, cycle time.Duration) {
	partitions := *growthPartitions
	interval := time.Duration(growthRecordBytes / (*growthWriteMB * 1e6) * float64(time.Second))
	sent := make([]int64, partitions)
	start := time.Now()
	for i := 0; running.Err() == nil; i++ {
		p := i % partitions
		elapsed := time.Duration(i) * interval
		if elapsed < cycle*time.Duration(p)/time.Duration(partitions) {
			continue
		}
		due := start.Add(elapsed)
		kit.Pause(time.Until(due))
		l.send(int32(p), sent[p], due)
		sent[p]++
	}
}

func (l *staggeredLoad) send(partition int32, offset int64, due time.Time) {
	key := binary.BigEndian.AppendUint64(nil, uint64(offset))
	record := &kgo.Record{Partition: partition, Key: key, Value: l.valueAt(offset)}
	l.producer.Produce(l.t.Context(), record, func(r *kgo.Record, err error) {
		if l.t.Context().Err() != nil {
			return
		}
		if err != nil || r.Offset != offset {
			l.t.Errorf("record %d of partition %d got offset %d: %v", offset, partition, r.Offset, err)
			l.cancel()
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.acked[partition]++
		l.samples.latencies = append(l.samples.latencies, time.Since(due).Seconds()*1000)
	})
}

func (l *staggeredLoad) sampleRisk(running context.Context) {
	for ; running.Err() == nil; kit.Pause(riskInterval) {
		ends, ok := l.remoteEnds()
		if !ok {
			continue // a leader is changing
		}
		var records int64
		l.mu.Lock()
		for p, end := range ends {
			records += l.acked[p] - end
		}
		l.samples.atRisk = append(l.samples.atRisk, float64(records))
		l.mu.Unlock()
	}
}

// remoteEnds returns each partition's remote end offset, and whether all leaders have answered.
func (l *staggeredLoad) remoteEnds() (ends []int64, ok bool) {
	listed, err := kadm.NewClient(l.observer).ListLatestRemoteOffsets(l.t.Context(), growthTopic)
	ends = make([]int64, *growthPartitions)
	for p, last := range listed[growthTopic] {
		if last.Err == nil {
			ends[p] = last.Offset + 1
		}
	}
	return ends, err == nil && listed.Error() == nil && len(listed[growthTopic]) == len(ends)
}

// acknowledged returns the number of acknowledged records, by partition.
func (l *staggeredLoad) acknowledged() []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acked)
}

// takeSamples returns the samples since its last call, with sorted latencies.
func (l *staggeredLoad) takeSamples() loadSamples {
	l.mu.Lock()
	samples := l.samples
	l.samples = loadSamples{}
	l.mu.Unlock()
	slices.Sort(samples.latencies)
	return samples
}

func (l *staggeredLoad) stop() {
	l.cancel()
	l.workers.Wait()
	require.NoError(l.t, l.producer.Flush(l.t.Context()))
}

// verify checks that each log spans exactly the acknowledged records. It reads them back from the given offsets, since
// the store has discarded the bodies of earlier objects.
func (l *staggeredLoad) verify(from []int64) {
	admin := kadm.NewClient(l.observer)
	starts, err := admin.ListStartOffsets(l.t.Context(), growthTopic)
	require.NoError(l.t, err)
	ends, err := admin.ListEndOffsets(l.t.Context(), growthTopic)
	require.NoError(l.t, err)
	acked := l.acknowledged()
	offsets := map[int32]kgo.Offset{}
	for p := range int32(len(acked)) {
		require.Zero(l.t, starts[growthTopic][p].Offset, "the start of partition %d", p)
		require.Equal(l.t, acked[p], ends[growthTopic][p].Offset, "the end of partition %d", p)
		offsets[p] = kgo.NewOffset().At(from[p])
	}
	consumer := l.cluster.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{growthTopic: offsets}))
	reading, cancel := context.WithTimeout(l.t.Context(), growthTimeout)
	defer cancel()
	for next := slices.Clone(from); !slices.Equal(next, acked); {
		fetches := consumer.PollFetches(reading)
		require.NoError(l.t, fetches.Err(), "read up to %v of %v", next, acked)
		for r := range fetches.RecordsAll() {
			offset := next[r.Partition]
			require.EqualValues(l.t, offset, binary.BigEndian.Uint64(r.Key), "partition %d", r.Partition)
			require.True(l.t, bytes.Equal(l.valueAt(offset), r.Value), "offset %d of partition %d", offset, r.Partition)
			next[r.Partition]++
		}
	}
}
