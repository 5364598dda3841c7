package api

import (
	"errors"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/partition"
)

// RefusedWriteCounts counts the produced batches that a partition refused. Nil counts nothing.
type RefusedWriteCounts struct{ batches *prometheus.CounterVec }

// refusalCauses maps error codes to the metric's cause label. A full disk is counted separately.
var refusalCauses = map[int16]string{
	codeKafkaStorageError:          "storage_error",
	codeNotEnoughReplicas:          "not_enough_replicas",
	codeNotLeaderOrFollower:        "not_leader",
	codeUnknownTopicOrPartition:    "unknown_topic",
	codeUnknownTopicID:             "unknown_topic",
	codeMessageTooLarge:            "too_large",
	codeRecordListTooLarge:         "too_large",
	codeCorruptMessage:             "invalid",
	codeInvalidRecord:              "invalid",
	codeInvalidTimestamp:           "invalid",
	codeUnsupportedCompressionType: "invalid",
	codeOutOfOrderSequence:         "producer_state",
	codeInvalidProducerEpoch:       "producer_state",
	codeInvalidTxnState:            "producer_state",
	codeTransactionAbortable:       "producer_state",
	codeInvalidProducerIDMapping:   "producer_state",
	codeConcurrentTransactions:     "producer_state",
	codeTopicAuthorizationFailed:   "denied",
	codeTxnIDAuthorizationFailed:   "denied",
	codeUnknownServerError:         "other",
}

// NewRefusedWriteCounts makes the collector and registers it. Every series starts at zero.
func NewRefusedWriteCounts(reg prometheus.Registerer) *RefusedWriteCounts {
	r := &RefusedWriteCounts{prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "strandline_refused_writes_total",
		Help: "Produced batches that were not taken on arrival. With the causes disk_reserve, disk_full, disk_quota and disk_inodes the batch waits for room first. " +
			"The other causes are storage_error, not_enough_replicas, not_leader, unknown_topic, too_large, invalid, producer_state, denied and other.",
	}, []string{"cause"})}
	for _, cause := range refusalCauses {
		r.batches.WithLabelValues(cause)
	}
	for _, s := range []partition.DiskShortage{
		partition.BelowReserve, partition.NoFreeBytes, partition.OverQuota, partition.NoInodes,
	} {
		r.batches.WithLabelValues(string(s))
	}
	reg.MustRegister(r.batches)
	return r
}

func (r *RefusedWriteCounts) countCode(code int16) {
	if r == nil {
		return
	}
	cause, ok := refusalCauses[code]
	if !ok {
		cause = refusalCauses[codeUnknownServerError]
	}
	r.batches.WithLabelValues(cause).Inc()
}

func (r *RefusedWriteCounts) countDiskFull(err error) {
	if r == nil {
		return
	}
	cause := partition.NoFreeBytes
	if !errors.As(err, &cause) && errors.Is(err, syscall.EDQUOT) {
		cause = partition.OverQuota
	}
	r.batches.WithLabelValues(string(cause)).Inc()
}
