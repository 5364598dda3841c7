package protocol

import (
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// walkTxn is the producer of a world's transactional id, which is its first name.
type walkTxn struct {
	id       string
	producer int64
	epoch    int16
	topic    string
}

// coordinatedID returns a new transactional id once its coordinator is loaded.
func (w *world) coordinatedID() string {
	id := w.name()
	require.True(w.t, w.await(func() bool {
		w.c.Call(&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: 1, CoordinatorKey: id})
		return w.describeTxn().ErrorCode == 105 &&
			ask[*kmsg.ListTransactionsResponse](w.c, &kmsg.ListTransactionsRequest{}).ErrorCode == 0
	}))
	return id
}

func (w *world) describeTxn() kmsg.DescribeTransactionsResponseTransactionState {
	return ask[*kmsg.DescribeTransactionsResponse](w.c,
		&kmsg.DescribeTransactionsRequest{TransactionalIDs: w.names[:1]}).TransactionStates[0]
}

// ongoingTxn begins a transaction in epoch 1, with partition 0 of a new topic.
func (w *world) ongoingTxn() walkTxn {
	x := walkTxn{id: w.coordinatedID()}
	for range 2 {
		resp := ask[*kmsg.InitProducerIDResponse](w.c, &kmsg.InitProducerIDRequest{
			TransactionalID:          &x.id,
			TransactionTimeoutMillis: 600000,
		})
		same(w.t, nil, resp.ErrorCode)
		x.producer, x.epoch = resp.ProducerID, resp.ProducerEpoch
	}
	x.topic, _ = w.topic()
	same(w.t, nil, ask[*kmsg.AddPartitionsToTxnResponse](w.c, x.adding(0)).Topics[0].Partitions[0].ErrorCode)
	return x
}

func (w walkTxn) adding(partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	return &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: w.id,
		ProducerID:      w.producer,
		ProducerEpoch:   w.epoch,
		Topics:          []kmsg.AddPartitionsToTxnRequestTopic{{Topic: w.topic, Partitions: partitions}},
		Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: w.id,
			ProducerID:      w.producer,
			ProducerEpoch:   w.epoch,
			Topics:          []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: w.topic, Partitions: partitions}},
		}},
	}
}

// comparableTxn hides what differs from run to run.
func comparableTxn(d *kmsg.DescribeTransactionsResponseTransactionState) {
	d.ProducerID, d.StartTimestamp = min(d.ProducerID, 1), min(d.StartTimestamp, 1)
	for _, t := range d.Topics {
		slices.Sort(t.Partitions)
	}
}

// onTxn is a scenario about an ongoing transaction. It also observes the next state.
func onTxn(name string, from, to int16, request func(walkTxn) kmsg.Request) scenario {
	return scenario{
		name:  name,
		from:  from,
		to:    to,
		alone: true,
		ask:   func(w *world, _ int16) kmsg.Request { return request(w.ongoingTxn()) },
		mean: func(_ *world, resp kmsg.Response) {
			switch r := resp.(type) {
			case *kmsg.EndTxnResponse:
				r.ProducerID = min(r.ProducerID, 1)
			case *kmsg.DescribeTransactionsResponse:
				comparableTxn(&r.TransactionStates[0])
			case *kmsg.ListTransactionsResponse:
				r.TransactionStates = slices.DeleteFunc(r.TransactionStates,
					func(s kmsg.ListTransactionsResponseTransactionState) bool {
						return s.TransactionalID != "name-0"
					})
				for i := range r.TransactionStates {
					r.TransactionStates[i].ProducerID = 1
				}
			}
		},
		after: func(w *world) any {
			w.await(func() bool { return !strings.HasPrefix(w.describeTxn().State, "Prepare") })
			d := w.describeTxn()
			comparableTxn(&d)
			return []any{d.State, d.ProducerEpoch, d.Topics}
		},
	}
}

func initTransactional(timeoutMs int32) func(*world, int16) kmsg.Request {
	return func(w *world, _ int16) kmsg.Request {
		return &kmsg.InitProducerIDRequest{
			TransactionalID:          new(w.coordinatedID()),
			TransactionTimeoutMillis: timeoutMs,
			ProducerID:               -1,
			ProducerEpoch:            -1,
		}
	}
}

