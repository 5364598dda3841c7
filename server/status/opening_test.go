package status

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

func TestLeadersAndFollowersCountUntilTheyAreOpen(t *testing.T) {
	both := []cluster.BrokerID{1, 2}
	topic := &image.Topic{Partitions: []*image.Partition{
		{Leader: 1, ISR: both},
		{Leader: 1, ISR: both},
		{Leader: 2, ISR: both},
		{Leader: 2, ISR: both[1:]},
		{Leader: cluster.NoBroker, ISR: both},
	}}
	onlyFirst := func(tp cluster.TopicPartition) bool { return tp.Partition == 0 }
	require.Equal(t, 2, countOpening(slices.Values([]*image.Topic{topic}), 1, onlyFirst))
}
