package groupcoord

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/cluster"
)

const expiredLine = "a group's committed offsets expired"

// commitAll commits an offset for each partition of a new topic.
func (k *kit) commitAll(groupID, topic string, partitions int32) {
	id := k.w.topic(topic, partitions)
	req := group.CommitRequest{Generation: -1}
	for n := range partitions {
		req.Partitions = append(req.Partitions, group.CommitPartition{Topic: topic, TopicID: id, Partition: n, Offset: 1})
	}
	res, err := k.groups.Commit(k.t.Context(), groupID, req)
	require.NoError(k.t, errors.Join(append(res.Partitions, err)...))
}

func TestAnExpiredGroupGetsOneLineOnceItsOffsetsAreGone(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.commitAll("g", "t", sweepStepRecordsMax+1)
		k.commitAll("g", "u", 1)
		k.of("g").fail(errors.New("refused"))
		k.pass()
		require.NotContains(t, k.log.String(), expiredLine)
		k.of("g").fail(nil)
		k.pass()
		require.Equal(t, 1, strings.Count(k.log.String(), expiredLine))
		require.Contains(t, k.log.String(), `group=g offsets=514 topics="[t u]"`)
	}, "offsets.retention.minutes", "1")
}

func TestFurtherExpiredGroupsAreCounted(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 1)
		for i, groups := 0, 0; groups < expiredGroupLinesMax+7; i++ {
			if id := fmt.Sprint("g", i); cluster.CoordinatorPartition(id, 2) == 0 {
				require.NoError(t, k.commit(id, "t", 1, group.JoinResponse{}))
				groups++
			}
		}
		k.pass()
		require.Equal(t, expiredGroupLinesMax, strings.Count(k.log.String(), expiredLine))
		require.Contains(t, k.log.String(), `further groups expired" groups=7`)
	}, "offsets.retention.minutes", "1")
}
