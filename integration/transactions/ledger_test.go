package transactions

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"strandline/integration/kit"
)

const ledgerTopic = "ledger"

// ledger writes transactions to one partition and knows the outcome of each record.
type ledger struct {
	*kit.Cluster
	t         *testing.T
	rng       *rand.Rand
	writers   []*ledgerWriter // the even ones use transaction version 2
	written   map[int64]*kgo.Record
	committed map[int64]bool
}

type ledgerWriter struct {
	*kgo.Client
	open []int64
}

func newLedger(t *testing.T, nodes int, configs ...string) *ledger {
	return newLedgerOn(t, map[string]string{"remote.store.url": "file://" + t.TempDir()}, nodes, configs...)
}

// newLedgerOn takes the brokers' settings for the store.
func newLedgerOn(t *testing.T, store map[string]string, nodes int, configs ...string) *ledger {
	l := &ledger{t: t, rng: rand.New(rand.NewPCG(1, 2)), written: map[int64]*kgo.Record{}, committed: map[int64]bool{}}
	set := map[string]string{
		"log.retention.check.interval.ms":      "100",
		"log.initial.task.delay.ms":            "0",
		"log.cleaner.backoff.ms":               "100",
		"transaction.state.log.num.partitions": "3",
		"log.remote.storage.enable":            "false",
	}
	maps.Copy(set, store)
	l.Cluster = kit.StartCluster(t, nodes, set)
	l.CreateTopic(ledgerTopic, 1, int16(nodes), append(configs, "internal.segment.bytes=2048")...)
	for i := range 3 {
		l.writers = append(l.writers, l.newWriter(i))
	}
	return l
}

func (l *ledger) newWriter(i int) *ledgerWriter {
	versions := kversion.Stable()
	if i%2 == 1 {
		versions = kversion.V3_7_0()
	}
	return &ledgerWriter{Client: l.Client(
		kgo.TransactionalID(fmt.Sprint("writer-", i)), kgo.MaxVersions(versions), kgo.TransactionTimeout(10*time.Minute),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RetryBackoffFn(func(n int) time.Duration { return time.Duration(n*n) * 10 * time.Millisecond }),
	)}
}

// stopFollower stops a follower while writer 1 is idle. That writer gets a new client:
// franz-go fails an AddPartitionsToTxn if its cached coordinator has left the metadata.
func (l *ledger) stopFollower() int32 {
	id := l.Leader(ledgerTopic, 0)%3 + 1
	l.Node(id).Stop()
	l.writers[1] = l.newWriter(1)
	return id
}

func (l *ledger) ctx() context.Context {
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
	l.t.Cleanup(cancel)
	return ctx
}

// put adds a record to a writer's transaction, and returns its offset.
func (l *ledger) put(writer int, key string, bytes int) int64 {
	w := l.writers[writer]
	if len(w.open) == 0 {
		require.NoError(l.t, w.BeginTransaction())
	}
	r := &kgo.Record{
		Topic: ledgerTopic,
		Key:   []byte(key),
		Value: []byte(fmt.Sprint(len(l.written), strings.Repeat(".", bytes))),
	}
	require.NoError(l.t, w.ProduceSync(l.ctx(), r).FirstErr())
	w.open, l.written[r.Offset] = append(w.open, r.Offset), r
	return r.Offset
}

func (l *ledger) end(writer int, commit bool) {
	w := l.writers[writer]
	require.NoError(l.t, w.EndTransaction(l.ctx(), kgo.TransactionEndTry(commit)))
	for _, o := range w.open {
		l.committed[o] = commit
	}
	w.open = nil
}

// mix interleaves transactions, of which every other one aborts. Those of writer 2 span
// several segments. It returns the log's end.
func (l *ledger) mix(transactions, keys int) int64 {
	for transactions > 0 {
		writer := l.rng.IntN(len(l.writers))
		l.put(writer, fmt.Sprint(l.rng.IntN(keys)), 100)
		if (writer < 2 && l.rng.IntN(3) > 0) || len(l.writers[writer].open) > 15 {
			transactions--
			l.end(writer, transactions%2 == 0)
		}
	}
	for writer := range l.writers {
		l.end(writer, false)
	}
	return l.awaitStable()
}

func (l *ledger) leader() *kit.Server { return l.Node(l.Leader(ledgerTopic, 0)) }

func ledgerListing(timestamp int64, isolation int8) *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{
		Version:        9,
		ReplicaID:      -1,
		IsolationLevel: isolation,
		Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic:      ledgerTopic,
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}},
		}},
	}
}

// offset asks the leader's ListOffsets.
func (l *ledger) offset(timestamp int64, isolation int8) (offset int64) {
	kit.Eventually(l.t, time.Minute, "the leader lists an offset", func() bool {
		c := kit.Dial(l.t, l.leader().Addr)
		defer c.Close()
		p := c.Call(ledgerListing(timestamp, isolation)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		offset = p.Offset
		return p.ErrorCode == 0
	})
	return offset
}

func (l *ledger) awaitStable() (end int64) {
	kit.Eventually(l.t, time.Minute, "every transaction has its marker", func() bool {
		end = l.offset(-1, 1)
		return end == l.offset(-1, 0)
	})
	return end
}

// fetch makes one fetch that returns batches, and filters them as franz-go's consumer does.
func (l *ledger) fetch(c *kit.Raw, from int64, isolation int8) (offsets []int64, next int64) {
	req := kit.Fetch(12, ledgerTopic, 0, from, int32(1+l.rng.IntN(3000)))
	options := kgo.ProcessFetchPartitionOpts{Offset: from, Topic: ledgerTopic}
	req.IsolationLevel = isolation
	if isolation == 1 {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	var got kgo.FetchPartition
	kit.Eventually(l.t, time.Minute, fmt.Sprint("a fetch gets past offset ", from), func() bool {
		p := &c.Call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		got, next = kgo.ProcessFetchPartition(options, p, kgo.DefaultDecompressor(), nil)
		if p.ErrorCode != kerr.NotLeaderForPartition.Code {
			require.NoError(l.t, got.Err)
		}
		return next > from
	})
	for _, r := range got.Records {
		require.Equal(l.t, l.written[r.Offset].Value, r.Value)
		offsets = append(offsets, r.Offset)
	}
	return offsets, next
}

func (l *ledger) readAll(s *kit.Server, end int64, isolation int8) (all []int64) {
	c := kit.Dial(l.t, s.Addr)
	defer c.Close()
	for from := int64(0); from < end; {
		var offsets []int64
		offsets, from = l.fetch(c, from, isolation)
		all = append(all, offsets...)
	}
	return all
}

// audit fetches from every offset below end. A fetch has no aborted record, and every
// committed one of its range that compaction may not have removed.
func (l *ledger) audit(s *kit.Server, end int64, compacted bool) {
	latest := map[string]int64{}
	for o, committed := range l.committed {
		key := string(l.written[o].Key)
		if committed {
			latest[key] = max(latest[key], o)
		}
	}
	c := kit.Dial(l.t, s.Addr)
	defer c.Close()
	for _, from := range l.rng.Perm(int(end)) {
		got, next := l.fetch(c, int64(from), 1)
		var want []int64
		for o := int64(from); o < next; o++ {
			if l.committed[o] && (!compacted || latest[string(l.written[o].Key)] == o || slices.Contains(got, o)) {
				want = append(want, o)
			}
		}
		require.Equal(l.t, want, got, "from offset %d", from)
	}
	if !compacted {
		require.Len(l.t, l.readAll(s, end, 0), len(l.written), "read_uncommitted sees aborted records too")
	}
}
