package client

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareStartOffsets holds a share group's start offsets in the format of committed offsets. A start offset is the
// offset of the first record that the group has not finished, or negative if it is not initialized yet.
type ShareStartOffsets struct {
	kadm.FetchOffsetsResponse
	// Lag is by topic and partition. It omits partitions whose lag the coordinator does not know.
	Lag map[string]map[int32]int64
}

// FetchShareStartOffsets returns each share group's start offsets. Unlike kadm, it still returns the results for the
// other groups when authorization fails for one group.
func (conn *Connection) FetchShareStartOffsets(ctx context.Context, groups ...string) map[string]ShareStartOffsets {
	req, all := kmsg.NewPtrDescribeShareGroupOffsetsRequest(), map[string]ShareStartOffsets{}
	fail := func(group string, err error) {
		all[group] = ShareStartOffsets{FetchOffsetsResponse: kadm.FetchOffsetsResponse{Group: group, Err: err}}
	}
	for _, g := range groups {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: g})
		fail(g, kerr.CoordinatorNotAvailable)
	}
	if len(groups) == 0 {
		return all
	}
	for _, shard := range conn.RequestSharded(ctx, req) {
		if shard.Err != nil {
			for _, g := range shard.Req.(*kmsg.DescribeShareGroupOffsetsRequest).Groups {
				fail(g.GroupID, shard.Err)
			}
			continue
		}
		for _, g := range shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
			s := ShareStartOffsets{
				kadm.FetchOffsetsResponse{
					Group:   g.GroupID,
					Fetched: kadm.OffsetResponses{},
					Err:     kerr.ErrorForCode(g.ErrorCode),
				}, map[string]map[int32]int64{},
			}
			for _, t := range g.Topics {
				s.Lag[t.Topic] = map[int32]int64{}
				for _, p := range t.Partitions {
					s.Fetched.Add(kadm.OffsetResponse{
						Offset: kadm.Offset{Topic: t.Topic, Partition: p.Partition, At: p.StartOffset, LeaderEpoch: -1},
						Err:    kerr.ErrorForCode(p.ErrorCode),
					})
					if p.ErrorCode == 0 && p.Lag >= 0 {
						s.Lag[t.Topic][p.Partition] = p.Lag
					}
				}
			}
			all[g.GroupID] = s
		}
	}
	return all
}

// SetShareStartOffsets sets the start offsets of a share group without members. It creates a
// group that does not exist.
func (conn *Connection) SetShareStartOffsets(
	ctx context.Context, group string, starts kadm.Offsets,
) (answers kadm.OffsetResponses, _ error) {
	req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	req.GroupID = group
	for topic, partitions := range starts {
		t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
		for p, o := range partitions {
			t.Partitions = append(t.Partitions,
				kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p, StartOffset: o.At})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, conn)
	if err != nil {
		return nil, GroupError(group, err, "")
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			answers.Add(kadm.OffsetResponse{
				Offset: kadm.Offset{Topic: t.Topic, Partition: p.Partition},
				Err:    kerr.ErrorForCode(p.ErrorCode),
			})
		}
	}
	return answers, GroupError(group, kerr.ErrorForCode(resp.ErrorCode), *cmp.Or(resp.ErrorMessage, new(string)))
}

// GroupConfigs returns all settings of a group, which need not exist.
func (conn *Connection) GroupConfigs(
	ctx context.Context, group string,
) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
	}}
	resp, err := req.RequestWith(ctx, conn)
	if err == nil && len(resp.Resources) != 1 {
		err = errors.New("missing from the broker's answer")
	}
	if err != nil {
		return nil, GroupError(group, err, "")
	}
	r := resp.Resources[0]
	return r.Configs, GroupError(group, kerr.ErrorForCode(r.ErrorCode), *cmp.Or(r.ErrorMessage, new(string)))
}
