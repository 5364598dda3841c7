package replicas

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/command"
)

// idle is a node of withPeer whose files are closed.
type idle struct {
	*node
	tp cluster.TopicPartition
}

func newIdle(t *testing.T, replicas ...cluster.BrokerID) idle {
	n, tp := withPeer(t, disktest.NewCrash(1))
	n.ctl.place(tp, self, replicas...)
	time.Sleep(4 * disk.IdleFileCheckInterval)
	synctest.Wait()
	return idle{n, tp}
}

var fileChanges = map[string]func(recordbatch.Batch) []byte{
	"missing":   nil,
	"no folder": nil,
	"empty":     func(recordbatch.Batch) []byte { return nil },
	"cut":       func(b recordbatch.Batch) []byte { return b[:len(b)-5] },
	"zeroed":    func(b recordbatch.Batch) []byte { return make([]byte, len(b)) },
	"longer":    func(b recordbatch.Batch) []byte { return slices.Concat(b, []byte("more")) },
	"replaced": func(b recordbatch.Batch) []byte {
		builder := recordbatch.NewBuilder(recordbatch.Options{})
		for range 10 {
			builder.Add(-1, []byte("k"), []byte("stranger"))
		}
		other := builder.Build()
		other.SetBaseOffset(b.BaseOffset())
		other.SetPartitionLeaderEpoch(b.PartitionLeaderEpoch())
		return other
	},
}

func (i idle) change(how string, base cluster.Offset) {
	name := oneDir + "/t-0/" + segment.Name(base, segment.LogSuffix)
	data, err := disk.ReadFile(i.fs, name)
	require.NoError(i.t, err)
	if how == "no folder" {
		name = oneDir + "/t-0"
	}
	require.NoError(i.t, i.fs.RemoveAll(name))
	if edit := fileChanges[how]; edit != nil {
		require.NoError(i.t, disk.WriteFileAtomic(i.fs, name, edit(data)))
	}
}

// use runs what must notice a change of the segment, and checks that the replica is reported.
func (i idle) use(base cluster.Offset) {
	p := i.get(i.tp.Topic, 0)
	var err error
	switch base {
	case 0:
		_, err = p.OpenSealed(base)
	case 10:
		_, err = p.RunCopyStep(func(log *locallog.Log) error { _, err := log.Read(base, 30, 1<<20, true); return err })
	default:
		_, err = produce(p, records(1))
	}
	require.Error(i.t, err)
	synctest.Wait()
	wrong, _ := i.m.unreportedDirs()
	require.Equal(i.t, cluster.LostDirectory, wrong[i.tp])
}

// recordLost does what the controller does with that report.
func (i idle) recordLost(leader cluster.BrokerID, outOfSync ...command.Copy) {
	_, p, _ := i.ctl.Image().Partition(i.tp)
	change := command.PartitionChange{
		PartitionEpoch: p.PartitionEpoch + 1,
		Leader:         leader,
		LeaderEpoch:    p.LeaderEpoch + 1,
		Layout: &command.Layout{
			Replicas:  p.Replicas,
			Dirs:      []cluster.DirectoryID{cluster.LostDirectory, {}}[:len(p.Replicas)],
			OutOfSync: outOfSync,
		},
	}
	if leader != cluster.NoBroker {
		change.ISR = []cluster.BrokerID{leader}
	}
	i.ctl.apply(command.PartitionsChanged{Topic: i.tp.Topic, Changes: []command.PartitionChange{change}})
	time.Sleep(5 * failedReplicaRetryInterval)
	synctest.Wait()
	require.Empty(i.t, i.m.OfflineDirs())
}

func forEachChange(t *testing.T, test func(t *testing.T, how string, base cluster.Offset)) {
	for how := range fileChanges {
		for _, base := range []cluster.Offset{0, 10, 20} {
			if how == "zeroed" {
				continue // damage leaves the replica online
			}
			t.Run(fmt.Sprint(how, " ", base), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, how, base) })
			})
		}
	}
}

