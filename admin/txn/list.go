package txn

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
)

// Row is one transactional id in txn list and txn describe.
type Row struct {
	ID            string `json:"transactionalId"`
	State         string `json:"state"`
	Coordinator   int32  `json:"coordinator"`
	ProducerID    int64  `json:"producerId"`
	ProducerEpoch int16  `json:"producerEpoch"`
	TimeoutMs     int32  `json:"timeoutMs"`
	// The fields below describe the open transaction, if there is one.
	StartTimeMs output.OptionalInt `json:"startTimeMs"`
	DurationMs  output.OptionalInt `json:"durationMs"`
	Partitions  []TopicPartition   `json:"partitions"`
}

type TopicPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func RowOf(d kadm.DescribedTransaction) Row {
	row := Row{
		ID:            d.TxnID,
		State:         d.State,
		Coordinator:   d.Coordinator,
		ProducerID:    d.ProducerID,
		ProducerEpoch: d.ProducerEpoch,
		TimeoutMs:     d.TimeoutMillis,
		Partitions:    []TopicPartition{},
	}
	if d.StartTimestamp >= 0 && slices.Contains(OpenStates, d.State) {
		row.StartTimeMs, row.DurationMs = output.IntOf(d.StartTimestamp),
			output.IntOf(max(0, time.Now().UnixMilli()-d.StartTimestamp))
	}
	for _, t := range d.Topics.Sorted() {
		for _, p := range t.Partitions {
			row.Partitions = append(row.Partitions, TopicPartition{t.Topic, p})
		}
	}
	return row
}

// ListOpen returns the open transactions known to the coordinators. On error, it still returns the results of the
// coordinators that responded.
func ListOpen(ctx context.Context, c *client.Flags) ([]Row, error) {
	filter := kmsg.NewListTransactionsRequest()
	filter.StateFilters = OpenStates
	return List(ctx, c, filter)
}

func List(ctx context.Context, c *client.Flags, filter kmsg.ListTransactionsRequest) (rows []Row, err error) {
	var found []kadm.DescribedTransaction
	err = WithCoordinatorRetries(ctx, c, func(ctx context.Context, conn *client.Connection) (err error) {
		found, err = findTxns(ctx, conn, filter)
		return err
	})
	for _, d := range found {
		// The state may have changed since the id was listed.
		if len(filter.StateFilters) == 0 || slices.Contains(filter.StateFilters, d.State) {
			rows = append(rows, RowOf(d))
		}
	}
	return rows, err
}
