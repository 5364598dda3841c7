package api_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/broker/partition"
)

func TestOtherRecordsOutsideATransaction(t *testing.T) {
	withOrderedTopic(t, func(t *testing.T, k *kit, _ *troubled) {
		c := k.pipeline()
		c.write("orders", 0, 1)
		c.value = "other"
		c.write("orders", 0, 1, 1)
		require.EqualValues(t, 2, c.expect(nil, nil, kerr.OutOfOrderSequenceNumber, nil, nil).BaseOffset)
	})
}

func TestNoOtherRecordsFromAnOlderConnection(t *testing.T) {
	for _, writePath := range []string{"direct", "bucket"} {
		for transactional, refusal := range map[bool]error{
			false: kerr.OutOfOrderSequenceNumber,
			true:  kerr.UnknownProducerID,
		} {
			withWritePath(t, writePath, func(t *testing.T, k *kit, orders *troubled) {
				older := k.pipeline()
				synctest.Wait()
				newer := k.pipeline()
				older.transactional, newer.transactional = transactional, transactional
				newer.write("orders", 0)
				newer.expect(nil)
				if transactional {
					orders.mark(t, 0)
				}
				older.value, newer.value = "late", "next"
				older.write("orders", 0)
				older.expect(refusal)
				newer.write("orders", 0)
				require.Positive(t, newer.expect(nil).BaseOffset)
			})
		}
	}
}

// A proxy may spread an idempotent producer's requests over its connections.
func TestAnOlderConnectionMayContinueOutsideATransaction(t *testing.T) {
	withOrderedTopic(t, func(t *testing.T, k *kit, _ *troubled) {
		older := k.pipeline()
		synctest.Wait()
		newer := k.pipeline()
		newer.write("orders", 0)
		newer.expect(nil)
		older.write("orders", 0, 1)
		require.EqualValues(t, 1, older.expect(nil, nil).BaseOffset)
	})
}

func TestOtherRecordsInAnOpenTransactionFailWithAllBehindThem(t *testing.T) {
	withOrderedTopic(t, func(t *testing.T, k *kit, _ *troubled) {
		c := k.transactionalPipeline()
		c.write("orders", 0)
		c.value = "other"
		c.write("orders", 0, 1, 2)
		c.expect(nil, kerr.UnknownProducerID, kerr.UnknownProducerID, kerr.UnknownProducerID)
	})
}

func TestATransactionsBatchesDoNotWaitForItsFirstAck(t *testing.T) {
	withOrderedTopic(t, func(t *testing.T, k *kit, orders *troubled) {
		ack, c := orders.holdAcks(), k.transactionalPipeline()
		c.write("orders", 0, 1)
		synctest.Wait()
		close(ack.done)
		c.expect(nil, nil)
	})
}

// The leader is deposed, truncates batch 1, and leads again while batch 2 is on its way.
func TestATruncatedBatchExplainsAGap(t *testing.T) {
	withOrderedTopic(t, func(t *testing.T, k *kit, orders *troubled) {
		truncated, c := k.troubledTopic("truncated").Partition, k.pipeline()
		c.write("truncated", 0)
		c.write("orders", 0)
		lost := orders.holdAcks()
		c.write("orders", 1)
		orders.change(func() { orders.Partition, orders.ack = truncated, nil })
		lost.err = partition.ErrNotLeader
		close(lost.done)
		time.Sleep(time.Millisecond)
		c.write("orders", 2)
		c.expect(nil, nil, kerr.NotLeaderForPartition, sendAgain)
		c.write("orders", 1, 2)
		c.expect(nil, nil)
	})
}
