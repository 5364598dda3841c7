package consume

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/report"
)

func TestAStepTakesOneRangeOfEachPartitionOfOneLeader(t *testing.T) {
	topic := kadm.TopicDetail{Partitions: kadm.PartitionDetails{0: {Leader: 1}, 1: {Leader: 2}, 2: {Leader: 1}}}
	pending := []Range{{0, 0, 10}, {0, 20, 30}, {1, 0, 10}, {2, 0, 10}, {2, 20, 30}}
	left, _, err := takeStep(t.Context(), nil, topic, pending,
		func(_ context.Context, _ *client.Connection, _ kadm.TopicDetail, some []Range) (stepResult, error) {
			require.Equal(t, []Range{{0, 0, 10}, {2, 0, 10}}, some)
			return stepResult{rest: []Range{{0, 5, 10}}, dropped: []int32{2}}, nil
		})
	require.NoError(t, err)
	require.Equal(t, []Range{{0, 5, 10}, {0, 20, 30}, {1, 0, 10}}, left)
}

func TestAStepHasNoMoreRangesThanAQueryMay(t *testing.T) {
	var pending []Range
	for p := range int32(report.OtherTimesRangesMax + 1) {
		pending = append(pending, Range{p, 0, 20})
	}
	left, _, err := takeStep(t.Context(), nil, kadm.TopicDetail{}, pending,
		func(context.Context, *client.Connection, kadm.TopicDetail, []Range) (stepResult, error) {
			return stepResult{}, nil
		})
	require.NoError(t, err)
	require.Equal(t, pending[report.OtherTimesRangesMax:], left)
}