var addPartitionsRow = walkRow{scenarios: []scenario{
	onTxn("another partition", 0, 0, func(x walkTxn) kmsg.Request { return x.adding(0, 1) }),
	onTxn("a missing partition", 3, 4, func(x walkTxn) kmsg.Request { return x.adding(1, 2) }),
	onTxn("an internal topic", 3, 3, func(x walkTxn) kmsg.Request {
		x.topic = "__transaction_state"
		return x.adding(0)
	}),
	onTxn("an unknown id", 3, 4, func(x walkTxn) kmsg.Request { x.id += "?"; return x.adding(1) }),
	onTxn("an empty id", 3, 4, func(x walkTxn) kmsg.Request { x.id = ""; return x.adding(1) }),
	onTxn("fenced", 1, 4, func(x walkTxn) kmsg.Request { x.epoch--; return x.adding(1) }),
	onTxn("verified only", 4, 0, func(x walkTxn) kmsg.Request {
		req := x.adding(0, 1)
		req.Transactions[0].VerifyOnly = true
		return req
	}),
}}

func addingOffsets(behind int16) func(walkTxn) kmsg.Request {
	return func(x walkTxn) kmsg.Request {
		return &kmsg.AddOffsetsToTxnRequest{
			TransactionalID: x.id,
			ProducerID:      x.producer,
			ProducerEpoch:   x.epoch - behind,
			Group:           "billing",
		}
	}
}

var addOffsetsRow = walkRow{
	scenarios: []scenario{onTxn("a group", 0, 0, addingOffsets(0)), onTxn("fenced", 1, 2, addingOffsets(1))},
}

func endingTxn(commit bool, behind int16) func(walkTxn) kmsg.Request {
	return func(x walkTxn) kmsg.Request {
		return &kmsg.EndTxnRequest{
			TransactionalID: x.id,
			ProducerID:      x.producer,
			ProducerEpoch:   x.epoch - behind,
			Commit:          commit,
		}
	}
}

var endTxnRow = walkRow{scenarios: []scenario{
	onTxn("commit", 0, 0, endingTxn(true, 0)), onTxn("abort", 4, 0, endingTxn(false, 0)),
	onTxn("fenced", 1, 0, endingTxn(true, 1)),
}}

var describeTransactionsRow = walkRow{scenarios: []scenario{
	onTxn("ongoing, unknown and empty", 0, 0, func(x walkTxn) kmsg.Request {
		return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{x.id, x.id + "?", ""}}
	}),
}}

func listingTxns(name string, from int16, filter func(walkTxn, *kmsg.ListTransactionsRequest)) scenario {
	return onTxn(name, from, 0, func(x walkTxn) kmsg.Request {
		req := kmsg.NewPtrListTransactionsRequest()
		filter(x, req)
		return req
	})
}

var listTransactionsRow = walkRow{scenarios: []scenario{
	listingTxns("matching", 0, func(x walkTxn, r *kmsg.ListTransactionsRequest) {
		r.StateFilters, r.ProducerIDFilters, r.TransactionalIDPattern = []string{"Ongoing", "Dead"},
			[]int64{x.producer}, new("wal.*")
	}),
	listingTxns("an empty pattern", 2, func(_ walkTxn, r *kmsg.ListTransactionsRequest) {
		r.TransactionalIDPattern = new("")
	}),
	listingTxns("part of the id", 2, func(_ walkTxn, r *kmsg.ListTransactionsRequest) {
		r.TransactionalIDPattern = new("wal")
	}),
	listingTxns("a bad pattern", 2, func(_ walkTxn, r *kmsg.ListTransactionsRequest) {
		r.TransactionalIDPattern = new("(")
	}),
	listingTxns("an unknown state", 2, func(_ walkTxn, r *kmsg.ListTransactionsRequest) {
		r.StateFilters = []string{"ongoing"}
	}),
	listingTxns("another producer", 2, func(x walkTxn, r *kmsg.ListTransactionsRequest) {
		r.ProducerIDFilters = []int64{x.producer + 1}
	}),
	listingTxns("too young", 1, func(_ walkTxn, r *kmsg.ListTransactionsRequest) { r.DurationFilterMillis = 500000 }),
}}
