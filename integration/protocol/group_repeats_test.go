package protocol

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

func repeats[T any](item T) []T { return slices.Repeat([]T{item}, 1000) }

func TestRepeatsDoNotMultiplyTheWorkOfGroups(t *testing.T) {
	t.Parallel()
	addr := own(t, nil).Addr
	c, long := kit.Dial(t, addr), strings.Repeat("g", 30_000)
	topic, _ := create(t, c, 2)
	offsets, adm := kadm.Offsets{}, kadm.NewClient(client(t, addr))
	offsets.Add(kadm.Offset{Topic: topic, At: 7, Metadata: strings.Repeat("m", 4000)})
	for _, id := range []string{"g", long} {
		kit.Eventually(t, time.Minute, "the commit", func() bool {
			return adm.CommitAllOffsets(t.Context(), id, offsets) == nil
		})
	}
	for _, req := range []kmsg.Request{
		&kmsg.DescribeGroupsRequest{Version: 5, Groups: repeats("g")},
		&kmsg.ConsumerGroupDescribeRequest{Groups: repeats("g")},
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: repeats("g")},
		&kmsg.StreamsGroupDescribeRequest{Groups: repeats("g")},
		&kmsg.DescribeShareGroupOffsetsRequest{Groups: repeats(kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: "g"})},
		&kmsg.OffsetFetchRequest{Version: 8, Groups: repeats(kmsg.OffsetFetchRequestGroup{Group: "g"})},
		&kmsg.OffsetFetchRequest{
			Version: 7,
			Group:   "g",
			Topics:  repeats(kmsg.OffsetFetchRequestTopic{Topic: topic, Partitions: []int32{0, 0}}),
		},
	} {
		require.Less(t, len(c.Call(req).AppendTo(nil)), 5000, "%T", req)
	}
	asked := func(id string, partitions ...int32) kmsg.OffsetFetchRequestGroup {
		return kmsg.OffsetFetchRequestGroup{
			Group:  id,
			Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, Partitions: partitions}},
		}
	}
	var many []int32
	for p := range int32(1000) {
		many = append(many, p)
	}
	fetched := ask[*kmsg.OffsetFetchResponse](c, &kmsg.OffsetFetchRequest{
		Version: 8,
		Groups: []kmsg.OffsetFetchRequestGroup{
			asked("g", 1), asked("g", 1), asked("g", 1), asked("g", 1, 0), asked(long, many...),
		},
	})
	require.EqualValues(t, 7, fetched.Groups[0].Topics[0].Partitions[1].Offset, "a later mention is answered too")
	same(t, kerr.InvalidRequest, fetched.Groups[1].ErrorCode)
	same(t, kerr.InvalidCommitOffsetSize, ask[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{
		Version:    8,
		Group:      long,
		Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: topic, Partitions: repeats(kmsg.OffsetCommitRequestTopicPartition{}),
		}},
	}).Topics[0].Partitions[0].ErrorCode)
	same(t, kerr.InvalidRequest, ask[*kmsg.OffsetDeleteResponse](c, &kmsg.OffsetDeleteRequest{
		Group: long,
		Topics: []kmsg.OffsetDeleteRequestTopic{{
			Topic: topic, Partitions: repeats(kmsg.OffsetDeleteRequestTopicPartition{}),
		}},
	}).ErrorCode)
	same(t, kerr.InvalidRequest, ask[*kmsg.AlterShareGroupOffsetsResponse](c, &kmsg.AlterShareGroupOffsetsRequest{
		GroupID: long + "s",
		Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: topic, Partitions: repeats(kmsg.AlterShareGroupOffsetsRequestTopicPartition{}),
		}},
	}).ErrorCode)
}
