package api_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// topicCodes returns the error code of each topic in the response to a Metadata request.
func topicCodes(c *client, version int16, create bool, names ...string) (codes []int16) {
	for _, topic := range ask[*kmsg.MetadataResponse](c, metadataRequest(create, names...), version).Topics {
		codes = append(codes, topic.ErrorCode)
	}
	return codes
}

// Guards against PR-07: the first produce after auto-creation fails.
func TestTheFirstResponseHasTheCreatedTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKitInMemory(t).dial()
		for version := range int16(14) {
			a, b := fmt.Sprint("a", version), fmt.Sprint("b", version)
			topics := ask[*kmsg.MetadataResponse](c, metadataRequest(true, a, b, a), version).Topics
			require.Len(t, topics, 2)
			for _, topic := range topics {
				require.Zero(t, topic.ErrorCode)
				require.EqualValues(t, self, topic.Partitions[0].Leader)
			}
			produced := ask[*kmsg.ProduceResponse](c,
				produceRequest(-1, a, [16]byte{}, map[int32][]byte{0: batch(now(), "x")}), 9)
			require.Zero(t, produced.Topics[0].Partitions[0].ErrorCode)
		}
		require.Zero(t, ask[*kmsg.FindCoordinatorResponse](c, findCoordinator(0, "g"), 2).ErrorCode, "the first group")
	})
}

func TestTopicsThatAreNotCreated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unknown := kerr.UnknownTopicOrPartition.Code
		k := newKitInMemory(t)
		c := k.dial()
		require.Equal(t, []int16{unknown}, topicCodes(c, 12, false, "t"))
		require.Equal(t, []int16{unknown, kerr.InvalidTopicException.Code},
			topicCodes(c, 12, true, "__consumer_offsets", "a b"))
		require.Empty(t, k.asked)
		require.Equal(t, []int16{0}, topicCodes(c, 3, false, "old"), "before version 4 nobody could say no")

		for refusal, want := range map[error]int16{
			request.ErrPolicyViolation: unknown,
			request.ErrInvalidReplicas: unknown,
			request.ErrBrokersPending:  kerr.LeaderNotAvailable.Code,
			request.ErrNotController:   kerr.LeaderNotAvailable.Code,
			request.ErrOutcomeUnknown:  kerr.LeaderNotAvailable.Code,
		} {
			k.mu.Lock()
			k.refuse = refusal
			k.mu.Unlock()
			require.Equal(t, []int16{want, 0}, topicCodes(c, 12, true, "t", "old"), "%v", refusal)
		}

		off := newKitOn(t, memnet.New().Host("broker"), func(b *config.Broker) { b.AutoCreateTopics = false })
		require.Equal(t, []int16{unknown}, topicCodes(off.dial(), 12, true, "t"))
		require.Empty(t, off.asked)
	})
}

func TestACreationWithoutAControllerHoldsAConnectionUpOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pending := kerr.LeaderNotAvailable.Code
		k := newKitInMemory(t)
		k.topic("old", 1)
		k.absent.Store(new(make(chan struct{})))
		c := k.dial()
		start := time.Now()
		require.Equal(t, []int16{0}, topicCodes(c, 12, true, "old"))
		require.Zero(t, time.Since(start))
		for range 3 {
			require.Equal(t, []int16{pending, 0, pending}, topicCodes(c, 12, true, "a", "old", "b"))
			require.Equal(t, 3*time.Second, time.Since(start), "one wait for all topics and all retries")
		}
		require.Equal(t, []int16{kerr.UnknownTopicOrPartition.Code}, topicCodes(c, 12, false, "a"))
		for range 3 {
			require.Equal(t, kerr.CoordinatorNotAvailable.Code,
				ask[*kmsg.FindCoordinatorResponse](c, findCoordinator(0, "g"), 2).ErrorCode)
			require.Equal(t, 6*time.Second, time.Since(start))
		}

		var many []string
		for i := range api.ConcurrentTopicAutoCreationsMax {
			many = append(many, fmt.Sprint("many", i))
		}
		k.mu.Lock()
		k.double = func(cluster.TopicPartition) api.Partition { return api.HostedPartition{} } // no files
		k.mu.Unlock()
		for _, code := range topicCodes(c, 12, true, many...) {
			require.Equal(t, pending, code, "also beyond the limit")
		}

		close(*k.absent.Load())
		synctest.Wait()
		require.Equal(t, []int16{0, 0, 0}, topicCodes(c, 12, true, "a", "b", many[len(many)-1]))
	})
}

func TestWaitingCreationsDoNotHoldUpTheFirstGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKitInMemory(t)
		k.absent.Store(new(make(chan struct{})))
		k.mu.Lock()
		k.double = func(cluster.TopicPartition) api.Partition { return api.HostedPartition{} } // no files
		k.mu.Unlock()
		var many []string
		for i := range api.ConcurrentTopicAutoCreationsMax {
			many = append(many, fmt.Sprint("many", i))
		}
		c := k.dial()
		topicCodes(c, 12, true, many...)
		ask[*kmsg.FindCoordinatorResponse](c, findCoordinator(0, "g"), 2)

		close(*k.absent.Load())
		synctest.Wait()
		require.Equal(t, []int16{0}, topicCodes(c, 12, false, "__consumer_offsets"), "its creation began beyond the limit")
	})
}

func TestAJustDeletedTopicIsUnknownOnce(t *testing.T) {
	for _, row := range []struct {
		noted bool
		pause time.Duration
		want  int16
	}{
		{false, 0, kerr.UnknownTopicOrPartition.Code},
		{true, 9 * time.Second, kerr.UnknownTopicOrPartition.Code},
		{true, 10 * time.Second, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := newKitInMemory(t)
			c := k.dial()
			k.mu.Lock()
			id, alone := cluster.NewTopicID(), []cluster.BrokerID{self}
			one := []command.NewPartition{{Leader: self, Replicas: alone, ISR: alone}}
			k.apply(command.TopicCreated{ID: id, Name: "t", Partitions: 1})
			k.apply(command.PartitionsAdded{Topic: id, Total: 1, Partitions: one})
			before := k.img
			k.apply(command.TopicDeleted{Topic: id})
			k.mu.Unlock()
			k.handler.NoteDeletedTopics(image.Diff(image.Empty(), before))
			if row.noted {
				k.handler.NoteDeletedTopics(image.Diff(before, k.Image()))
			}
			time.Sleep(row.pause)
			require.Equal(t, []int16{row.want, 0}, topicCodes(c, 6, true, "t", "other"), "%+v", row)
			synctest.Wait()
			require.Equal(t, []int16{0}, topicCodes(c, 6, false, "t"), "it is created again, as in Kafka")
		})
	}
}

func TestKafkaPythonsProducerAsksTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKitInMemory(t).dial()
		c.send(&kmsg.ApiVersionsRequest{ClientSoftwareName: "kafka-python", ClientSoftwareVersion: "3.0.12"}, 3)
		c.frame()
		require.Equal(t, []int16{kerr.UnknownTopicOrPartition.Code}, topicCodes(c, 12, true, "t"))
		synctest.Wait()
		require.Equal(t, []int16{0}, topicCodes(c, 12, true, "t"))
	})
}
