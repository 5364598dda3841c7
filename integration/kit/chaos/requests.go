package chaos

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Timestamps of ListOffsets.
const (
	latest       = -1
	earliest     = -2
	latestTiered = -5
)

const group = "chaos"

// consumerID is the replica id in a consumer's requests.
const consumerID = -1

// isolation is a consumer's isolation level.
type isolation int8

const (
	readUncommitted isolation = iota
	readCommitted
)

// Types of FindCoordinator.
const (
	groupCoordinator       = 0
	transactionCoordinator = 1
)

func (c *client) metadata(node int32) (*kmsg.MetadataResponse, error) {
	return ask(c, node, &kmsg.MetadataRequest{Version: 12}, func(*kmsg.MetadataResponse) int16 { return 0 })
}

func (c *client) createTopic(
	node int32, name string, partitions int32, replicas int16, config map[string]string,
) error {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: replicas}
	for key, value := range config {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	req := &kmsg.CreateTopicsRequest{
		Version:       7,
		TimeoutMillis: brokerTimeoutMs,
		Topics:        []kmsg.CreateTopicsRequestTopic{t},
	}
	_, err := ask(c, node, req, func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode })
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

func (c *client) alterConfig(node int32, kind kmsg.ConfigResourceType, name string, s setting) error {
	req := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: s.key, Value: &s.value}},
	}}}
	_, err := ask(c, node, req, func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode })
	return err
}

func (c *client) producerID(node int32) (int64, error) {
	req := &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1}
	resp, err := ask(c, node, req, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	if err != nil {
		return -1, err
	}
	return resp.ProducerID, nil
}

func produceRequest(topic string, acks int16, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{
		Version:       9,
		Acks:          acks,
		TimeoutMillis: brokerTimeoutMs,
		Topics: []kmsg.ProduceRequestTopic{
			{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
		},
	}
}

func (c *client) fetch(
	level isolation, node, epoch int32, topic string, offset int64,
) (*kmsg.FetchResponseTopicPartition, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = epoch, offset, 8<<10
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MinBytes, req.MaxWaitMillis, req.IsolationLevel = 12, 1, 500, int8(level)
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := ask(c, node, req, func(r *kmsg.FetchResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	if err != nil {
		return nil, err
	}
	return &resp.Topics[0].Partitions[0], nil
}

func (c *client) listOffset(at placement, topic string, timestamp int64) (int64, error) {
	return c.listOffsetAs(readUncommitted, at, topic, timestamp)
}

func (c *client) listOffsetAs(level isolation, at placement, topic string, timestamp int64) (int64, error) {
	req := &kmsg.ListOffsetsRequest{
		Version:        9,
		IsolationLevel: int8(level),
		ReplicaID:      -1,
		Topics: []kmsg.ListOffsetsRequestTopic{
			{
				Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{
					CurrentLeaderEpoch: at.LeaderEpoch, Timestamp: timestamp,
				}},
			},
		},
	}
	resp, err := ask(c, at.Leader, req, func(r *kmsg.ListOffsetsResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	})
	if err != nil {
		return 0, err
	}
	return resp.Topics[0].Partitions[0].Offset, nil
}

// epochEnd asks as a replica, which gets the exact end in a bucket topic too.
func (c *client) epochEnd(at placement, topic string, epoch int32) (int64, error) {
	return c.epochEndAs(at.Leader, at, topic, epoch)
}

func (c *client) epochEndAs(replica int32, at placement, topic string, epoch int32) (int64, error) {
	req := &kmsg.OffsetForLeaderEpochRequest{
		Version:   4,
		ReplicaID: replica,
		Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{
				Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{
					CurrentLeaderEpoch: at.LeaderEpoch, LeaderEpoch: epoch,
				}},
			},
		},
	}
	resp, err := ask(c, at.Leader, req, func(r *kmsg.OffsetForLeaderEpochResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	})
	if err != nil {
		return 0, err
	}
	return resp.Topics[0].Partitions[0].EndOffset, nil
}

func (c *client) deleteRecords(node int32, topic string, below int64) error {
	req := &kmsg.DeleteRecordsRequest{
		Version:       2,
		TimeoutMillis: brokerTimeoutMs,
		Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: below}}},
		},
	}
	_, err := ask(c, node, req, func(r *kmsg.DeleteRecordsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

func (c *client) findCoordinator(node int32, kind int8) error {
	req := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: group, CoordinatorType: kind}
	_, err := ask(c, node, req, func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode })
	return err
}

func (c *client) commit(node int32, group, topic string, offset int64) error {
	req := &kmsg.OffsetCommitRequest{
		Version:    8,
		Group:      group,
		Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
				{Offset: offset, LeaderEpoch: -1, Metadata: new(fmt.Sprint(offset))},
			}},
		},
	}
	_, err := ask(c, node, req, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

func (c *client) committed(node int32, group, topic string, stable bool) (int64, error) {
	p, err := c.fetchOffset(node, group, topic, stable)
	return p.Offset, err
}

// committedNumber returns the number that the group's last commit sent as its offset. The number may be beyond the
// log's end, where a cut lowers the offset, so the metadata repeats it.
func (c *client) committedNumber(node int32, group, topic string, stable bool) (int64, error) {
	p, err := c.fetchOffset(node, group, topic, stable)
	if err != nil || p.Offset < 0 {
		return p.Offset, err
	}
	number, err := strconv.ParseInt(*p.Metadata, 10, 64)
	return max(number, p.Offset), err
}

func (c *client) fetchOffset(
	node int32, group, topic string, stable bool,
) (p kmsg.OffsetFetchResponseTopicPartition, _ error) {
	req := &kmsg.OffsetFetchRequest{
		Version:       7,
		Group:         group,
		RequireStable: stable,
		Topics:        []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}},
	}
	resp, err := ask(c, node, req, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode })
	if err != nil {
		return p, err
	}
	p = resp.Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}

// reassign moves a partition. Nil replicas cancel a move.
func (c *client) reassign(node int32, topic string, replicas []int32) error {
	return c.reassignWithin(brokerTimeoutMs*time.Millisecond, node, topic, replicas)
}

func (c *client) reassignWithin(timeout time.Duration, node int32, topic string, replicas []int32) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = int32(timeout.Milliseconds())
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}},
	}
	resp, err := ask(c, node, req, func(r *kmsg.AlterPartitionAssignmentsResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// Types of ElectLeaders.
const (
	electPreferred = 0
	electLongest   = 1
)

func (c *client) elect(node int32, topic string, electionType int8) error {
	return c.electWithin(brokerTimeoutMs*time.Millisecond, node, topic, electionType)
}

func (c *client) electWithin(timeout time.Duration, node int32, topic string, electionType int8) error {
	req := &kmsg.ElectLeadersRequest{
		Version:       2,
		ElectionType:  electionType,
		TimeoutMillis: int32(timeout.Milliseconds()),
		Topics:        []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{0}}},
	}
	resp, err := ask(c, node, req, func(r *kmsg.ElectLeadersResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (c *client) quorum(node int32) (*kmsg.DescribeQuorumResponseTopicPartition, error) {
	req := &kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}}
	resp, err := ask(c, node, req, func(r *kmsg.DescribeQuorumResponse) int16 { return r.ErrorCode })
	if err != nil {
		return nil, err
	}
	p := &resp.Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}
