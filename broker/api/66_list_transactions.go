package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group/consumer"
	"strandline/broker/txn"
	"strandline/internal/cluster"
	"strandline/metadata/access"
)

// listTransactions lists the transactional ids that this broker coordinates.
//
// Versions: 1 filters by duration (KIP-994), 2 by a pattern of the whole id (KIP-1152).
func (h *Handler) listTransactions(
	ctx context.Context, c call, req *kmsg.ListTransactionsRequest,
) *kmsg.ListTransactionsResponse {
	resp := kmsg.NewPtrListTransactionsResponse()
	filter, unknown, err := transactionFilter(req)
	if err != nil {
		resp.ErrorCode = codeInvalidRegularExpression
		return resp
	}
	list, err := h.cfg.Transactions.List(ctx, filter)
	if err != nil {
		resp.ErrorCode = h.txnErrorCode("", err, true)
		return resp
	}
	resp.UnknownStateFilters = unknown
	for _, l := range list {
		if !h.rights(c).MayList(access.Describe, access.TransactionalID, l.ID) {
			continue
		}
		resp.TransactionStates = append(resp.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
			TransactionalID:  l.ID,
			ProducerID:       int64(l.ProducerID),
			TransactionState: l.State.String(),
		})
	}
	return resp
}

// transactionFilter builds the filter of a ListTransactions request, and lists unknown state names. It fails on an
// invalid id pattern.
func transactionFilter(req *kmsg.ListTransactionsRequest) (f txn.Filter, unknownStates []string, err error) {
	if len(req.StateFilters) > 0 {
		f.States = map[txn.State]bool{}
	}
	for _, name := range req.StateFilters {
		if state, ok := txn.ParseState(name); ok {
			f.States[state] = true
		} else {
			unknownStates = append(unknownStates, name)
		}
	}
	if len(req.ProducerIDFilters) > 0 {
		f.ProducerIDs = map[cluster.ProducerID]bool{}
	}
	for _, id := range req.ProducerIDFilters {
		f.ProducerIDs[cluster.ProducerID(id)] = true
	}
	if req.Version >= 1 && req.DurationFilterMillis >= 0 {
		f.OlderThanMs = &req.DurationFilterMillis
	}
	if pattern := stringOrEmpty(req.TransactionalIDPattern); pattern != "" {
		f.Pattern, err = consumer.CompileRegex(pattern)
	}
	slices.Sort(unknownStates)
	return f, slices.Compact(unknownStates), err
}
