package api_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/extension"
	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const farLeader = self + 1

// standIn is a broker in zone "near" that follows the two partitions of bucket topic t.
// A second kit plays their leader, in zone "far". Both logs begin with the same record.
type standIn struct {
	*kit
	api.Leadership
	leader *kit
	id     cluster.TopicID

	calls                      atomic.Int32
	cut, outdated, unconfirmed atomic.Bool
	answered                   chan struct{} // a call has ended
}

func (s *standIn) LeaderMayBeStale(*image.Partition) bool        { return s.outdated.Load() }
func (s *standIn) ConfirmMetadataCurrent(context.Context) bool   { return !s.unconfirmed.Load() }
func (s *standIn) Leads(cluster.TopicPartition) bool             { return false }
func (s *standIn) LeadsConfirmed(cluster.TopicPartition) bool    { return false }
func (s *standIn) AwaitRole(cluster.TopicPartition) bool         { return false }
func (s *standIn) BlockedByHungDisk(cluster.TopicPartition) bool { return false }
func (s *standIn) SinceLeaseExpiry() time.Duration               { return 0 }
func (s *standIn) DiskHung() bool                                { return false }

func newStandIn(t *testing.T) *standIn {
	s := &standIn{leader: newKit(t, nil), id: cluster.NewTopicID(), answered: make(chan struct{}, 100)}
	s.leader.topic("t", 2)
	s.kit = newKit(t, func(b *config.Broker) { b.Rack, b.LegacyClients = "near", true }, func(c *api.Config) {
		c.Leadership = s
		c.AskLeader = func(ctx context.Context, to cluster.BrokerID, f api.ForwardedRequest) ([]byte, error) {
			s.calls.Add(1)
			if s.cut.Load() || to != farLeader {
				return nil, errors.New("no connection")
			}
			defer func() { s.answered <- struct{}{} }()
			return s.leader.handler.AnswerForwarded(ctx, f)
		}
	})
	s.mu.Lock()
	own, _ := s.img.Broker(self)
	for id, rack := range map[cluster.BrokerID]string{self: "near", farLeader: "far"} {
		s.apply(command.BrokerRegistered{ID: id, Rack: rack, Listeners: own.Listeners})
		b, _ := s.img.Broker(id)
		s.apply(command.BrokerState{ID: id, Epoch: b.Epoch})
	}
	both := []cluster.BrokerID{farLeader, self}
	p := command.NewPartition{Leader: farLeader, Replicas: both, ISR: both}
	s.apply(command.TopicCreated{
		ID:         s.id,
		Name:       "t",
		Partitions: 2,
		Configs:    map[string]string{config.WritePathKey: config.WritePathBucket},
	},
		command.PartitionsAdded{Topic: s.id, Total: 2, Partitions: []command.NewPartition{p, p}})
	s.host(s.id, "t")
	s.mu.Unlock()
	for i, replica := range s.real {
		_, err := replica.BeginRole(partition.Leadership{Leader: farLeader, Replicas: both, ISR: both})
		require.NoError(t, err)
		s.write(int32(i), "first")
		s.follow(int32(i), 0, "first")
	}
	return s
}

// write appends a record on the leader only.
func (s *standIn) write(index int32, value string) {
	resp := ask[*kmsg.ProduceResponse](s.leader.dial(),
		produceRequest(-1, "t", [16]byte{}, map[int32][]byte{index: batch(now(), value)}), 9)
	require.Zero(s.t, resp.Topics[0].Partitions[0].ErrorCode)
}

func (s *standIn) follow(index int32, offset cluster.Offset, value string) {
	b := batch(now(), value)
	b.SetBaseOffset(offset)
	b.SetPartitionLeaderEpoch(0)
	require.NoError(s.t,
		s.real[index].AppendFetched(partition.Fetched{Offset: offset, Records: b, HighWatermark: offset + 1}))
}

func (s *standIn) setPath(path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.apply(command.ConfigsChanged{
		Kind:    request.TopicResource,
		Topic:   s.id,
		Broker:  cluster.NoBroker,
		Changes: []command.ConfigChange{{Key: config.WritePathKey, Value: path}},
	})
}

