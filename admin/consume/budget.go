package consume

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
)

// budgetFetchBytes is how much a Budget asks of a partition at once. It is small, so that many partitions get a share.
const budgetFetchBytes = 32 << 10

// Budget limits what some reads download together. Their last fetch can exceed it, because a broker always sends its
// first batch whole.
type Budget struct {
	// BytesLeft may be changed between reads.
	BytesLeft int

	// fetching lets one leader answer at a time. Otherwise each could exceed the budget by a batch.
	fetching sync.Mutex
}

// ReadBatches is the function ReadBatches, but leaves the ranges unfinished once BytesLeft is 0 or less.
func (b *Budget) ReadBatches(
	ctx context.Context, conn *client.Connection, t kadm.TopicDetail, ranges []Range, visit BatchVisitor,
) error {
	return readBatches(
		t,
		ranges,
		visit,
		b.limit(func(parts []FetchPartition) ([]kmsg.FetchResponseTopicPartition, error) {
			return Fetch(ctx, conn, t, client.ReadUncommitted, parts)
		}),
	)
}

func (b *Budget) limit(fetch fetchFunc) fetchFunc {
	return func(parts []FetchPartition) ([]kmsg.FetchResponseTopicPartition, error) {
		b.fetching.Lock()
		defer b.fetching.Unlock()
		if b.BytesLeft <= 0 {
			return nil, nil
		}
		for i := range parts {
			parts[i].BytesMax = budgetFetchBytes
		}
		answers, err := fetch(parts)
		for _, answer := range answers {
			b.BytesLeft -= len(answer.RecordBatches)
		}
		return answers, err
	}
}
