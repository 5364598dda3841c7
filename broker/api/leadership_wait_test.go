package api_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// successor follows partition 0 of topic t. The controller has elected it in epoch 1, which it learns only when it
// catches up. Its replica takes the role only when a request waits for that.
type successor struct {
	*kit
	api.Leadership
	id       cluster.TopicID
	catchUps atomic.Int32
	deposed  func() bool // nil: never

	beforeRead func() // nil: nothing
}

var successorISR = []cluster.BrokerID{self + 1, self}

func newSuccessor(t *testing.T) *successor {
	s := &successor{id: cluster.NewTopicID()}
	s.kit = newKit(t, nil, func(c *api.Config) { c.Leadership = s })
	s.mu.Lock()
	defer s.mu.Unlock()
	p := command.NewPartition{Leader: self + 1, Replicas: successorISR, ISR: successorISR}
	s.apply(command.TopicCreated{ID: s.id, Name: "t", Partitions: 1},
		command.PartitionsAdded{Topic: s.id, Total: 1, Partitions: []command.NewPartition{p}})
	s.host(s.id, "t")
	_, err := s.real[0].BeginRole(partition.Leadership{Leader: self + 1, Replicas: successorISR, ISR: successorISR})
	require.NoError(t, err)
	return s
}

func (s *successor) ConfirmMetadataCurrent(context.Context) bool {
	if s.catchUps.Add(1) == 1 {
		s.mu.Lock()
		defer s.mu.Unlock()
		change := command.PartitionChange{PartitionEpoch: 1, Leader: self, LeaderEpoch: 1, ISR: successorISR}
		s.apply(command.PartitionsChanged{Topic: s.id, Changes: []command.PartitionChange{change}})
	}
	return true
}

func (s *successor) AwaitRole(cluster.TopicPartition) bool {
	role := partition.Leadership{
		Leader:         self,
		LeaderEpoch:    1,
		PartitionEpoch: 1,
		Replicas:       successorISR,
		ISR:            successorISR,
	}
	_, err := s.real[0].BeginRole(role)
	return assert.NoError(s.t, err)
}

func (s *successor) LeaderMayBeStale(*image.Partition) bool {
	if s.beforeRead != nil {
		s.beforeRead()
	}
	return false
}

func (s *successor) Leads(cluster.TopicPartition) bool             { return s.deposed == nil || !s.deposed() }
func (s *successor) BlockedByHungDisk(cluster.TopicPartition) bool { return false }
func (s *successor) SinceLeaseExpiry() time.Duration               { return -time.Second }

func TestAReadWaitsForTheElectionThatItsClientKnowsOf(t *testing.T) {
	for name, read := range map[string]func(s *successor, epoch int32) int16{
		"Fetch": func(s *successor, epoch int32) int16 {
			req := fetchRequest("t", s.id, 0)
			req.MaxWaitMillis = 0
			req.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
			return ask[*kmsg.FetchResponse](s.dial(), req, 12).Topics[0].Partitions[0].ErrorCode
		},
		"ListOffsets": func(s *successor, epoch int32) int16 {
			req := kmsg.NewPtrListOffsetsRequest()
			asked := kmsg.ListOffsetsRequestTopicPartition{CurrentLeaderEpoch: epoch, Timestamp: -2}
			req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
			return ask[*kmsg.ListOffsetsResponse](s.dial(), req, 7).Topics[0].Partitions[0].ErrorCode
		},
		"OffsetForLeaderEpoch": func(s *successor, epoch int32) int16 {
			req := kmsg.NewPtrOffsetForLeaderEpochRequest()
			asked := []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: epoch}}
			req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: asked}}
			return ask[*kmsg.OffsetForLeaderEpochResponse](s.dial(), req, 4).Topics[0].Partitions[0].ErrorCode
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSuccessor(t)
			require.Zero(t, read(s, 1))
			require.Zero(t, read(s, 1))
			require.EqualValues(t, 1, s.catchUps.Load(), "only an unknown epoch costs a call")
			require.Equal(t, kerr.UnknownLeaderEpoch.Code, read(s, 2))
			require.Equal(t, kerr.FencedLeaderEpoch.Code, read(s, 0))
		})
	}
}

