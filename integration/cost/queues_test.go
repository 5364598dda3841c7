package cost

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

// The backlog is one partition with batches of 100 records of 100 B.
const backlogBatches, backlogBatchRecords = 5000, 100

// workTime ends a load that has not finished its backlog.
const workTime = 3 * time.Second

// BenchmarkQueue reports throughput and CPU time while 1 and then 50 share consumers accept
// a backlog. With -short it only shows that it works.
//
//	go test -run '^$' -bench Queue -benchtime 1x ./integration/cost
func BenchmarkQueue(b *testing.B) {
	srv := kit.Start(b, map[string]string{"log.remote.storage.enable": "false"})
	admin := &bench{t: b, conn: kit.Dial(b, srv.Addr)}
	results := figures{}
	for range roundsOf(3) {
		workOff(b, srv, admin.topic(), results)
	}
	results.report(b)
}

func workOff(b *testing.B, srv *kit.Server, topic string, results figures) {
	batches := backlogBatches
	if testing.Short() {
		batches /= 100
	}
	conn, req := kit.Dial(b, srv.Addr), kit.Produce(9, topic, 0, batch(backlogBatchRecords, recordbatch.Options{}))
	defer conn.Close()
	for range batches {
		produced(b, conn.Call(req))
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(srv.Addr))
	require.NoError(b, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopics(b.Context(), topic)
	require.NoError(b, err)
	for _, consumers := range []int{1, 50} {
		q := &workQueue{
			group:   fmt.Sprint(topic, "-", consumers),
			topic:   topics[topic].ID,
			backlog: batches * backlogBatchRecords,
		}
		kit.Eventually(b, time.Minute, "the queue starts at 0", func() bool {
			resets, err := admin.AlterShareGroupOffsets(b.Context(), q.group, kadm.OffsetsList{{Topic: topic}}.Offsets())
			return err == nil && resets.Error() == nil
		})
		workers := kit.NewWorkers(b)
		kit.Run("sync")
		cpu := processCPU(b, srv.Pid())
		for member := range consumers {
			conn := kit.Dial(b, srv.Addr)
			workers.Go(func() { q.consume(b, conn, fmt.Sprint("member-", member)) })
		}
		workers.Wait()
		cpu = processCPU(b, srv.Pid()) - cpu
		results.note(fmt.Sprint(consumers, "-consumers-records/s"), float64(q.delivered)/q.last.Sub(q.first).Seconds())
		results.note(fmt.Sprint(consumers, "-consumers-CPU-s/million"), cpu.Seconds()*1e6/float64(q.delivered))
	}
}

// workQueue is what the consumers of one queue share.
type workQueue struct {
	group   string
	topic   [16]byte
	backlog int

	mu sync.Mutex
	// delivered counts records, and first and last are the times of their responses. The last
	// confirmation would come later, with a fetch that waits in vain.
	delivered   int
	first, last time.Time
}

// note counts the records of a response, and reports whether the load goes on.
func (q *workQueue) note(records int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if records > 0 {
		q.delivered, q.last = q.delivered+records, time.Now()
	}
	if q.first.IsZero() {
		q.first = q.last
	}
	return q.delivered < q.backlog && q.last.Sub(q.first) < workTime
}

// consume does what Java's client does by default: it asks for 500 records, and accepts them
// with its next fetch. It decodes no record, so the client costs little.
func (q *workQueue) consume(b *testing.B, conn *kit.Raw, member string) {
	const accept = 1
	defer conn.Close()
	req := &kmsg.ShareFetchRequest{
		Version:       1,
		GroupID:       &q.group,
		MemberID:      &member,
		MaxWaitMillis: 500,
		MinBytes:      1,
		MaxBytes:      50 << 20,
		MaxRecords:    500,
		BatchSize:     500,
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: q.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}},
		}},
	}
	acks := &req.Topics[0].Partitions[0].AcknowledgementBatches
	for deadline, more := time.Now().Add(time.Minute), true; more; req.ShareSessionEpoch++ {
		resp := conn.Call(req).(*kmsg.ShareFetchResponse)
		require.Zero(b, resp.ErrorCode)
		require.True(b, time.Now().Before(deadline), "the queue delivers nothing")
		*acks = nil
		held := 0
		for _, t := range resp.Topics {
			p := t.Partitions[0]
			require.Zero(b, p.ErrorCode)
			require.Zero(b, p.AcknowledgeErrorCode)
			for _, a := range p.AcquiredRecords {
				held += int(a.LastOffset - a.FirstOffset + 1)
				*acks = append(*acks, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
					FirstOffset:      a.FirstOffset,
					LastOffset:       a.LastOffset,
					AcknowledgeTypes: []int8{accept},
				})
			}
		}
		more = q.note(held)
	}
}
