package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/txn"
	"strandline/internal/cluster"
)

// addOffsetsToTxn adds a group's partition of the offsets topic to a transaction. It creates the offsets topic if
// necessary, because mapping a group to a partition needs the topic's partition count.
//
// Versions: v2 adds the PRODUCER_FENCED error.
func (h *Handler) addOffsetsToTxn(
	ctx context.Context, c call, req *kmsg.AddOffsetsToTxnRequest,
) *kmsg.AddOffsetsToTxnResponse {
	resp := kmsg.NewPtrAddOffsetsToTxnResponse()
	t, ok := h.awaitInternalTopic(ctx, groupsTopic, offsetsTopicSpec)
	if !ok {
		resp.ErrorCode = codeCoordinatorNotAvailable
		return resp
	}
	offsets := txn.Partition{
		Topic:     groupsTopic,
		Partition: cluster.CoordinatorPartition(req.Group, int32(len(t.Partitions))),
	}
	err := h.cfg.Transactions.Add(ctx, req.TransactionalID, txnProducer(req.ProducerID, req.ProducerEpoch), 0,
		[]txn.Partition{offsets}, c.Number)
	resp.ErrorCode = h.txnErrorCode(req.TransactionalID, err, req.Version >= 2)
	return resp
}
