package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// fleetWithCuts returns a cluster that has groups, and so records cuts.
func fleetWithCuts(t *testing.T, n cluster.BrokerID) *fleet {
	f := newFleet(t, n)
	f.must(creation(cluster.OffsetsTopic, 1, 1))
	return f
}

func TestOnlyAnUncleanStartIsACut(t *testing.T) {
	f := fleetWithCuts(t, 1).on(1)
	f.machine(1).PreviousEpoch = f.epoch(1)
	f.boot(1)
	require.Empty(t, f.img.Cuts(f.tp()))

	f.boot(1)
	epoch := f.part().LeaderEpoch
	note := func(as cluster.LeaderEpoch) {
		found := request.FoundCut{Partition: f.tp(), LeaderEpoch: as, Cut: cluster.Cut{Epoch: epoch, Offset: 7}}
		f.must(request.NoteCuts{Cuts: []request.FoundCut{found}})
	}
	note(epoch - 1)
	require.Equal(t, cluster.Cuts{{Epoch: epoch, Offset: cluster.NoOffset}}, f.img.Cuts(f.tp()))
	note(epoch)
	f.newController()
	require.Equal(t, cluster.Cuts{{Epoch: epoch, Offset: 7}}, f.img.Cuts(f.tp()))

	before := f.img
	f.must(request.DeleteTopics{Topics: []request.TopicRef{{Name: "t"}}})
	require.True(t, image.Diff(before, f.img).CutsChanged(), "the cuts go with their topic")
}

func TestOnlyAnElectionOutsideTheISRAndELRIsACut(t *testing.T) {
	f := fleetWithCuts(t, 3).on(1, 2, 3)
	f.fence(1, 2, 3)
	f.beat(3)
	require.EqualValues(t, 3, f.part().Leader)
	require.Empty(t, f.img.Cuts(f.tp()))

	f.fence(3)
	require.True(t, f.img.MayAwaitCut(f.part()))
	f.beat(1)
	f.must(election(request.ElectUnclean))
	require.Equal(t, f.part().LeaderEpoch, f.img.Cuts(f.tp()).LastEpoch())
}

func TestAnUncleanElectionThatReplacesALeaderAtOnceIsACut(t *testing.T) {
	f := fleetWithCuts(t, 3).on(1, 2, 3)
	f.must(setting(uncleanElectionConfigKey, "true"))
	f.fence(3, 2)
	f.boot(3)
	f.has("leader=1; isr=[1]")
	f.fence(1)
	f.has("leader=3")
	require.Equal(t, f.part().LeaderEpoch, f.img.Cuts(f.tp()).LastEpoch())
}

func TestASoleReplicaThatLostFilesDuringACleanStopIsCut(t *testing.T) {
	for _, brokers := range []cluster.BrokerID{1, 3} {
		f := fleetWithCuts(t, brokers).on(1)
		f.must(creation("whole", -1, -1, ids{1}))
		f.must(request.Heartbeat{Broker: 1, Epoch: f.epoch(1), CaughtUpTo: f.index, WantShutdown: true})
		f.machine(1).PreviousEpoch = f.epoch(1)
		f.machine(1).Missing = []cluster.TopicPartition{f.tp()}
		f.boot(1)
		f.has("leader=1")
		require.Equal(t, cluster.Cuts{{Epoch: f.part().LeaderEpoch, Offset: cluster.NoOffset}}, f.img.Cuts(f.tp()))
		require.Empty(t, f.img.Cuts(cluster.TopicPartition{Topic: f.topic("whole").ID}))
	}
}

func TestARecoveryCutsAPartitionAtItsRaisedEpoch(t *testing.T) {
	f := fleetWithCuts(t, 1).on(1)
	raise := request.RaiseCounters{LeaderEpochs: map[cluster.TopicPartition]cluster.LeaderEpoch{f.tp(): 1000}}
	f.must(raise)
	require.Empty(t, f.img.Cuts(f.tp()))

	raise.LeaderEpochs[f.tp()] = 2000
	raise.Cuts = map[cluster.TopicPartition]cluster.Offset{f.tp(): 300}
	for range 2 {
		f.must(raise)
		require.Equal(t, cluster.Cuts{{Epoch: 2000, Offset: 300}}, f.img.Cuts(f.tp()))
	}
}