func (c *client) as(id string) *client {
	c.format = kmsg.NewRequestFormatter(kmsg.FormatterClientID(id))
	return c
}

func (c *client) named() kmsg.MetadataResponseTopicPartition {
	return ask[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 12).Topics[0].Partitions[0]
}

func (s *standIn) fetch(
	c *client, version int16, offset int64, change ...func(*kmsg.FetchRequestTopicPartition),
) kmsg.FetchResponseTopicPartition {
	req := fetchRequest("t", s.id, offset)
	req.MaxWaitMillis = 0
	for _, fn := range change {
		fn(&req.Topics[0].Partitions[0])
	}
	return ask[*kmsg.FetchResponse](c, req, version).Topics[0].Partitions[0]
}

func TestMetadataNamesTheReplicaInTheClientsZone(t *testing.T) {
	s := newStandIn(t)
	c := s.dial()
	for _, step := range []struct {
		id   string
		want cluster.BrokerID
	}{
		{"app", farLeader},
		{"app,zone=near", self},
		{"app,zone=far", farLeader},
		{"zone=near", self},
		{"zone=none", farLeader},
	} {
		p := c.as(step.id).named()
		require.EqualValues(t, step.want, p.Leader, step.id)
		require.Equal(t, []int32{2, 1}, p.ISR)
	}
	c.as("zone=near")
	described := ask[*kmsg.DescribeTopicPartitionsResponse](c,
		&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 9}, 0)
	require.EqualValues(t, farLeader, described.Topics[0].Partitions[0].LeaderID)

	command := s.dial().as("zone=near")
	ask[*kmsg.ApiVersionsResponse](command, &kmsg.ApiVersionsRequest{
		ClientSoftwareName:    extension.CLISoftwareName,
		ClientSoftwareVersion: "1",
	}, 3)
	require.EqualValues(t, farLeader, command.named().Leader)

	s.outdated.Store(true)
	p := c.named()
	require.Equal(t, []any{int32(-1), kerr.LeaderNotAvailable.Code}, []any{p.Leader, p.ErrorCode}, "without a lease")
	c.closed()
	require.EqualValues(t, -1, s.fetch(s.dial().as("zone=near"), 16, 0).CurrentLeader.LeaderID)
}

func TestAConnectionLearnsOfANewRack(t *testing.T) {
	s := newStandIn(t)
	c := s.dial().as("zone=new")
	require.EqualValues(t, farLeader, c.named().Leader)
	s.mu.Lock()
	own, _ := s.img.Broker(self)
	s.apply(command.BrokerRegistered{ID: self, Rack: "new", Listeners: own.Listeners})
	own, _ = s.img.Broker(self)
	s.apply(command.BrokerState{ID: self, Epoch: own.Epoch})
	s.mu.Unlock()
	require.EqualValues(t, self, c.named().Leader)
}

func TestAFollowerServesABucketTopicInEveryVersion(t *testing.T) {
	s := newStandIn(t)
	fetch, _ := api.Lookup(int16(kmsg.Fetch))
	for _, id := range []string{"zone=near", "zone=far", "app"} {
		c := s.dial().as(id)
		for version := range fetch.Max + 1 {
			p := s.fetch(c, version, 0)
			require.Zero(t, p.ErrorCode, "%s, version %d", id, version)
			require.Contains(t, string(p.RecordBatches), "first")
		}
	}
	require.Zero(t, s.calls.Load())
}

func TestAConsumerWithoutEpochsIsSentAwayOnce(t *testing.T) {
	s := newStandIn(t)
	c := s.dial().as("zone=near")
	require.Zero(t, s.fetch(c, 16, 0).ErrorCode)
	s.setPath(config.WritePathDirect)
	p := s.fetch(c, 16, 0)
	require.Equal(t, kerr.NotLeaderForPartition.Code, p.ErrorCode)
	require.EqualValues(t, farLeader, p.CurrentLeader.LeaderID)
	require.Zero(t, s.fetch(c, 16, 0).ErrorCode, "it has come back")
	require.Equal(t, kerr.NotLeaderForPartition.Code, s.fetch(c, 10, 0).ErrorCode,
		"an ordinary topic's follower serves no old version")
}

