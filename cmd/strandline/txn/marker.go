package txn

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	ops "strandline/admin/txn"
)

// markerSearchTimeout limits each step of the search for a transaction marker. The abort proceeds even if the search
// fails.
const markerSearchTimeout = 5 * time.Second

// markerSearch holds the log position from which to search for an open transaction's commit or abort marker. Fencing a
// producer erases the coordinator's record of the outcome, so only the marker shows whether the producer committed
// first.
type markerSearch struct {
	ops.TopicPartition
	producer, offset int64
}

// newMarkerSearch chooses where to look for d's marker. It returns nil if no reachable partition has records of d.
func newMarkerSearch(ctx context.Context, conn *client.Connection, d kadm.DescribedTransaction) *markerSearch {
	ctx, cancel := context.WithTimeout(ctx, min(markerSearchTimeout, conn.Flags.Timeout/4))
	defer cancel()
	// One partition is enough, so errors of the others do not matter.
	ends, _ := conn.Admin().ListEndOffsets(ctx, d.Topics.Topics()...)
	open, _ := ops.ProducersWithOpenTxns(ctx, conn, d.Topics)
	for _, p := range open {
		if end, ok := ends.Lookup(p.Topic, p.Partition); ok && end.Err == nil && p.ProducerID == d.ProducerID {
			return &markerSearch{ops.TopicPartition{Topic: p.Topic, Partition: p.Partition}, d.ProducerID, end.Offset}
		}
	}
	return nil
}

// outcome reads the log for the marker that ended the transaction. It returns CompleteAbort, CompleteCommit, or "" for
// none.
func (m *markerSearch) outcome(ctx context.Context, c *client.Flags) string {
	if m == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, markerSearchTimeout)
	defer cancel()
	from := map[string]map[int32]kgo.Offset{m.Topic: {m.Partition: kgo.NewOffset().At(m.offset)}}
	ctx, conn, err := c.Connect(ctx, kgo.ConsumePartitions(from), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.KeepControlRecords(), kgo.DisableFetchSessions())
	if err != nil {
		return ""
	}
	defer conn.Shutdown()
	for ctx.Err() == nil {
		for r := range conn.PollFetches(ctx).RecordsAll() {
			switch {
			case !r.Attrs.IsControl() || r.ProducerID != m.producer:
			case slices.Equal(r.Key, []byte{0, 0, 0, 0}): // version 0, type abort
				return ops.CompleteAbort
			default:
				return ops.CompleteCommit
			}
		}
	}
	return ""
}
