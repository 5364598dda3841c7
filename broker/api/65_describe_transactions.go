package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/access"
)

// describeTransactions shows transactional ids that this broker coordinates. A
// decided transaction lists all its partitions until it is complete.
func (h *Handler) describeTransactions(
	ctx context.Context, c call, req *kmsg.DescribeTransactionsRequest,
) *kmsg.DescribeTransactionsResponse {
	ctx, cancel := h.withTimeout(ctx, 0)
	defer cancel()
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	for _, id := range req.TransactionalIDs {
		if code := h.authorize(c, access.Describe, access.TransactionalID, id); code != codeNone {
			resp.TransactionStates = append(resp.TransactionStates,
				kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: code})
			continue
		}
		m, err := h.cfg.Transactions.Describe(ctx, id)
		out := kmsg.DescribeTransactionsResponseTransactionState{
			TransactionalID: id,
			ErrorCode:       h.txnErrorCode(id, err, true),
		}
		if err == nil {
			out.State = m.State.String()
			out.TimeoutMillis = m.TimeoutMs
			out.StartTimestamp = m.StartMs
			out.ProducerID, out.ProducerEpoch = int64(m.Producer.ID), int16(m.Producer.Epoch)
			for _, t := range m.Topics() {
				if !h.rights(c).MayList(access.Describe, access.Topic, t.Topic) {
					continue
				}
				out.Topics = append(out.Topics,
					kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: t.Topic, Partitions: t.Partitions})
			}
		}
		resp.TransactionStates = append(resp.TransactionStates, out)
	}
	return resp
}
