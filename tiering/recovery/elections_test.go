package recovery

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/backup"
)

// forceWithOffline gives node 1 up, and leaves the topic's partition without a leader.
func (w *world) forceWithOffline(offline string) {
	w.do(image.ForceRecords([]string{"1-directory"}, w.img.Index()+1)...)
	w.do(image.RestoreRecords(1, request.RestoreRecovered)...)
	w.do(w.img.ForceCompletedRecords()...)
	w.setLeader(offline, cluster.NoBroker)
}

func (w *world) setLeader(topic string, leader cluster.BrokerID) {
	t, _ := w.img.Topic(topic)
	p := t.Partitions[0]
	change := command.PartitionChange{
		Leader:         leader,
		LeaderEpoch:    p.LeaderEpoch + 1,
		PartitionEpoch: p.PartitionEpoch + 1,
	}
	if leader != cluster.NoBroker {
		change.ISR = []cluster.BrokerID{leader}
	}
	w.do(command.PartitionsChanged{Topic: t.ID, Changes: []command.PartitionChange{change}})
}

func (w *world) activate(brokers ...cluster.BrokerID) {
	for _, id := range brokers {
		b, _ := w.img.Broker(id)
		w.do(command.BrokerState{ID: id, Epoch: b.Epoch})
	}
}

func TestOffsetsAreRefusedAtOnceWhileTooFewReplicasRun(t *testing.T) {
	w := newWorld(t, "own", 3, nil)
	var progress groupProgress
	progress.addOffset("readers", restoredOffset("t", backup.Offset{}, 0))
	require.NoError(t, checkCoordinatorsCanCommit(w.img, progress), "the recovery creates the topic")

	offsets, id := newPartition(3), idOf(cluster.OffsetsTopic)
	offsets.MinISR = 2
	w.do(command.TopicCreated{ID: id, Name: cluster.OffsetsTopic, Partitions: 1},
		command.PartitionsAdded{Topic: id, Total: 1, Partitions: []command.NewPartition{offsets}})
	w.activate(3)
	require.NoError(t, checkCoordinatorsCanCommit(w.img, groupProgress{}))
	require.ErrorContains(t, checkCoordinatorsCanCommit(w.img, progress), "run: readers. Start the missing brokers")
	w.activate(1)
	require.NoError(t, checkCoordinatorsCanCommit(w.img, progress))
}

func TestARecoveryWaitsForTheElectionsThatItNeeds(t *testing.T) {
	refuses := func(w *world, names ...string) bool {
		p := newPlanner(w.survey(w), Request{Names: names}, w.broker, "")
		for _, name := range names {
			chosen := &foundTopic{}
			chosen.ID = idOf(name)
			p.topics = append(p.topics, chosen)
		}
		p.checkElections()
		return p.obstacleError() != nil
	}
	w := newWorld(t, "own", 3, nil)
	for _, name := range []string{"offline", "other", cluster.OffsetsTopic} {
		w.create(name, 3, nil)
	}
	w.create("sole", 1, nil)
	w.forceWithOffline("offline")
	require.False(t, refuses(w), "no replica runs")
	w.activate(1, 2)
	w.setLeader("sole", cluster.NoBroker)
	require.ErrorContains(t, w.plan(Request{}, w).obstacleError(), "partitions of offline wait for an election")
	require.True(t, refuses(w, "offline"))
	require.False(t, refuses(w, "other"))
	w.setLeader("offline", 2)
	require.False(t, refuses(w))
	w.setLeader(cluster.OffsetsTopic, cluster.NoBroker)
	require.True(t, refuses(w, "other"))
}

func TestAResumeWaitsForTheElections(t *testing.T) {
	s := newScanner(t, "owner")
	s.do(command.BrokerRegistered{ID: 2})
	s.create("offline", 2, nil)
	s.forceWithOffline("offline")
	service := &Service{cfg: ServiceConfig{Metadata: s, CatchUp: func(context.Context) error { return nil }}}
	_, err := service.Resume(t.Context(), nil)
	require.ErrorContains(t, err, "run `strandline cluster elect --all` first")
}
