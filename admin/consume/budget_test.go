package consume

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

func TestABudgetIsExceededByAtMostOneFetch(t *testing.T) {
	const budgetBytes, partitions, leaders = 512 << 10, 12, 4
	topic := kadm.TopicDetail{Partitions: kadm.PartitionDetails{}}
	var ranges []Range
	for p := range int32(partitions) {
		topic.Partitions[p] = kadm.PartitionDetail{Partition: p, Leader: p % leaders}
		ranges = append(ranges, Range{Partition: p, End: 1000})
	}
	for _, valueBytes := range []int{20 << 10, 1 << 20} {
		var sent, largest atomic.Int64
		// As a broker does, this sends the first batch whole, and the others if they fit.
		fetch := func(parts []FetchPartition) (answers []kmsg.FetchResponseTopicPartition, _ error) {
			var bytes int64
			for i, part := range parts {
				answer := kmsg.FetchResponseTopicPartition{Partition: part.Partition}
				if i == 0 || valueBytes < int(part.BytesMax) {
					b := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: cluster.Offset(part.Offset)})
					b.Add(1, nil, make([]byte, valueBytes))
					answer.RecordBatches = b.Build()
				}
				bytes += int64(len(answer.RecordBatches))
				answers = append(answers, answer)
			}
			sent.Add(bytes)
			largest.Store(max(largest.Load(), bytes))
			return answers, nil
		}
		budget := &Budget{BytesLeft: budgetBytes}
		require.NoError(
			t,
			readBatches(topic, ranges, func(int32, recordbatch.Batch) bool { return true }, budget.limit(fetch)),
		)
		require.GreaterOrEqual(t, sent.Load(), int64(budgetBytes))
		require.Less(t, sent.Load(), budgetBytes+largest.Load())
	}
}
