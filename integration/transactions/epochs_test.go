package transactions

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"strandline/broker/txn"
	"strandline/integration/kit"
)

// spendEpochs starts new instances until the id has the given epoch. Many connections ask
// at once, so that their records share syncs.
func (r *rawTxn) spendEpochs(addr string, until int16) {
	require.Zero(r.t, r.init(60000))
	req := &kmsg.InitProducerIDRequest{
		Version:                  5,
		TransactionalID:          &r.id,
		TransactionTimeoutMillis: 60000,
		ProducerID:               -1,
		ProducerEpoch:            -1,
	}
	conns := make([]*kit.Raw, 200)
	for i := range conns {
		conns[i] = kit.Dial(r.t, addr)
	}
	for r.epoch < until {
		burst := conns[:min(len(conns), int(until-r.epoch))]
		for _, c := range burst {
			c.Send(req)
		}
		for _, c := range burst {
			_, err := c.Receive(req)
			require.NoError(r.t, err)
		}
		d := r.describe()
		require.Equal(r.t, r.producer, d.ProducerID)
		require.Greater(r.t, d.ProducerEpoch, r.epoch)
		r.epoch = d.ProducerEpoch
	}
}

// Under version 2 each transaction takes an epoch, so a busy producer soon runs out of them.
// It goes on under a new producer id, whether its last epoch commits or aborts.
func TestAProducerOutlivesItsEpochs(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"transaction.state.log.num.partitions": "1"})
	b := bed{t, []string{s.Addr}}
	for name, last := range map[string]kgo.TransactionEndTry{"commit": kgo.TryCommit, "abort": kgo.TryAbort} {
		r := newRawTxn(t, kit.Dial(t, s.Addr), name)
		r.createTopic(name, 1)
		r.spendEpochs(s.Addr, int16(txn.LastClientEpoch)-2)
		client := b.client(kgo.TransactionalID(name), kgo.DefaultProduceTopic(name))
		t.Cleanup(client.Close)
		kit.Transact(t, client, kgo.TryCommit, "before")
		kit.Transact(t, client, last, "last")
		kit.Transact(t, client, kgo.TryCommit, "after")

		b.settledEnd(name, 0)
		records := b.records(name, 0, kgo.ReadUncommitted())
		require.Len(t, records, 6)
		require.Equal(t, r.producer, records[2].ProducerID)
		require.EqualValues(t, txn.LastClientEpoch, records[2].ProducerEpoch)
		require.NotEqual(t, r.producer, records[4].ProducerID)
		require.Zero(t, records[4].ProducerEpoch)
		want := []string{"before", "after"}
		if last == kgo.TryCommit {
			want = []string{"before", "last", "after"}
		}
		require.Equal(t, want, b.values(name, 0, kgo.ReadCommitted()))
	}
}

// Flink's sink keeps the producer id and epoch in a checkpoint. After a failure, another
// process commits with them and without InitProducerId, and may do so more than once.
func TestAnotherProcessCommitsWithTheSavedEpoch(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"transaction.state.log.num.partitions": "1"})
	for version, versions := range map[int16]*kversion.Versions{4: kversion.V3_8_0(), 5: kversion.Stable()} {
		name := fmt.Sprint("sink-", version)
		newRawTxn(t, kit.Dial(t, s.Addr), name).createTopic(name, 1)
		client := bed{t, []string{s.Addr}}.client(kgo.TransactionalID(name), kgo.DefaultProduceTopic(name),
			kgo.MaxVersions(versions), kgo.TransactionTimeout(10*time.Minute))
		t.Cleanup(client.Close)
		require.NoError(t, client.BeginTransaction())
		written, err := client.ProduceSync(t.Context(), kgo.StringRecord("saved")).First()
		require.NoError(t, err)
		for range 2 {
			s.Kill()
			s.MustStart()
			r := newRawTxn(t, kit.Dial(t, s.Addr), name)
			r.producer, r.epoch = written.ProducerID, written.ProducerEpoch
			require.Zero(t, r.end(version, true), name)
			b := bed{t, []string{s.Addr}}
			b.settledEnd(name, 0)
			require.Equal(t, []string{"saved"}, b.values(name, 0, kgo.ReadCommitted()))
		}
	}
}
