package transactions

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

const (
	offsetsTopic = "__consumer_offsets"
	// offsetUnstable stands for UNSTABLE_OFFSET_COMMIT in place of an offset.
	offsetUnstable = -88
)

// offsetsGroup commits and reads the offsets of group "g" for topic "in".
type offsetsGroup struct {
	t *testing.T
	*kit.Cluster
}

func startOffsetsGroup(t *testing.T, brokers int) offsetsGroup {
	c := kit.StartCluster(t, brokers, map[string]string{
		"offsets.topic.num.partitions":                                "1",
		"transaction.state.log.num.partitions":                        "3",
		"offsets.topic.segment.bytes":                                 "1024",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "100",
		"log.cleaner.backoff.ms":                                      "50",
		"log.cleaner.min.cleanable.ratio":                             "0.001",
		"log.cleaner.delete.retention.ms":                             "0",
	})
	c.CreateTopic("in", 7, int16(brokers))
	return offsetsGroup{t, c}
}

// ask sends a request to the coordinator of a key, until code finds no retriable error.
func (g offsetsGroup) ask(kind int8, key string, req kmsg.Request, code func(kmsg.Response) int16) {
	g.t.Helper()
	kit.Eventually(g.t, kit.ClusterTimeout, kmsg.NameForKey(req.Key())+" succeeds", func() bool {
		for _, n := range g.Nodes {
			if !n.Running() {
				continue
			}
			conn := kit.Dial(g.t, n.Addr)
			conn.Call(&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: kind, CoordinatorKey: key})
			got := code(conn.Call(req))
			_ = conn.Close()
			if err := kerr.ErrorForCode(got); !kerr.IsRetriable(err) && got != kerr.ConcurrentTransactions.Code {
				require.NoError(g.t, err)
				return true
			}
		}
		return false
	})
}

func (g offsetsGroup) commit(partition int32, offset int64) {
	g.ask(0, "g", &kmsg.OffsetCommitRequest{
		Version:    8,
		Group:      "g",
		Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "in", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset}}},
		},
	}, func(r kmsg.Response) int16 { return r.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode })
}

// offer opens a transaction with one offset, and returns the function that ends it.
// Odd partitions use the second protocol.
func (g offsetsGroup) offer(id string, timeout time.Duration, partition int32, offset int64) (end func(commit bool)) {
	var p *kmsg.InitProducerIDResponse
	g.ask(1, id, &kmsg.InitProducerIDRequest{
		TransactionalID:          &id,
		TransactionTimeoutMillis: int32(timeout.Milliseconds()),
	}, func(r kmsg.Response) int16 {
		p = r.(*kmsg.InitProducerIDResponse)
		return p.ErrorCode
	})
	version := int16(4 + partition%2)
	if version < 5 {
		g.ask(1, id, &kmsg.AddOffsetsToTxnRequest{
			TransactionalID: id,
			ProducerID:      p.ProducerID,
			ProducerEpoch:   p.ProducerEpoch,
			Group:           "g",
		},
			func(r kmsg.Response) int16 { return r.(*kmsg.AddOffsetsToTxnResponse).ErrorCode })
	}
	g.ask(0, "g", &kmsg.TxnOffsetCommitRequest{
		Version:         version,
		TransactionalID: id,
		ProducerID:      p.ProducerID,
		ProducerEpoch:   p.ProducerEpoch,
		Group:           "g",
		Generation:      -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: "in", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset}},
		}},
	}, func(r kmsg.Response) int16 {
		return r.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
	})
	return func(commit bool) {
		g.ask(1, id, &kmsg.EndTxnRequest{
			Version:         version,
			TransactionalID: id,
			ProducerID:      p.ProducerID,
			ProducerEpoch:   p.ProducerEpoch,
			Commit:          commit,
		},
			func(r kmsg.Response) int16 { return r.(*kmsg.EndTxnResponse).ErrorCode })
	}
}

// fetch returns the offsets of the first six partitions.
func (g offsetsGroup) fetch(stable bool) (offsets [6]int64) {
	req := &kmsg.OffsetFetchRequest{
		Version:       7,
		Group:         "g",
		RequireStable: stable,
		Topics: []kmsg.OffsetFetchRequestTopic{
			{Topic: "in", Partitions: []int32{0, 1, 2, 3, 4, 5}},
		},
	}
	var resp *kmsg.OffsetFetchResponse
	g.ask(0, "g", req, func(r kmsg.Response) int16 {
		resp = r.(*kmsg.OffsetFetchResponse)
		return resp.ErrorCode
	})
	for i, p := range resp.Topics[0].Partitions {
		offsets[i] = p.Offset
		if p.ErrorCode != 0 {
			offsets[i] = -int64(p.ErrorCode)
		}
	}
	return offsets
}

