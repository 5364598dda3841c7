package cost

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

var productionRate = flag.Int("kafka.rate", 3, "the MB/s of the load Production")

const (
	productionTopic      = "events"
	productionPartitions = 200
	productionProducers  = 4
	productionGroups     = 3
	productionMembers    = 2 // of each group

	// busyShareMax is the share of all cores above which latencies are mostly waits for a core.
	busyShareMax = 0.7
)

// traffic is what all producers write together.
type traffic struct {
	perSecond  int // batches
	batchBytes int // before compression
	partitions int
}

var (
	// warmingTraffic has many requests and few bytes, because the JVM compiles the methods that are called often.
	warmingTraffic = traffic{perSecond: 1000, batchBytes: 1, partitions: 6}
	lightTraffic   = traffic{perSecond: 100, batchBytes: 4 << 10, partitions: productionPartitions}
)

func (c *comparison) production(b *testing.B) {
	const batchBytes = 16_000 // about a full batch of Java's producer
	load := traffic{
		perSecond:  *productionRate * 1e6 / batchBytes,
		batchBytes: batchBytes,
		partitions: productionPartitions,
	}
	w := c.productionWorkload(b, fmt.Sprintf("production shape, %d MB/s", *productionRate), load)
	// A shorter turn would end before many of its records are due for a sync.
	w.round = 15 * time.Second
	// Full batches take other paths than small ones, and the compiler still has bursts of work after a minute.
	w.warmUpMin = 3 * time.Minute
	results := c.compare(b, w)
	for _, s := range c.sides() {
		busy := median(results[s][unitBusy])
		c.logf("%s: %s and the clients kept %.2f cores busy", w.name, s.name, busy)
		if busy > busyShareMax*float64(runtime.NumCPU()) {
			c.warn(
				"%s: %s and the clients kept %.1f cores busy. For fair latencies, lower -kafka.rate.",
				w.name,
				s.name,
				busy,
			)
		}
	}
}

func (c *comparison) lightProduction(b *testing.B) {
	c.compare(b, c.productionWorkload(b, "production shape, 0.4 MB/s", lightTraffic))
}

// productionWorkload starts the applications, which stop with the part. The first call also warms Kafka with
// warmingTraffic. Under the production shape alone, its compiler would still be busy after five minutes.
func (c *comparison) productionWorkload(b *testing.B, name string, load traffic) workload {
	first := !c.kafka.topics[productionTopic]
	apps := map[*side]*applications{}
	for _, s := range c.sides() {
		s.grantApp(b) // first, so that a broker which knows the topic knows the ACLs too
		s.ensureTopic(b, productionTopic, productionPartitions, map[string]any{"min.insync.replicas": 2})
		apps[s] = startApplications(b, s)
	}
	if first {
		c.warmKafka(b, workload{
			name:      "small batches",
			topic:     productionTopic,
			step:      10 * time.Second,
			warmUpMin: 4 * time.Minute,
			warmUpMax: 6 * time.Minute,
			run:       func(t *turn) error { return apps[t.side].runTurn(b.Context(), t, warmingTraffic) },
		}.scaled())
	}
	return workload{
		name:      name,
		topic:     productionTopic,
		step:      5 * time.Second,
		round:     6 * time.Second,
		warmUpMax: 5 * time.Minute,
		run:       func(t *turn) error { return apps[t.side].runTurn(b.Context(), t, load) },
		after:     func(t *turn) { t.values[unitMemory] = t.residentMB(b) },
		units:     []string{unitCores, unitDeliveryP50, unitDeliveryP99, unitMemory},
	}
}

func (s *side) grantApp(b *testing.B) {
	admin := s.admin(b)
	defer admin.Close()
	acls := kadm.NewACLs().Allow("User:" + appUser).Topics(productionTopic).Groups("*")
	acls.Operations(kadm.OpRead, kadm.OpWrite).ResourcePatternType(kadm.ACLPatternLiteral)
	results, err := admin.CreateACLs(b.Context(), acls)
	require.NoError(b, err)
	for _, result := range results {
		require.NoError(b, result.Err)
	}
}

