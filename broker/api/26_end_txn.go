package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/txn"
)

// endTxn commits or aborts a transaction.
//
// Versions: v2 adds PRODUCER_FENCED. v5 uses transaction protocol version 2 regardless of the cluster's
// transaction.version, and returns the next producer epoch.
func (h *Handler) endTxn(ctx context.Context, c call, req *kmsg.EndTxnRequest) *kmsg.EndTxnResponse {
	version := int16(0)
	if req.Version >= 5 {
		version = txn.Version2
	}
	next, err := h.cfg.Transactions.End(ctx, req.TransactionalID, txnProducer(req.ProducerID, req.ProducerEpoch),
		version, req.Commit, c.Number)
	if errors.Is(err, txn.ErrAbandonedConnection) {
		c.CloseAfterResponse = true // a client that does still use this connection repeats the request on a new one
	}
	resp := kmsg.NewPtrEndTxnResponse()
	resp.ErrorCode = h.txnErrorCode(req.TransactionalID, err, req.Version >= 2)
	resp.ProducerID, resp.ProducerEpoch = int64(next.ID), int16(next.Epoch)
	return resp
}