func TestALeaderSendsAConsumerWithoutEpochsToAFollowerThatIsBack(t *testing.T) {
	s := newStandIn(t)
	lead := func(epoch int32, isr ...cluster.BrokerID) {
		s.mu.Lock()
		defer s.mu.Unlock()
		change := command.PartitionChange{
			PartitionEpoch: cluster.PartitionEpoch(epoch),
			Leader:         self,
			LeaderEpoch:    cluster.LeaderEpoch(epoch),
			ISR:            isr,
		}
		s.apply(command.PartitionsChanged{Topic: s.id, Changes: []command.PartitionChange{change}})
	}
	c := s.dial().as("zone=far")
	lead(1, self)
	require.Zero(t, s.fetch(c, 16, 0).ErrorCode)
	lead(2, self, farLeader)
	p := s.fetch(c, 16, 0)
	require.Equal(t, kerr.NotLeaderForPartition.Code, p.ErrorCode)
	require.EqualValues(t, farLeader, p.CurrentLeader.LeaderID)
	require.Zero(t, s.fetch(c, 16, 0).ErrorCode, "it has come back")
}

func TestAFollowerAsksTheLeaderAboutAPositionThatItLacks(t *testing.T) {
	s := newStandIn(t)
	c := s.dial().as("zone=near")
	s.write(0, "second")
	s.write(0, "third")
	for _, version := range []int16{1, 4, 16} {
		p := s.fetch(c, version, 3)
		require.Equal(t, []any{int16(0), int64(1), 0}, []any{p.ErrorCode, p.HighWatermark, len(p.RecordBatches)},
			"the leader's end")
		require.Equal(t, kerr.OffsetOutOfRange.Code, s.fetch(c, version, 4).ErrorCode)
	}
	afterEpoch := func(p *kmsg.FetchRequestTopicPartition) { p.LastFetchedEpoch = 0 }
	require.EqualValues(t, -1, s.fetch(c, 16, 3, afterEpoch).DivergingEpoch.EndOffset,
		"only the follower's log is shorter")
	require.EqualValues(t, 3, s.fetch(c, 16, 4, afterEpoch).DivergingEpoch.EndOffset)

	for _, doubt := range []*atomic.Bool{&s.cut, &s.unconfirmed} {
		doubt.Store(true)
		p := s.fetch(c, 16, 4)
		require.Equal(t, kerr.NotLeaderForPartition.Code, p.ErrorCode)
		require.EqualValues(t, -1, p.CurrentLeader.LeaderID, "a hint at this broker would make the client retry at once")
		doubt.Store(false)
	}

	for len(s.answered) > 0 {
		<-s.answered
	}
	s.calls.Store(0)
	c.send(fetchRequest("t", s.id, 2), 16)
	<-s.answered
	s.follow(0, 1, "second")
	s.follow(0, 2, "third")
	var resp kmsg.FetchResponse
	c.receive(c.correlation, &resp, 16)
	require.Equal(t, []string{"third"}, values(t, resp.Topics[0].Partitions[0].RecordBatches),
		"the fetch has waited for the follower")
	require.EqualValues(t, 1, s.calls.Load())
}

