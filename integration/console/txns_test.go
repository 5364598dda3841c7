package console_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

func TestTransactionsPage(t *testing.T) {
	t.Parallel()
	c := plain(t)
	topic, id := unique(t, "payments"), unique(t, "txn")+markup
	c.CreateTopic(topic, 2, 3)
	producer := c.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("open")}).FirstErr())

	// This record opens a transaction that no coordinator knows.
	batch := recordbatch.NewBuilder(recordbatch.Options{
		Transactional: true,
		Producer:      &recordbatch.Producer{ID: 1 << 40},
	})
	batch.Add(time.Now().UnixMilli(), nil, []byte("hanging"))
	req := kit.Produce(9, topic, 1, batch.Build())
	req.TransactionID = new("late")
	kit.Eventually(t, kit.ClusterTimeout, "the leader takes the record", func() bool {
		return kit.Dial(t, c.Node(c.Leader(topic, 1)).Addr).
			Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
	})

	b := browse(t, c.Node(1))
	b.Open("/console/transactions")
	b.Reloading("#open", id, "Ongoing", "10 min", topic)
	abort := "txn abort --topic " + topic + " --partition 1 --start-offset 0"
	b.Reloading("#hanging", "1 hanging transaction", abort)
	b.Shoot("transactions")

	cli(t, c, strings.Fields(abort)...)
	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	b.Reloading("#hanging", "No transaction hangs")
	b.Reloading("#open", "No transaction is open")
	b.Shoot("transactions-empty")

	// The commit's marker counts as lag, but is no unread record.
	name := unique(t, "settled")
	commitOffsets(t, c, name, topic, 1, 2)
	b.Open(groupPath(name))
	b.Reloading("#lag", "1")
	b.Reloading("#behind", "caught up")
}