func TestChangedSegmentIsCopiedOnceAnotherReplicaLeads(t *testing.T) {
	forEachChange(t, func(t *testing.T, how string, base cluster.Offset) {
		n := newIdle(t, self, peer)
		n.change(how, base)
		n.use(base)
		n.recordLost(cluster.NoBroker)
		wrong, _ := n.m.unreportedDirs()
		require.Equal(t, how == "longer", wrong[n.tp] == n.m.dirs[0].ID, "only a whole replica may lead again")
		if base < 20 && how != "no folder" {
			require.True(t, exists(n.fs, oneDir+"/t-0/"+segment.Name(20, segment.LogSuffix)), "it may be the only copy")
		}

		n.recordLost(peer)
		if other, ok := map[string]cluster.Offset{"longer": 30, "no folder": 0}[how]; ok {
			base = other
		}
		at, _ := n.get(n.tp.Topic, 0).FetchPosition()
		require.Equal(t, []any{peer, base, cluster.Offset(0)}, []any{at.Leader, at.Offset, at.LogStartOffset})
		wrong, _ = n.m.unreportedDirs()
		require.Equal(t, n.m.dirs[0].ID, wrong[n.tp])
	})
}

func TestOnlyReplicaWithAChangedSegmentEndsAsAfterAStart(t *testing.T) {
	forEachChange(t, func(t *testing.T, how string, base cluster.Offset) {
		outcome := func(n idle) string {
			p, err := n.m.Get(n.tp)
			if err != nil {
				return "offline"
			}
			return fmt.Sprint(p.LogStartOffset(), p.LogEndOffset(), p.LocalBytes())
		}
		running, stopped := newIdle(t, self), newIdle(t, self)
		stopped.change(how, base)
		stopped.stop()
		stopped.node = stopped.next(stopped.fs)
		stopped.activate()

		running.change(how, base)
		running.use(base)
		running.recordLost(cluster.NoBroker)
		require.Equal(t, outcome(stopped), outcome(running))
		wrong, _ := running.m.unreportedDirs()
		require.Equal(t, running.m.dirs[0].ID, wrong[running.tp])
	})
}

func TestStartFindsTheLossOfAReplicaThatFailedJustBeforeTheStop(t *testing.T) {
	for _, how := range []string{"empty", "cut"} {
		synctest.Test(t, func(t *testing.T) {
			n := newIdle(t, self, peer)
			n.change(how, 20)
			require.ErrorIs(t, n.get(n.tp.Topic, 0).Roll(), partition.ErrStorage)
			require.NoError(t, n.m.Close(context.Background()))
			n.ctl.place(n.tp, peer, self, peer)
			n.node = n.next(n.fs)
			require.Equal(t, []cluster.TopicPartition{n.tp}, n.m.IncompleteReplicas())
			n.rejoin()
			n.recordLost(peer)
			require.EqualValues(t, 20, n.get(n.tp.Topic, 0).LogEndOffset())
		})
	}
}

func TestIncompleteReplicaStaysLostUntilTheControllerKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newIdle(t, self, peer)
		n.change("no folder", 0)
		_, _ = n.get(n.tp.Topic, 0).AdvanceLogStart(t.Context(), 10)
		_, _, err := n.get(n.tp.Topic, 0).TrimLocal(t.Context(), 10)
		require.ErrorIs(t, err, partition.ErrStorage)
		n.recordLost(cluster.NoBroker, command.Copy{Broker: self, Dir: n.m.dirs[0].ID})
		_, incomplete := n.m.unreportedDirs()
		require.Equal(t, []cluster.TopicPartition{n.tp}, incomplete)
		n.recordLost(cluster.NoBroker, command.Copy{Broker: self, Dir: cluster.LostDirectory})
		wrong, _ := n.m.unreportedDirs()
		require.Equal(t, n.m.dirs[0].ID, wrong[n.tp])
	})
}

func TestVanishedLogDirectoryIsNotMadeAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newIdle(t, self, peer)
		for _, name := range list(t, n.fs, oneDir) {
			require.NoError(t, n.fs.RemoveAll(oneDir+"/"+name))
		}
		n.use(20)
		time.Sleep(3 * failedReplicaRetryInterval)
		require.Len(t, n.m.OfflineDirs(), 1)
		require.False(t, exists(n.fs, oneDir+"/t-0"))
	})
}