func TestAFetchThatOutlastsItsLeaderGetsNotLeader(t *testing.T) {
	s := newSuccessor(t)
	s.ConfirmMetadataCurrent(t.Context())
	s.AwaitRole(cluster.TopicPartition{})
	s.beforeRead = sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		change := command.PartitionChange{PartitionEpoch: 2, Leader: self + 1, LeaderEpoch: 2, ISR: successorISR}
		s.apply(command.PartitionsChanged{Topic: s.id, Changes: []command.PartitionChange{change}})
		role := partition.Leadership{Leader: self + 1, LeaderEpoch: 2, PartitionEpoch: 2}
		role.Replicas, role.ISR = successorISR, successorISR
		_, err := s.real[0].BeginRole(role)
		assert.NoError(t, err)
	})
	req := fetchRequest("t", s.id, 0)
	req.Topics[0].Partitions[0].CurrentLeaderEpoch = 1
	got := ask[*kmsg.FetchResponse](s.dial(), req, 16).Topics[0].Partitions[0]
	require.Equal(t, kerr.NotLeaderForPartition.Code, got.ErrorCode)
	require.EqualValues(t, self+1, got.CurrentLeader.LeaderID)

	got = ask[*kmsg.FetchResponse](s.dial(), req, 16).Topics[0].Partitions[0]
	require.Equal(t, kerr.FencedLeaderEpoch.Code, got.ErrorCode, "a follower answers as Kafka's does")
}

func TestAWaitingFetchIsRefusedOnceItsReplicaHasLeftTheISR(t *testing.T) {
	fetchWhileISRBecomes := func(isr []cluster.BrokerID, waitMillis int32) (code int16) {
		s := newSuccessor(t)
		s.beforeRead = sync.OnceFunc(func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			change := command.PartitionChange{PartitionEpoch: 1, Leader: self + 1, ISR: isr}
			s.apply(command.PartitionsChanged{Topic: s.id, Changes: []command.PartitionChange{change}})
		})
		req := fetchRequest("t", s.id, 0)
		req.MinBytes, req.MaxWaitMillis = 1, waitMillis
		return ask[*kmsg.FetchResponse](s.dial(), req, 11).Topics[0].Partitions[0].ErrorCode
	}
	require.Zero(t, fetchWhileISRBecomes(successorISR, 20))
	require.Equal(t, kerr.NotLeaderForPartition.Code, fetchWhileISRBecomes([]cluster.BrokerID{self + 1}, 30_000))
}

func TestAWriteWaitsForAnElectionOfAnInSyncReplica(t *testing.T) {
	s := newSuccessor(t)
	for range 2 {
		req := produceRequest(1, "t", s.id, map[int32][]byte{0: batch(now(), "v")})
		require.Zero(t, ask[*kmsg.ProduceResponse](s.dial(), req, 9).Topics[0].Partitions[0].ErrorCode)
	}
	require.EqualValues(t, 1, s.catchUps.Load())
}

// The whole handover happens between the append and the second check of the leadership.
func TestAStoredWriteWithOneAckSucceedsIfTheSuccessorHasIt(t *testing.T) {
	for copied, want := range map[cluster.Offset]int16{0: kerr.NotLeaderForPartition.Code, 1: 0} {
		s := newSuccessor(t)
		s.ConfirmMetadataCurrent(t.Context())
		s.AwaitRole(cluster.TopicPartition{})
		s.deposed = func() bool {
			if s.real[0].LogEndOffset() == 0 {
				return false
			}
			s.real[0].PauseAppends(cluster.TenureUpTo(1, 0)).NoteAnswer(copied)
			return true
		}
		req := produceRequest(1, "t", s.id, map[int32][]byte{0: batch(now(), "v")})
		require.Equal(t, want, ask[*kmsg.ProduceResponse](s.dial(), req, 9).Topics[0].Partitions[0].ErrorCode)
	}
}
