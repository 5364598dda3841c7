package configs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const stateTopic = "__transaction_state"

// coordinatorRows show the keys of the transaction coordinator.
var coordinatorRows = map[string]func(t *testing.T){
	"transaction.max.timeout.ms": func(t *testing.T) {
		n := coordinating(t, "transaction.max.timeout.ms=5000")
		require.Zero(t, n.initTxn(5000).ErrorCode)
		require.Equal(t, kerr.InvalidTransactionTimeout.Code, n.initTxn(5001).ErrorCode)
	},
	"transaction.abort.timed.out.transaction.cleanup.interval.ms": func(t *testing.T) {
		overdue := func(every string) *running {
			n := coordinating(t, "transaction.abort.timed.out.transaction.cleanup.interval.ms="+every)
			p := n.initTxn(1)
			ask[*kmsg.AddPartitionsToTxnResponse](n, &kmsg.AddPartitionsToTxnRequest{
				TransactionalID: "x",
				ProducerID:      p.ProducerID,
				ProducerEpoch:   p.ProducerEpoch,
				Topics:          []kmsg.AddPartitionsToTxnRequestTopic{{Topic: n.create(1), Partitions: []int32{0}}},
			})
			return n
		}
		rarely, often := overdue("3600000"), overdue("10")
		often.eventually("the transaction is aborted", func() bool {
			return often.Metric("strandline_transactions_timed_out_total") == 1
		})
		require.EqualValues(t, 1, rarely.Metric("strandline_transactions", `state="Ongoing"`))
	},
	"transactional.id.expiration.ms":                             idExpires,
	"transaction.remove.expired.transaction.cleanup.interval.ms": idExpires,
	"transaction.state.log.num.partitions": func(t *testing.T) {
		n := coordinating(t, "transaction.state.log.num.partitions=3")
		req := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new(stateTopic)}}}
		require.Len(t, ask[*kmsg.MetadataResponse](n, req).Topics[0].Partitions, 3)
	},
	"transaction.state.log.replication.factor": func(t *testing.T) {
		n := with(t, "transaction.state.log.replication.factor=2")
		n.eventually("it is said that the topic cannot be created", func() bool {
			require.Equal(t, kerr.CoordinatorNotAvailable.Code, n.findTxnCoordinator())
			return strings.Contains(n.Log(), "key=transaction.state.log.replication.factor")
		})
	},
	"transaction.state.log.min.isr": func(t *testing.T) {
		n := coordinating(t, "transaction.state.log.min.isr=2")
		require.Equal(t, "2", *n.describe(ofTopic, stateTopic)["min.insync.replicas"].Value)
		require.Zero(t, n.initTxn(1000).ErrorCode, "min ISR is capped at the number of replicas")
	},
	"transaction.state.log.segment.bytes": func(t *testing.T) {
		configs := coordinating(t, "transaction.state.log.segment.bytes=2097152").describe(ofTopic, stateTopic)
		for key, want := range map[string]string{
			"segment.bytes":         "2097152",
			"cleanup.policy":        "compact",
			"remote.storage.enable": "false",
		} {
			require.Equal(t, want, *configs[key].Value, key)
		}
	},
}

// idExpires needs both keys: either default would keep the id for an hour or more.
func idExpires(t *testing.T) {
	n := coordinating(t, "transactional.id.expiration.ms=1",
		"transaction.remove.expired.transaction.cleanup.interval.ms=10")
	first := n.initTxn(1000)
	n.eventually("the id expires", func() bool { return n.Metric("strandline_transactional_ids_expired_total") > 0 })
	require.Greater(t, n.initTxn(1000).ProducerID, first.ProducerID)
}

// coordinating is a server that coordinates the transactional id "x".
func coordinating(t *testing.T, settings ...string) *running {
	t.Helper()
	n := with(t, append([]string{"transaction.state.log.num.partitions=1"}, settings...)...)
	n.eventually("there is a coordinator", func() bool { return n.findTxnCoordinator() == 0 })
	return n
}

func (ru *running) findTxnCoordinator() int16 {
	return ask[*kmsg.FindCoordinatorResponse](ru, &kmsg.FindCoordinatorRequest{
		Version:         3,
		CoordinatorType: 1,
		CoordinatorKey:  "x",
	}).ErrorCode
}

func (ru *running) initTxn(timeoutMs int32) (resp *kmsg.InitProducerIDResponse) {
	ru.eventually("the coordinator answers", func() bool {
		resp = ask[*kmsg.InitProducerIDResponse](ru, &kmsg.InitProducerIDRequest{
			TransactionalID:          new("x"),
			TransactionTimeoutMillis: timeoutMs,
		})
		return !kerr.IsRetriable(kerr.ErrorForCode(resp.ErrorCode))
	})
	return resp
}
