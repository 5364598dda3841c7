package timers

import (
	"context"
	"encoding/binary"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit/chaos"
)

const (
	reserveBytes = 2 << 20
	// A follower's disk has room for about a third of the records. The leader's takes all.
	followerBytes = reserveBytes + 2<<20
	bulkBytes     = 100 << 10
	bulkRecords   = 60
)

// withSmallFollowers runs a test with the topic t, which broker 1 leads.
func withSmallFollowers(t *testing.T, configs string, test func(context.Context, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, fmt.Sprint("disk.reserved.bytes=", reserveBytes), "producer.id.expiration.ms=3600000",
			"transactional.id.expiration.ms=3600000")
		c.createOn("t", "min.insync.replicas=3 "+configs, 1, 2, 3)
		time.Sleep(rest)
		c.SetRoom(2, followerBytes)
		c.SetRoom(3, followerBytes+3*bulkBytes)
		time.Sleep(rest)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		test(ctx, c)
	})
}

// writeBulk writes the records with the numbers in [from, to).
func (c *cluster) writeBulk(ctx context.Context, client *kgo.Client, from, to uint32) {
	for n := from; n < to; n++ {
		done := make(chan error, 1)
		record := &kgo.Record{Topic: "t", Key: binary.BigEndian.AppendUint32(nil, n), Value: make([]byte, bulkBytes)}
		client.Produce(ctx, record, func(_ *kgo.Record, err error) { done <- err })
		select {
		case err := <-done:
			require.NoError(c.t, err)
		case <-ctx.Done(): // an idempotent producer never gives up
			require.FailNow(c.t, "writes have stopped", "at record %d", n)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// requireBulk makes a follower the leader, and reads the committed records from it.
func (c *cluster) requireBulk(ctx context.Context, committed func(n uint32) bool) {
	time.Sleep(allKept)
	require.Len(c.t, c.partition("t").ISR, nodes)
	c.Inject(chaos.Fault{Kind: chaos.Stop, Node: 1})
	consumer := c.connect(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for n := range uint32(bulkRecords) {
		if committed == nil || committed(n) {
			fetched := consumer.PollRecords(ctx, 1)
			require.NoError(c.t, fetched.Err(), "record %d", n)
			require.Equal(c.t, n, binary.BigEndian.Uint32(fetched.Records()[0].Key))
		}
	}
}

func TestFullFollowersFreeTheirDisks(t *testing.T) {
	t.Run("acks=all", func(t *testing.T) {
		withSmallFollowers(t, tiered, func(ctx context.Context, c *cluster) {
			c.writeBulk(ctx, c.client, 0, bulkRecords)
			c.requireBulk(ctx, nil)
		})
	})
	t.Run("the leader is far ahead", func(t *testing.T) {
		withSmallFollowers(t, tiered, func(ctx context.Context, c *cluster) {
			c.writeBulk(ctx, c.connect(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), 0, bulkRecords)
			c.requireBulk(ctx, nil)
		})
	})
	t.Run("inside a transaction", func(t *testing.T) {
		withSmallFollowers(t, tiered, func(ctx context.Context, c *cluster) {
			const size = 6
			committed := func(n uint32) bool { return n/size%2 == 1 }
			producer := c.connect(kgo.TransactionalID("id"))
			for n := uint32(0); n < bulkRecords; n += size {
				require.NoError(c.t, producer.BeginTransaction())
				c.writeBulk(ctx, producer, n, n+size)
				require.NoError(c.t, producer.EndTransaction(ctx, kgo.TransactionEndTry(committed(n))))
			}
			c.requireBulk(ctx, committed)
		})
	})
	t.Run("by retention without a tier", func(t *testing.T) {
		withSmallFollowers(t, "retention.ms=4000", func(ctx context.Context, c *cluster) {
			c.writeBulk(ctx, c.client, 0, bulkRecords)
		})
	})
}

func TestFullFollowerKeepsWhatItCannotFindInItsStore(t *testing.T) {
	withSmallFollowers(t, tiered+" min.insync.replicas=1 local.retention.ms=1000", func(ctx context.Context, c *cluster) {
		c.Inject(chaos.Fault{Kind: chaos.StoreDown, Node: 2})
		c.write("t")
		c.writeBulk(ctx, c.client, 0, bulkRecords)
		time.Sleep(allKept)
		require.True(c.t, c.inStore("t", "last-value"))
		require.True(c.t, c.onDisk("t", "last-value"))
		require.ElementsMatch(c.t, []int32{1, 3}, c.partition("t").ISR)
		c.Heal()
		time.Sleep(allKept)
		require.False(c.t, c.onDisk("t", "last-value"))
		require.Len(c.t, c.partition("t").ISR, nodes)
	})
}