// applications are the producers and consumers of one side. They stay connected between its turns.
type applications struct {
	producers []*kgo.Client
	random    *rand.Rand
	// deliveries has room for all of a turn, so consumers never wait for it.
	deliveries chan delivery
}

// delivery is the arrival of a batch at one group.
type delivery struct{ due, arrived time.Time }

func startApplications(b *testing.B, s *side) *applications {
	a := &applications{
		random:     rand.New(rand.NewPCG(1, 1)),
		deliveries: make(chan delivery, productionGroups*warmingTraffic.perSecond*60),
	}
	for range productionProducers {
		producer := s.client(
			b,
			kgo.DefaultProduceTopic(productionTopic),
			kgo.ProducerBatchCompression(kgo.Lz4Compression()),
		)
		a.producers = append(a.producers, producer)
	}
	for i := range productionGroups * productionMembers {
		group := kgo.ConsumerGroup(fmt.Sprint("group-", i/productionMembers))
		go a.consume(
			b.Context(),
			s.client(b, group, kgo.ConsumeTopics(productionTopic), kgo.AutoCommitInterval(time.Second)),
		)
	}
	return a
}

func (a *applications) consume(ctx context.Context, member *kgo.Client) {
	for ctx.Err() == nil {
		member.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if r.Key != nil {
				a.deliveries <- delivery{dueTime(r.Key), time.Now()}
			}
		})
	}
}

// runTurn sends batches on a fixed schedule, and ends when every group has them all.
func (a *applications) runTurn(ctx context.Context, t *turn, load traffic) error {
	ctx, cancel := context.WithTimeout(ctx, t.lasting+kit.ClusterTimeout)
	defer cancel()
	var produced kgo.FirstErrPromise
	began := time.Now()
	interval := time.Second / time.Duration(load.perSecond)
	t.operations = int(t.lasting / interval)
	for i := range t.operations {
		due := began.Add(time.Duration(i) * interval)
		records := a.nextBatch(due, load)
		kit.Pause(time.Until(due))
		for _, r := range records {
			a.producers[i%len(a.producers)].Produce(ctx, r, produced.Promise())
		}
	}
	if err := produced.Err(); err != nil {
		return err
	}
	var latencies []float64
	for len(latencies) < productionGroups*t.operations {
		select {
		case d := <-a.deliveries:
			if !d.due.Before(began) { // a rebalance can repeat batches of an earlier turn
				latencies = append(latencies, d.arrived.Sub(d.due).Seconds()*1000)
			}
		case <-ctx.Done():
			return fmt.Errorf("the groups got %d of %d batches", len(latencies), productionGroups*t.operations)
		}
	}
	t.took = time.Since(began)
	slices.Sort(latencies)
	t.values[unitDeliveryP50] = latencies[len(latencies)/2]
	t.values[unitDeliveryP99] = latencies[len(latencies)*99/100]
	return nil
}

// nextBatch gives half of all batches to a quarter of the partitions. The key of its last record is the due time.
func (a *applications) nextBatch(due time.Time, load traffic) (records []*kgo.Record) {
	share := a.random.Float64()
	partition := int32(share * share * float64(load.partitions))
	for bytes := 0; bytes < load.batchBytes; {
		value := jsonEvent(a.random, due.UnixMilli())
		records = append(records, &kgo.Record{Partition: partition, Value: value})
		bytes += len(value)
	}
	records[len(records)-1].Key = dueKey(due)
	return records
}

func dueKey(due time.Time) []byte { return binary.BigEndian.AppendUint64(nil, uint64(due.UnixNano())) }

func dueTime(key []byte) time.Time { return time.Unix(0, int64(binary.BigEndian.Uint64(key))) }
