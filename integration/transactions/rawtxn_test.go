package transactions

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// rawTxn sends the requests of one transactional id to a lone broker. Methods
// return the error code.
type rawTxn struct {
	t        *testing.T
	c        *kit.Raw
	id       string
	producer int64
	epoch    int16
}

func newRawTxn(t *testing.T, c *kit.Raw, id string) *rawTxn {
	r := &rawTxn{t: t, c: c, id: id, producer: -1, epoch: -1}
	require.Zero(t, r.settled(func() int16 {
		return c.Call(&kmsg.FindCoordinatorRequest{
			Version:         3,
			CoordinatorType: 1,
			CoordinatorKey:  id,
		}).(*kmsg.FindCoordinatorResponse).ErrorCode
	}))
	return r
}

// settled repeats a request while the coordinator is loading or writing markers.
func (r *rawTxn) settled(request func() int16) (code int16) {
	again := []error{
		kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator, kerr.ConcurrentTransactions,
	}
	kit.Eventually(r.t, kit.ClusterTimeout, "the coordinator answers for "+r.id, func() bool {
		for range 10 { // markers take less time than one pause of Eventually
			if code = request(); !slices.Contains(again, kerr.ErrorForCode(code)) {
				return true
			}
		}
		return false
	})
	return code
}

func (r *rawTxn) createTopic(name string, partitions int32) {
	resp := r.c.Call(&kmsg.CreateTopicsRequest{
		Version:       5,
		TimeoutMillis: 60000,
		Topics:        []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}},
	})
	require.Zero(r.t, resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
}

func (r *rawTxn) init(timeoutMs int32) int16 {
	return r.settled(func() int16 {
		resp := r.c.Call(&kmsg.InitProducerIDRequest{
			Version:                  5,
			TransactionalID:          &r.id,
			TransactionTimeoutMillis: timeoutMs,
			ProducerID:               r.producer,
			ProducerEpoch:            r.epoch,
		}).(*kmsg.InitProducerIDResponse)
		if resp.ErrorCode == 0 {
			r.producer, r.epoch = resp.ProducerID, resp.ProducerEpoch
		}
		return resp.ErrorCode
	})
}

func (r *rawTxn) add(topic string) int16 {
	return r.settled(func() int16 {
		return r.c.Call(&kmsg.AddPartitionsToTxnRequest{
			Version:         3,
			TransactionalID: r.id,
			ProducerID:      r.producer,
			ProducerEpoch:   r.epoch,
			Topics:          []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}},
		}).(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode
	})
}

func (r *rawTxn) verify(topic string) int16 {
	return r.c.Call(&kmsg.AddPartitionsToTxnRequest{
		Version: 5,
		Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: r.id,
			ProducerID:      r.producer,
			ProducerEpoch:   r.epoch,
			VerifyOnly:      true,
			Topics:          []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: topic, Partitions: []int32{0}}},
		}},
	}).(*kmsg.AddPartitionsToTxnResponse).Transactions[0].Topics[0].Partitions[0].ErrorCode
}

func (r *rawTxn) end(version int16, commit bool) int16 {
	return r.settled(func() int16 {
		resp := r.c.Call(&kmsg.EndTxnRequest{
			Version:         version,
			TransactionalID: r.id,
			ProducerID:      r.producer,
			ProducerEpoch:   r.epoch,
			Commit:          commit,
		}).(*kmsg.EndTxnResponse)
		if resp.ErrorCode == 0 && version >= 5 {
			r.producer, r.epoch = resp.ProducerID, resp.ProducerEpoch
		}
		return resp.ErrorCode
	})
}

// describe waits until the id is neither in Prepare* nor in one of the given states.
func (r *rawTxn) describe(not ...string) (d kmsg.DescribeTransactionsResponseTransactionState) {
	r.settled(func() int16 {
		d = r.c.Call(&kmsg.DescribeTransactionsRequest{
			TransactionalIDs: []string{r.id},
		}).(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
		if d.State == "PrepareCommit" || d.State == "PrepareAbort" || slices.Contains(not, d.State) {
			return kerr.ConcurrentTransactions.Code
		}
		return d.ErrorCode
	})
	return d
}
