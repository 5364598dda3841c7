package node_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/handover"
	"strandline/metadata/request"
)

// handoverTrio has a topic that b leads, although a is its preferred replica. Like a controller without the broker
// role, no node knows an inter-broker listener.
type handoverTrio struct {
	trio
	drained atomic.Bool // the leader answers
}

func startHandoverTrio(t *testing.T) *handoverTrio {
	c := &handoverTrio{trio: startTrio(t)}
	c.b.AnswerPauseQueries(func(_ context.Context, q handover.Query) []handover.Answer {
		if !c.drained.Load() {
			return nil
		}
		progress := handover.Progress{Leading: true, Followers: []handover.Follower{{ID: c.a.id}}}
		return []handover.Answer{{Partition: q.Questions[0].Partition, Progress: progress}}
	})
	assignment := [][]cluster.BrokerID{{c.b.id, c.a.id}}
	topic := request.NewTopic{Name: "t", Partitions: -1, Replication: -1, Assignment: assignment}
	require.NoError(t, c.b.try(time.Minute, request.CreateTopics{Topics: []request.NewTopic{topic}}))
	reorder := request.Reassignment{Topic: "t", Replicas: []cluster.BrokerID{c.a.id, c.b.id}}
	require.NoError(t, c.b.try(time.Minute, request.Reassign{Partitions: []request.Reassignment{reorder}}))
	return c
}

// elect sends a preferred election through a node that is not the controller.
func (c *handoverTrio) elect(ctx context.Context, wait time.Duration) error {
	result, err := c.b.Submit(ctx, request.ElectLeaders{Partitions: []request.Election{{Topic: "t"}}, Wait: wait})
	if err != nil {
		return err
	}
	return result.(request.Outcomes).Errs[0]
}

func (c *handoverTrio) leader() cluster.BrokerID {
	topic, _ := c.b.Image().Topic("t")
	return topic.Partitions[0].Leader
}

func TestAnElectionIsAnsweredAfterItsHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startHandoverTrio(t)
		require.ErrorIs(t, c.elect(t.Context(), time.Second), request.ErrPreferredUnavailable)
		require.Equal(t, c.b.id, c.leader())

		time.AfterFunc(time.Second, func() { c.drained.Store(true) })
		require.NoError(t, c.elect(t.Context(), 0))
		require.Equal(t, c.a.id, c.leader(), "the caller's image has the new leader")
	})
}

func TestAWaitingRequestEndsWithItsController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startHandoverTrio(t)
		began := time.Now()
		time.AfterFunc(time.Second, func() { c.boss.HandOver(t.Context()) })
		require.ErrorIs(t, c.elect(t.Context(), time.Minute), request.ErrOutcomeUnknown)
		require.Less(t, time.Since(began), 2*time.Second)
	})
}
