package cost

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sys/unix"

	"strandline/integration/kit"
)

const uploadedBytesPerTurn = 1e9

func tieredSegmentBytes() int { return max(mib, scaled(32*mib)) }

// ensureTiered creates a topic whose segments leave the broker's log once they are uploaded.
func (s *side) ensureTiered(b *testing.B, topic string, partitions int32, retained int) {
	s.ensureTopic(b, topic, partitions, map[string]any{
		"remote.storage.enable": true,
		"segment.bytes":         tieredSegmentBytes(),
		"local.retention.bytes": 1,
		"retention.bytes":       retained,
	})
}

func (c *comparison) uploadToDisk(b *testing.B) {
	c.upload(b, "write and upload, tier on the log's disk", unix.Sync)
}

func (c *comparison) uploadToMemory(b *testing.B) {
	c.upload(b, "write and upload, both sides' tiers in memory", func() {})
}

// upload counts a write only once it is in the tier, so no side gains by falling behind with its uploads. The clock
// stops after finish. Kafka's directory store does not sync, so without a sync there it would leave half of its work.
func (c *comparison) upload(b *testing.B, name string, finish func()) {
	const topic, partitions = "uploaded", 4
	producer := largeProducer(topic)
	producer.connections = partitions
	producer.bytesMax = scaled(uploadedBytesPerTurn)
	for _, s := range c.sides() {
		// The topic holds two turns, so nothing expires before its upload.
		s.ensureTiered(b, topic, partitions, 2*producer.bytesMax/partitions)
	}
	c.compare(b, workload{
		name:      name,
		topic:     topic,
		deletes:   true,
		refills:   true,
		step:      time.Minute, // bytesMax ends each turn sooner
		round:     time.Minute,
		warmUpMax: 120 * time.Second,
		run: func(t *turn) error {
			began := time.Now()
			if err := producer.runTurn(t); err != nil {
				return err
			}
			t.awaitActiveSegments(b, topic, (*kadm.Client).ListLatestRemoteOffsets)
			finish()
			t.took = time.Since(began)
			return nil
		},
		units: []string{unitRate, unitCPU, unitP99},
	})
}

type offsetLister func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)

// awaitActiveSegments waits until the listed offset of each partition has reached its active segment, and returns that
// of partition 0. The topic must hold the batches of largeProducer.
func (s *side) awaitActiveSegments(b *testing.B, topic string, list offsetLister) (first int64) {
	admin := s.admin(b)
	defer admin.Close()
	ends, err := admin.ListEndOffsets(b.Context(), topic)
	require.NoError(b, err)
	require.NoError(b, ends.Error())
	segmentRecords := int64(tieredSegmentBytes() / mib * largeBatchRecords)
	kit.Eventually(b, 3*time.Minute, s.name+" moves "+topic+" to the tier", func() bool {
		listed, err := list(admin, b.Context(), topic)
		if err != nil || listed.Error() != nil {
			return false
		}
		for partition, end := range ends[topic] {
			if listed[topic][partition].Offset+1 < end.Offset-segmentRecords {
				return false
			}
		}
		first = listed[topic][0].Offset
		return true
	})
	return first
}

func (c *comparison) replay(b *testing.B) {
	const topic = "replayed"
	producer := largeProducer(topic)
	producer.bytesMax = scaled(storedBytes)
	producer.lasting = 5 * time.Minute
	localStart := map[*side]int64{}
	for _, s := range c.sides() {
		s.ensureTiered(b, topic, 1, -1)
		_, _, err := producer.run(s.leaders(b, topic))
		require.NoError(b, err)
		localStart[s] = s.awaitActiveSegments(b, topic, (*kadm.Client).ListLocalLogStartOffsets)
	}
	c.compare(b, workload{
		name:      "replay from the tier",
		topic:     topic,
		warmUpMax: 100 * time.Second,
		run: func(t *turn) error {
			conn, err := dialRaw(t.leaderAddrs[0], time.Minute)
			if err != nil {
				return err
			}
			defer conn.Close()
			began := time.Now()
			t.bytes, err = fetchUpTo(conn, topic, 1, localStart[t.side])
			t.took = time.Since(began)
			return err
		},
		units: []string{unitRate, unitCPU},
	})
}