func TestAFollowerForwardsRequestsInOneCall(t *testing.T) {
	s := newStandIn(t)
	c := s.dial().as("zone=near")
	s.write(1, "second")
	notLeader, unknown := kerr.NotLeaderForPartition.Code, kerr.UnknownTopicOrPartition.Code
	// Each function asks for the partitions 1, 9 and 0, and returns a code and a number for each.
	type results = [][2]int64
	indexes := []int32{1, 9, 0}
	ends := func(version int16, replica int32) (got results) {
		req := &kmsg.ListOffsetsRequest{ReplicaID: replica, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t"}}}
		for _, i := range indexes {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ListOffsetsRequestTopicPartition{
				Partition:     i,
				Timestamp:     -1,
				MaxNumOffsets: 1,
			})
		}
		for _, p := range ask[*kmsg.ListOffsetsResponse](c, req, version).Topics[0].Partitions {
			got = append(got, [2]int64{int64(p.ErrorCode), append(p.OldStyleOffsets, p.Offset)[0]})
		}
		return got
	}
	epochs := func() (got results) {
		req := &kmsg.OffsetForLeaderEpochRequest{Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t"}}}
		for _, i := range indexes {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions,
				kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: i})
		}
		for _, p := range ask[*kmsg.OffsetForLeaderEpochResponse](c, req, 2).Topics[0].Partitions {
			got = append(got, [2]int64{int64(p.ErrorCode), p.EndOffset})
		}
		return got
	}
	deletes := func() (got results) {
		req := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "t"}}}
		for _, i := range indexes {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions,
				kmsg.DeleteRecordsRequestTopicPartition{Partition: i, Offset: -1})
		}
		for _, p := range ask[*kmsg.DeleteRecordsResponse](c, req, 2).Topics[0].Partitions {
			got = append(got, [2]int64{int64(p.ErrorCode), p.LowWatermark})
		}
		return got
	}
	missing := [2]int64{int64(unknown), -1}
	for _, api := range []struct {
		name       string
		ask        func() results
		unanswered int16
	}{
		{"ListOffsets 1", func() results { return ends(1, -1) }, notLeader},
		{"ListOffsets 11", func() results { return ends(11, -1) }, notLeader},
		{"OffsetForLeaderEpoch", epochs, notLeader},
		{"DeleteRecords", deletes, kerr.RequestTimedOut.Code},
	} {
		s.cut.Store(true)
		require.Equal(t, results{{int64(api.unanswered), -1}, missing, {int64(api.unanswered), -1}}, api.ask(), api.name)
		s.cut.Store(false)
		require.Equal(t, results{{0, 2}, missing, {0, 1}}, api.ask(), api.name)
		require.EqualValues(t, 2, s.calls.Swap(0), api.name)
	}
	require.Equal(t, [2]int64{0, 2}, ends(0, -1)[0])
	s.calls.Store(0)

	require.Equal(t, results{{0, 1}, missing, {0, 1}}, ends(11, -2), "the debugging replica id reads this replica")
	producers := &kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: indexes}},
	}
	require.Zero(t, ask[*kmsg.DescribeProducersResponse](s.dial(), producers, 0).Topics[0].Partitions[0].ErrorCode)
	require.Zero(t, s.calls.Load(), "a client that has chosen this follower")
	require.Zero(t, ask[*kmsg.DescribeProducersResponse](c, producers, 0).Topics[0].Partitions[0].ErrorCode)
	require.EqualValues(t, 1, s.calls.Swap(0))

	s.setPath(config.WritePathDirect)
	require.Equal(t, results{{int64(notLeader), -1}, missing, {int64(notLeader), -1}}, ends(11, -1))
	require.Zero(t, s.calls.Load())
}

func TestAForwardedRequestGoesNoFurther(t *testing.T) {
	s := newStandIn(t)
	req := &kmsg.ListOffsetsRequest{
		Version:   4,
		ReplicaID: -1,
		Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: "t", Partitions: make([]kmsg.ListOffsetsRequestTopicPartition, 1),
		}},
	}
	f := api.ForwardedRequest{Key: req.Key(), Version: req.Version, Body: req.AppendTo(nil)}
	body, err := s.handler.AnswerForwarded(t.Context(), f)
	require.NoError(t, err)
	resp := kmsg.ListOffsetsResponse{Version: req.Version}
	require.NoError(t, resp.ReadFrom(body))
	require.Equal(t, kerr.NotLeaderForPartition.Code, resp.Topics[0].Partitions[0].ErrorCode)
	require.Zero(t, s.calls.Load())

	for _, bad := range []api.ForwardedRequest{
		{Key: f.Key, Version: f.Version, Body: f.Body[:9]}, {Key: int16(kmsg.DeleteTopics), Version: 1}, {Key: -1},
	} {
		_, err := s.handler.AnswerForwarded(t.Context(), bad)
		require.Error(t, err)
	}
}
