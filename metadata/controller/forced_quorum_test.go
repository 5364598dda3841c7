package controller

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/longestlog"
	"strandline/metadata/request"
)

// writeForce applies the command that `strandline cluster force-quorum` writes.
func (f *fleet) writeForce(without ...cluster.BrokerID) {
	var servers []string
	for _, id := range without {
		servers = append(servers, fmt.Sprintf("%d-directory", id))
	}
	f.term += 1000
	records := append([]command.Record{command.ControllerStarted{Node: 1}}, image.ForceRecords(servers, f.index+1)...)
	cmd := command.Command{Level: f.img.Level(), ControllerEpoch: cluster.ControllerEpoch(f.term), Records: records}
	require.NoError(f.t, f.apply(cmd))
}

func (f *fleet) force(without ...cluster.BrokerID) {
	f.writeForce(without...)
	f.newController()
}

func TestAForcedQuorumHoldsTopicsAndSkipsNumbers(t *testing.T) {
	f := fleetWithCuts(t, 3).on(1, 2, 3)
	before, epoch := f.img, f.part().LeaderEpoch
	f.force(2, 3)
	require.False(t, f.img.ForceIsPending())
	require.True(t, f.img.RestoreAwaitsRecovery())
	require.Equal(t, "the quorum was forced", f.img.RestoreCause())
	require.Equal(t, cluster.HoldDeletion, f.topic("t").Hold)
	require.Equal(t, epoch+cluster.LeaderEpochGap, f.part().LeaderEpoch)
	require.Equal(t, f.part().LeaderEpoch, f.img.Cuts(f.tp()).LastEpoch(), "groups must follow a shortened log")
	require.Equal(t, before.NextProducerID()+cluster.ProducerIDGap, f.img.NextProducerID())
	require.Equal(t, f.img.NextProducerID(), f.img.FirstProducerIDSinceRestore())
	require.Equal(t, cluster.SchemaIDGap, f.img.LastSchemaID(), "the lost changes may have created the registry")

	after := f.img
	f.newController()
	require.Equal(t, after.RestoreNumber(), f.img.RestoreNumber())
	require.Equal(t, after.NextProducerID(), f.img.NextProducerID())

	f.must(request.MarkRestore{Number: f.img.RestoreNumber() + 1, Stage: request.RestoreNoticed})
	require.Equal(t, "the disks were restored from a backup", f.img.RestoreCause())
}

func TestARemainingLeaderKeepsItsRemainingISR(t *testing.T) {
	f := fleetWithCuts(t, 4).on(1, 2, 3)
	f.force(3, 4)
	f.has("leader=1; isr=[1 2]; elr=[]")
	f.force(2, 3)
	f.has("leader=1; isr=[1]; elr=[]") // a given-up node that returns has set its log aside
	require.EqualValues(t, 2, f.img.RestoreNumber())
}

func TestTheISROfAGivenUpLeaderElectsNobody(t *testing.T) {
	f := fleetWithCuts(t, 3).on(1, 2, 3)
	f.force(1)
	f.beat(2, 3)
	f.has("leader=-1; isr=[]; elr=[]; last=[1]")
	gone, _ := f.img.Broker(1)
	require.True(t, gone.Fenced)
	require.True(t, f.img.IsGivenUp(gone))

	f.wipe(1)
	f.boot(1)
	replacement, _ := f.img.Broker(1)
	require.False(t, f.img.IsGivenUp(replacement))
	f.has("leader=-1")
	f.must(election(request.ElectUnclean))
	f.has("leader=2")
}

func TestACrashedSurvivorIsNotElectedWhileAGivenUpLogMayReturn(t *testing.T) {
	for name, end := range map[string]func(*fleet){
		"the operator elects": func(f *fleet) { f.must(election(request.ElectUnclean)) },
		"both disks are replaced": func(f *fleet) {
			for _, id := range []cluster.BrokerID{2, 3} {
				f.wipe(id)
				f.boot(id)
			}
		},
		"the cluster is resumed": func(f *fleet) {
			f.must(request.MarkRestore{Number: f.img.RestoreNumber(), Stage: request.RestoreResumed})
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := fleetWithCuts(t, 3).on(1, 2, 3)
			f.force(2, 3)
			f.fence(1)
			f.boot(1)
			f.tickFor(2*longestlog.WaitMax, 1)
			f.has("leader=-1")
			_, p, _ := f.img.Partition(f.tp())
			require.False(t, f.img.AwaitsLogComparison(p), "the status must not advise waiting")
			end(f)
			f.tickFor(2*longestlog.WaitMax, 1)
			f.has("leader=1")
		})
	}
}

func TestARecoveryElectsNobodyWhileAGivenUpLogMayReturn(t *testing.T) {
	f := fleetWithCuts(t, 3).on(1, 2, 3)
	f.force(2, 3)
	f.fence(1)
	f.boot(1)
	require.True(t, f.img.AwaitsElectionAfterForce(f.topic("t"), f.part()))
	f.beginMending()
	require.False(t, f.img.AwaitsElectionAfterForce(f.topic("t"), f.part()), "only the recovery can end its hold")
	f.endMending()
	f.tickFor(2*longestlog.WaitMax, 1)
	f.has("leader=-1")
	f.must(election(request.ElectUnclean))
	require.False(t, f.img.AwaitsElectionAfterForce(f.topic("t"), f.part()))
}

func TestAnOfflinePartitionKeepsItsELRThroughAForce(t *testing.T) {
	f := fleetWithCuts(t, 3).on(1, 2, 3)
	f.fence(1, 2, 3)
	f.force(1, 2)
	f.beat(3)
	f.has("leader=3")
}

// A controller commits only its first commands, and is then replaced or reset.
func TestNothingIsDecidedBeforeAForceIsComplete(t *testing.T) {
	for _, reset := range []bool{false, true} {
		for committed, cutShort := 1, true; cutShort; committed++ {
			f := fleetWithCuts(t, 3).on(1, 2, 3)
			f.must(creation("other", 9, 3))
			f.small = true
			producerID := f.img.NextProducerID()
			f.writeForce(3)
			f.term++
			f.controller()
			commands := f.c.Start(f.img, cluster.ControllerEpoch(f.term), f.now).Commands
			require.Greater(t, len(commands), 5)
			cutShort = committed < len(commands)
			for _, cmd := range commands[:committed] {
				require.NoError(t, f.apply(cmd))
			}
			if f.part().LeaderEpoch >= cluster.LeaderEpochGap {
				require.True(t, f.img.RestoreAwaitsRecovery(), "a broker must know of the force before it leads again")
			}
			if reset {
				f.c.Reset(f.img, f.now)
			} else {
				f.newController()
			}
			out := f.c.Handle(request.AllocateProducerIDs{Broker: 1, Epoch: f.epoch(1)}, f.now)
			f.play(out)
			block, err := out.Reply(f.img)
			require.NoError(t, err)
			require.GreaterOrEqual(t, block.(request.ProducerIDBlock).First, producerID+cluster.ProducerIDGap)
			require.False(t, f.img.ForceIsPending())
			for _, p := range f.topic("other").Partitions {
				require.GreaterOrEqual(t, p.LeaderEpoch, cluster.LeaderEpoch(cluster.LeaderEpochGap))
				require.NotContains(t, p.ISR, cluster.BrokerID(3))
			}
		}
	}
}
