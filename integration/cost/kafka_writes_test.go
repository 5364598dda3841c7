package cost

import (
	"fmt"
	"testing"
	"time"

	"strandline/broker/storage/recordbatch"
)

const (
	// A large batch nearly fills a fetch of 1 MiB, so a broker wastes little on a part of the next.
	largeBatchRecords, largeValueBytes = 1000, 1038
	replicatedTopic                    = "replicated"
)

// ensureRolling creates a topic whose partitions each keep so many bytes, in eight segments.
// That should be more than Kafka takes in a turn, so that it deletes no segment before its sync.
func (c *comparison) ensureRolling(b *testing.B, topic string, partitions int32, retained int) {
	for _, s := range c.sides() {
		s.ensureTopic(b, topic, partitions, map[string]any{
			"segment.bytes":   max(mib, scaled(retained)/8),
			"retention.bytes": scaled(retained),
			// No side can gain speed by dropping a follower from the ISR.
			"min.insync.replicas": len(s.nodes),
		})
	}
}

func (c *comparison) ensureReplicated(b *testing.B) { c.ensureRolling(b, replicatedTopic, 6, 256*mib) }

// runTurn is a workload's run.
func (p rawProducer) runTurn(t *turn) error {
	p.lasting = t.lasting
	latencies, took, err := p.run(t.leaderAddrs)
	if err != nil {
		return err
	}
	requests := len(latencies)
	t.bytes = requests * len(p.batch)
	t.took = took
	t.values[unitP50] = latencies[requests/2]
	t.values[unitP99] = latencies[requests*99/100]
	t.values[unitP999] = latencies[requests*999/1000]
	return nil
}

func largeProducer(topic string) rawProducer {
	return rawProducer{
		topic:       topic,
		batch:       randomBatch(largeBatchRecords, largeValueBytes),
		connections: 1,
	}
}

// smallBatchProducer sends batches of 16 KiB, the default size of Java's producer.
func smallBatchProducer(topic string, connections int) rawProducer {
	return rawProducer{
		topic:       topic,
		batch:       randomBatch(150, 100),
		connections: connections,
		lasting:     5 * time.Minute,
	}
}

// replicatedProducer has many connections, because Kafka works on one request of each at a time.
func replicatedProducer(perSecond float64) rawProducer {
	p := smallBatchProducer(replicatedTopic, 48)
	p.perSecond = perSecond
	return p
}

func (c *comparison) produce(b *testing.B) {
	const topic = "produced"
	c.ensureRolling(b, topic, 1, 4096*mib)
	c.compare(b, workload{
		name:      "produce to one broker",
		topic:     topic,
		deletes:   true,
		refills:   true,
		step:      3 * time.Second,
		round:     4 * time.Second,
		warmUpMax: 130 * time.Second,
		run:       largeProducer(topic).runTurn,
		units:     []string{unitRate, unitCPU},
	})
}

// gzip counts the bytes before compression.
func (c *comparison) gzip(b *testing.B) {
	const topic = "gzipped"
	c.ensureRolling(b, topic, 4, 256*mib)
	for _, batchBytes := range []int{16 << 10, 256 << 10} {
		producer := rawProducer{
			topic:       topic,
			batch:       newCodecLoad(recordbatch.Gzip, batchBytes).batches[0],
			connections: 4,
		}
		w := workload{
			name:      fmt.Sprintf("gzip batches of %d KiB", batchBytes>>10),
			topic:     topic,
			units:     []string{unitRate},
			step:      2 * time.Second,
			round:     2 * time.Second,
			warmUpMax: 80 * time.Second,
			run: func(t *turn) error {
				err := producer.runTurn(t)
				t.bytes = t.bytes / len(producer.batch) * batchBytes
				return err
			},
		}
		c.compare(b, w)
	}
}

func (c *comparison) saturation(b *testing.B) {
	c.ensureReplicated(b)
	results := c.compare(b, workload{
		name:      "three replicas, saturated",
		topic:     replicatedTopic,
		deletes:   true,
		step:      4 * time.Second,
		round:     8 * time.Second,
		warmUpMax: 330 * time.Second,
		run:       replicatedProducer(0).runTurn,
		units:     []string{unitRate, unitCPU, unitP99, unitP999},
	})
	c.capacity = median(results[c.kafka][unitRate])
}

// steady sends the requests of saturation on a fixed schedule, at half of Kafka's capacity.
func (c *comparison) steady(b *testing.B) {
	if c.capacity == 0 {
		c.saturation(b)
	}
	c.compare(b, workload{
		name:      "three replicas, steady",
		topic:     replicatedTopic,
		deletes:   true,
		step:      3 * time.Second,
		round:     10 * time.Second,
		warmUpMax: 120 * time.Second,
		run:       replicatedProducer(c.capacity * 1e6 / 2).runTurn,
		after:     func(t *turn) { t.values[unitMemory] = t.residentMB(b) },
		units:     []string{unitP50, unitP99, unitP999, unitMemory, unitRate, unitCPU},
	})
}
