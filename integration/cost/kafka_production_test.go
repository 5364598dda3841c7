package cost

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

const (
	productionTopic      = "events"
	productionPartitions = 200
	productionProducers  = 4
	productionGroups     = 3
	productionMembers    = 2 // of each group
	productionBatchBytes = 4 << 10
	productionInterval   = time.Second / 100 // between the batches of all producers together
)

func (c *comparison) production(b *testing.B) {
	apps := map[*side]*applications{}
	for _, s := range c.sides() {
		s.grantApp(b) // first, so that a broker which knows the topic knows the ACLs too
		s.ensureTopic(b, productionTopic, productionPartitions, map[string]any{"min.insync.replicas": 2})
		apps[s] = startApplications(b, s)
	}
	c.compare(b, workload{
		name:      "batches of the production shape",
		topic:     productionTopic,
		step:      5 * time.Second,
		round:     6 * time.Second,
		warmUpMax: 300 * time.Second,
		run:       func(t *turn) error { return apps[t.side].runTurn(b.Context(), t) },
		after:     func(t *turn) { t.values[unitMemory] = t.residentMB(b) },
		units:     []string{unitCPUEach, unitDeliveryP99, unitMemory, unitDeliveryP50},
	})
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
		deliveries: make(chan delivery, productionGroups*time.Minute/productionInterval),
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
				due := time.Unix(0, int64(binary.BigEndian.Uint64(r.Key)))
				a.deliveries <- delivery{due, time.Now()}
			}
		})
	}
}

// runTurn sends batches on a fixed schedule, and ends when every group has them all.
func (a *applications) runTurn(ctx context.Context, t *turn) error {
	ctx, cancel := context.WithTimeout(ctx, t.lasting+kit.ClusterTimeout)
	defer cancel()
	var produced kgo.FirstErrPromise
	began := time.Now()
	t.operations = int(t.lasting / productionInterval)
	for i := range t.operations {
		due := began.Add(time.Duration(i) * productionInterval)
		records := a.nextBatch(due)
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
func (a *applications) nextBatch(due time.Time) (records []*kgo.Record) {
	share := a.random.Float64()
	partition := int32(share * share * productionPartitions)
	for bytes := 0; bytes < productionBatchBytes; {
		value := jsonEvent(a.random, due.UnixMilli())
		records = append(records, &kgo.Record{Partition: partition, Value: value})
		bytes += len(value)
	}
	records[len(records)-1].Key = binary.BigEndian.AppendUint64(nil, uint64(due.UnixNano()))
	return records
}
