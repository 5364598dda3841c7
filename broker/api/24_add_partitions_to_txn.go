package api

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/txn"
	"strandline/broker/txnroute"
	"strandline/internal/cluster"
	"strandline/metadata/access"
)

// addPartitionsToTxn adds partitions to a transaction: all of them, or none.
//
// Versions: v2 adds PRODUCER_FENCED. v4 is Kafka's inter-broker form, with several transactions and a verify-only mode.
// Strandline's brokers use package txnroute instead.
func (h *Handler) addPartitionsToTxn(
	ctx context.Context, c call, req *kmsg.AddPartitionsToTxnRequest,
) *kmsg.AddPartitionsToTxnResponse {
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if req.Version >= 4 {
		resp.ErrorCode = h.authorize(c, access.ClusterAction, access.Cluster,
			access.ClusterName)
		if resp.ErrorCode != codeNone {
			return resp
		}
		ctx, cancel := h.withTimeout(ctx, 0)
		defer cancel()
		for _, t := range req.Transactions {
			resp.Transactions = append(resp.Transactions, h.addToTransaction(ctx, c, t))
		}
		return resp
	}
	t := kmsg.AddPartitionsToTxnRequestTransaction{
		TransactionalID: req.TransactionalID,
		ProducerID:      req.ProducerID,
		ProducerEpoch:   req.ProducerEpoch,
	}
	for _, topic := range req.Topics {
		t.Topics = append(t.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic(topic))
	}
	for _, topic := range h.addToTransaction(ctx, c, t).Topics {
		out := kmsg.AddPartitionsToTxnResponseTopic{Topic: topic.Topic}
		for _, p := range topic.Partitions {
			out.Partitions = append(out.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func (h *Handler) addToTransaction(
	ctx context.Context, c call, t kmsg.AddPartitionsToTxnRequestTransaction,
) kmsg.AddPartitionsToTxnResponseTransaction {
	var partitions []txn.Partition
	for _, topic := range t.Topics {
		for _, p := range topic.Partitions {
			partitions = append(partitions, txn.Partition{Topic: topic.Topic, Partition: p})
		}
	}
	codes := h.addOrVerifyPartitions(ctx, c, t, partitions)
	result := kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: t.TransactionalID}
	for _, topic := range t.Topics {
		out := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: topic.Topic}
		for i, p := range topic.Partitions {
			out.Partitions = append(out.Partitions,
				kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: p, ErrorCode: codes[i]})
		}
		result.Topics, codes = append(result.Topics, out), codes[len(topic.Partitions):]
	}
	return result
}

// addOrVerifyPartitions adds or verifies the partitions, and returns a code for each.
func (h *Handler) addOrVerifyPartitions(
	ctx context.Context, c call, t kmsg.AddPartitionsToTxnRequestTransaction, partitions []txn.Partition,
) []int16 {
	version := c.Version
	if version < 4 && !h.rights(c).May(access.Write, access.TransactionalID, t.TransactionalID) {
		return slices.Repeat([]int16{codeTxnIDAuthorizationFailed}, len(partitions))
	}
	codes := h.checkTxnPartitions(c, partitions)
	if slices.Contains(codes, codeUnknownTopicOrPartition) {
		// Wait briefly for fresh metadata: the client may have learnt of a new topic before this broker.
		waiting, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if h.cfg.CatchUp(waiting) == nil {
			codes = h.checkTxnPartitions(c, partitions)
		}
	}
	if codes != nil {
		return codes
	}
	p := txnProducer(t.ProducerID, t.ProducerEpoch)
	if version < 4 {
		err := h.cfg.Transactions.Add(ctx, t.TransactionalID, p, 0, partitions, c.Number)
		return slices.Repeat([]int16{h.txnErrorCode(t.TransactionalID, err, version >= 2)}, len(partitions))
	}
	codes = make([]int16, len(partitions))
	for i, err := range h.cfg.Transactions.Verify(ctx, txnroute.Verification{
		TransactionalID: t.TransactionalID,
		ProducerID:      p.ID,
		ProducerEpoch:   p.Epoch,
		Add:             !t.VerifyOnly,
		Partitions:      partitions,
	}) {
		codes[i] = h.txnErrorCode(t.TransactionalID, err, true)
	}
	return codes
}

// checkTxnPartitions returns nil if all partitions may join a transaction, and
// otherwise a code for each.
func (h *Handler) checkTxnPartitions(c call, partitions []txn.Partition) (codes []int16) {
	img := h.cfg.Cluster.Image()
	for i, p := range partitions {
		code := codeUnknownTopicOrPartition
		switch t, ok := img.Topic(p.Topic); {
		case cluster.IsInternalTopic(p.Topic) && (c.Version < 4 || p.Topic != groupsTopic),
			c.Version < 4 && !h.rights(c).May(access.Write, access.Topic, p.Topic):
			code = codeTopicAuthorizationFailed
		case ok && t.ReadOnly():
			code = codePolicyViolation
		case ok && p.Partition >= 0 && int(p.Partition) < len(t.Partitions):
			continue
		}
		if codes == nil {
			codes = slices.Repeat([]int16{codeOperationNotAttempted}, len(partitions))
		}
		codes[i] = code
	}
	return codes
}
