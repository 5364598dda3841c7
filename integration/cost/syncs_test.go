package cost

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// BenchmarkSyncs measures what the syncs of the internal topics cost an application of Kafka Streams, if each takes
// 2 ms. It turns them off and on with the commands of docs/performance.md.
//
//	go test -run '^$' -bench Syncs -benchtime 1x ./integration/cost
func BenchmarkSyncs(b *testing.B) {
	warmUp, round := 30*time.Second, 8*time.Second
	if testing.Short() {
		warmUp, round = time.Second, time.Second
	}
	s := slowSyncSetup.startStrandline(b)
	app := startCopier(b, s)
	app.measure(b, warmUp) // also creates the internal topics
	results := figures{}
	for range roundsOf(comparedRounds) {
		for mode, messages := range map[string]int64{"synced": 1, "unsynced": math.MaxInt64} {
			for _, topic := range []string{"__consumer_offsets", "__transaction_state"} {
				s.setFlushMessages(b, topic, messages)
			}
			for unit, value := range app.measure(b, round) {
				results.note(mode+"-"+unit, value)
			}
		}
	}
	results.report(b)
}

// copier is testdata/Copier.java, with a producer of its input and a consumer of its committed output.
type copier struct {
	*side
	program            *kit.Talk
	producer, consumer *kgo.Client
}

func startCopier(b *testing.B, s *side) *copier {
	const partitions = 6
	s.ensureTopic(b, "orders", partitions, nil)
	s.ensureTopic(b, "copies", partitions, nil)
	return &copier{
		side:     s,
		program:  kit.JavaStreamsClient(b, "testdata/Copier.java", s.nodes[0].addr, b.TempDir()),
		producer: s.client(b, kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner())),
		consumer: s.client(b, kgo.ConsumeTopics("copies"), kgo.FetchIsolationLevel(kgo.ReadCommitted())),
	}
}

// copierCounts only grow.
type copierCounts struct {
	at             time.Time
	commits, syncs float64
	committing     time.Duration
}

func (c *copier) counts(b *testing.B) (counts copierCounts) {
	c.program.Say("counts")
	_, err := fmt.Sscan(c.program.Hear(kit.ClusterTimeout), &counts.commits, &counts.committing)
	require.NoError(b, err)
	counts.at = time.Now()
	for _, n := range c.nodes {
		counts.syncs += n.process.(*kit.Server).Metric("strandline_disk_sync_duration_seconds_count")
	}
	return counts
}

// measure writes 1,000 records a second, and returns figures by unit once all their copies have arrived.
func (c *copier) measure(b *testing.B, lasting time.Duration) map[string]float64 {
	const interval = time.Millisecond
	ctx, cancel := context.WithTimeout(b.Context(), lasting+kit.ClusterTimeout)
	defer cancel()
	records := int(lasting / interval)
	before := c.counts(b)
	var produced kgo.FirstErrPromise
	producing := kit.NewWorkers(b)
	producing.Go(func() {
		random := rand.New(rand.NewPCG(1, 1))
		began := time.Now()
		for i := range records {
			due := began.Add(time.Duration(i) * interval)
			kit.Pause(time.Until(due))
			record := &kgo.Record{Key: dueKey(due), Value: jsonEvent(random, due.UnixMilli())}
			c.producer.Produce(ctx, record, produced.Promise())
		}
	})
	var latencies []float64
	for len(latencies) < records {
		fetches := c.consumer.PollFetches(ctx)
		require.NoError(b, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			latencies = append(latencies, time.Since(dueTime(r.Key)).Seconds()*1000)
		})
	}
	producing.Wait()
	require.NoError(b, produced.Err())
	after := c.counts(b)
	seconds := after.at.Sub(before.at).Seconds()
	return map[string]float64{
		"p50-ms":             median(latencies),
		"%-in-commits":       100 * (after.committing - before.committing).Seconds() / seconds,
		"commits/s":          (after.commits - before.commits) / seconds,
		"syncs/s-per-broker": (after.syncs - before.syncs) / seconds / float64(len(c.nodes)),
	}
}