// settle waits for the markers that lead to these stable offsets.
func (g offsetsGroup) settle(want [6]int64) {
	g.t.Helper()
	kit.Eventually(g.t, kit.ClusterTimeout, "the markers are written", func() bool { return g.fetch(true) == want })
}

// logged counts the transactional offset records in a broker's log, or returns -1.
func (g offsetsGroup) logged(n *kit.Server) (records int) {
	conn := kit.Dial(g.t, n.Addr)
	defer conn.Close()
	for next := int64(0); ; {
		p := conn.Call(kit.Fetch(11, offsetsTopic, 0, next, 1<<20)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if p.ErrorCode != 0 {
			return -1
		}
		for b, rest, err := recordbatch.First(p.RecordBatches); err == nil; b, rest, err = recordbatch.First(rest) {
			next = int64(b.NextOffset())
			if b.IsTransactional() && !b.IsControl() {
				records += int(b.RecordCount())
			}
		}
		if next >= p.HighWatermark {
			return records
		}
	}
}

func TestOffsetsReadTheSameAfterCompactionFailoverAndRebuild(t *testing.T) {
	t.Parallel()
	const long = 10 * time.Minute
	g := startOffsetsGroup(t, 3)
	for p := range int32(6) {
		g.Write("in", p, kit.Numbered("v", 30)...) // a kill of all brokers lowers offsets to the log's end
		g.commit(p, 1)
	}
	g.offer("committed", long, 0, 10)(true)
	g.offer("aborted", long, 1, 11)(false)
	overwritten := g.offer("overwritten", long, 2, 12)
	g.commit(2, 22)
	overwritten(true)
	overtaken := g.offer("overtaken", long, 3, 13)
	g.offer("overtakes", long, 3, 23)(true)
	overtaken(true)
	plain, stable := [6]int64{10, 1, 22, 23, 1, 1}, [6]int64{10, 1, 22, 23, offsetUnstable, offsetUnstable}
	g.settle(plain)
	for o := range int64(20) { // seals the segments so far
		g.commit(6, o)
	}
	toCommit, toAbort := g.offer("to-commit", long, 4, 14), g.offer("to-abort", long, 5, 15)
	check := func(when string) {
		require.Equal(t, plain, g.fetch(false), when)
		require.Equal(t, stable, g.fetch(true), when)
	}
	check("at first")

	for _, n := range g.Nodes {
		kit.Eventually(t, kit.ClusterTimeout, "compaction leaves two committed and two pending offsets", func() bool {
			g.commit(6, 0)
			return g.logged(n) == 4
		})
	}
	check("after compaction")

	leader := g.Leader(offsetsTopic, 0)
	g.Node(leader).Kill()
	check("after a failover")

	g.KillAll()
	for _, n := range g.Nodes {
		views := filepath.Join(n.Dir, "metadata", "views")
		require.DirExists(t, views)
		require.NoError(t, os.RemoveAll(views))
	}
	g.Start(1, 2, 3)
	check("with views rebuilt from compacted logs")

	g.AwaitInSync(offsetsTopic, "__transaction_state")
	g.Node(g.Leader(offsetsTopic, 0)).Kill()
	toCommit(true)
	toAbort(false)
	g.settle([6]int64{10, 1, 22, 23, 14, 1})
}

// TestTX07: the offsets of a producer that dies are unstable only until its timeout.
func TestTX07(t *testing.T) {
	t.Parallel()
	const timeout = 10 * time.Second // a stall must not end the transaction before it has its offset
	g := startOffsetsGroup(t, 1)
	g.commit(1, 5)
	g.offer("lives", time.Minute, 0, 1)(true)
	began := time.Now()
	g.offer("dies", timeout, 1, 9)
	g.offer("lives", time.Minute, 0, 2)(true)
	kit.Eventually(t, kit.ClusterTimeout, "the timeout aborts the transaction", func() bool {
		require.EqualValues(t, 5, g.fetch(false)[1])
		return g.fetch(true)[1] != offsetUnstable
	})
	require.Greater(t, time.Since(began), timeout-10*time.Millisecond)
	g.settle([6]int64{2, 5, -1, -1, -1, -1})
}
