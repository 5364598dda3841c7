package groupcoord

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

type offsetsOf = map[int32]cluster.Offset

// growth returns the record that adds partitions to a topic.
func (w *world) growth(name string, total int32) command.Record {
	t, _ := w.Image().Topic(name)
	first := int32(len(t.Partitions))
	return command.PartitionsAdded{Topic: t.ID, First: first, Total: total, Partitions: alone(total - first)}
}

// grow adds partitions to a topic, and leaves time for the pass.
func (k *kit) grow(name string, total int32) {
	k.w.apply(k.w.growth(name, total))
	k.wait(time.Second)
}

func (k *kit) wait(d time.Duration) {
	timer := time.NewTimer(d)
	<-timer.C
	synctest.Wait()
}

// stopped makes a classic group that has read a topic, committed offset 5 in its first partition, and left.
func (k *kit) stopped(groupID, topic string) {
	j := k.stable(groupID, topic)
	require.NoError(k.t, k.commit(groupID, topic, 5, j))
	_, err := k.groups.Leave(k.t.Context(), groupID, group.LeaveRequest{
		Members: []group.LeavingMember{{MemberID: j.MemberID}},
	})
	require.NoError(k.t, err)
}

// storedInT returns the groups' offsets in the topic t. Unlike OffsetFetch, it does not hasten the pass.
func (k *kit) storedInT() map[string]offsetsOf {
	all := map[string]offsetsOf{}
	for p := range k.replicas {
		require.NoError(k.t, k.groups.EachCommittedOffset(int32(p), func(id string, o group.StoredOffset) {
			if o.Topic != "t" {
				return
			}
			if all[id] == nil {
				all[id] = offsetsOf{}
			}
			all[id][o.Partition] = o.Offset
		}))
	}
	return all
}

func (k *kit) fetchInT(groupID string, p int32) (cluster.Offset, error) {
	res, err := k.groups.FetchOffsets(k.t.Context(), groupID, group.OffsetFetchRequest{
		MemberEpoch: -1,
		Partitions:  []group.FetchPartition{{Topic: "t", Partition: p}},
	})
	if err != nil {
		return cluster.NoOffset, err
	}
	return res.Offsets[0].Offset, res.Offsets[0].Err
}

// growAndDelayThePass adds partitions to the topic t, and fails the first step for group g. The next is a second away.
func (k *kit) growAndDelayThePass(total int32) {
	k.of("g").fail(partition.ErrNotEnoughReplicas)
	k.w.apply(k.w.growth("t", total))
	k.wait(startOffsetsRetryPause / 10)
	k.of("g").fail(nil)
	require.Equal(k.t, offsetsOf{0: 5}, k.storedInT()["g"])
}

func TestWhichGroupsStartAddedPartitionsAtZero(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 2)
		k.w.topic("other", 1)
		k.stopped("stopped", "t")
		k.stopped("stopped elsewhere", "other")
		left := k.mustBeat("left", "m", 0, "t")
		require.NoError(t, k.commit("left", "t", 5, group.JoinResponse{MemberID: "m", Generation: left.MemberEpoch}))
		k.mustBeat("left", "m", group.LeaveEpoch)
		k.stable("classic", "t")
		k.mustBeat("consumer", "m", 0, "t")
		k.mustBeat("consumer elsewhere", "m", 0, "other")
		require.NoError(t, k.commit("flink", "t", 5, group.JoinResponse{}))
		joining := k.join(t.Context(), "joining", "", "t")
		joiningElsewhere := k.join(t.Context(), "joining elsewhere", "", "other")

		k.grow("t", 4)
		want := map[string]offsetsOf{
			"stopped":  {0: 5, 2: 0, 3: 0},
			"left":     {0: 5, 2: 0, 3: 0},
			"classic":  {2: 0, 3: 0},
			"consumer": {2: 0, 3: 0},
			"joining":  {2: 0, 3: 0},
			"flink":    {0: 5},
		}
		require.Equal(t, want, k.storedInT())
		joining.wait(t)
		joiningElsewhere.wait(t)
		require.NotContains(t, k.inMemory(), "stopped")

		k.mustBeat("newcomer", "m", 0, "t")
		offset, err := k.fetchInT("newcomer", 3)
		require.NoError(t, err)
		require.Equal(t, cluster.NoOffset, offset)
		k.restart()
		k.wait(time.Second)
		require.Equal(t, want, k.storedInT())
	})
}

func TestTheKeyTurnsStartOffsetsAndTheRebalanceOff(t *testing.T) {
	for on, want := range map[string]error{"true": group.ErrRebalanceInProgress, "false": nil} {
		bubble(t, func(t *testing.T, k *kit) {
			k.w.topic("t", 1)
			j := k.stable("g", "t")
			k.grow("t", 2)
			require.Equal(t, want != nil, len(k.storedInT()) > 0)
			require.ErrorIs(t, k.heartbeat("g", j), want)
		}, config.AddedPartitionsFromStartKey, on)
	}
}

func TestOffsetFetchWaitsForTheStartOffsets(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 1)
		k.stopped("g", "t")
		k.of("g").fail(partition.ErrNotEnoughReplicas)
		k.grow("t", 2)
		k.wait(time.Minute)
		_, err := k.fetchInT("g", 1)
		require.ErrorIs(t, err, group.ErrCoordinatorLoading)
		_, err = k.groups.FetchOffsets(t.Context(), "g", group.OffsetFetchRequest{MemberEpoch: -1, All: true})
		require.ErrorIs(t, err, group.ErrCoordinatorLoading)
		require.EqualValues(t, 5, k.committed("g", "t"), "an older partition")
		require.Equal(t, 1, strings.Count(k.log.String(), "groups wait for their offsets"))

		k.of("g").hold()
		k.of("g").fail(nil)
		k.wait(2 * startOffsetsRetryPause)
		_, err = k.fetchInT("g", 1)
		require.ErrorIs(t, err, group.ErrCoordinatorLoading, "appended, but not committed")
		fetch := start(func() (cluster.Offset, error) { return k.fetchInT("g", 1) })
		require.True(t, fetch.pending())
		k.of("g").let()
		require.Zero(t, fetch.wait(t))
	})
}

func TestOffsetFetchSeesAGrowthBeforeTheSubscriber(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 1)
		k.stopped("g", "t")
		defer k.w.lag()()
		k.w.apply(k.w.growth("t", 2))
		offset, err := k.fetchInT("g", 1)
		require.NoError(t, err)
		require.Zero(t, offset)
	})
}

// register begins a new session of this broker.
func (w *world) register() {
	w.apply(command.BrokerRegistered{ID: self})
	w.fence(false)
}

func (w *world) fence(fenced bool) {
	b, _ := w.Image().Broker(self)
	w.apply(command.BrokerState{ID: self, Epoch: b.Epoch, Fenced: fenced})
}

func TestANewCoordinatorMakesUpForARecentGrowth(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.register()
		k.w.topic("t", 1)
		k.stopped("g", "t")
		k.mustBeat("running", "m", 0, "t")
		for _, r := range k.replicas {
			k.resign(r)
		}
		k.grow("t", 2)
		k.wait(10 * time.Second)
		for _, r := range k.replicas {
			k.again(r)
		}
		offset, err := k.fetchInT("g", 1)
		require.NoError(t, err)
		require.Zero(t, offset)
		k.wait(time.Second)
		require.Equal(t, map[string]offsetsOf{"g": {0: 5, 1: 0}, "running": {1: 0}}, k.storedInT())
	})
}

func TestAnInheritedGrowthSparesAGroupThatJoinedAfterIt(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.register()
		k.w.topic("t", 1)
		k.grow("t", 2)
		k.mustBeat("newcomer", "m", 0, "t")
		k.wait(time.Second)
		k.resign(k.of("newcomer"))
		k.again(k.of("newcomer"))
		k.wait(time.Second)
		require.Empty(t, k.storedInT())
	})
}

// A broker that catches up cannot tell how old a growth is. Groups may have begun to read long after it.
func TestAGrowthFromBeforeALoadGivesNoOffsets(t *testing.T) {
	for name, afterGrowth := range map[string]func(*kit){
		"it is old":            func(k *kit) { k.wait(takeoverTime + time.Second) },
		"the broker restarted": func(k *kit) { k.w.register() },
		"the broker was fenced": func(k *kit) {
			k.w.fence(true)
			k.w.fence(false)
		},
		"the restart came in one step with it": func(k *kit) {
			deliver := k.w.lag()
			k.w.apply(k.w.growth("t", 3))
			k.w.register()
			k.groups.topics.get()
			deliver()
		},
	} {
		bubble(t, func(t *testing.T, k *kit) {
			k.w.register()
			k.w.topic("t", 1)
			k.stopped("g", "t")
			k.resign(k.of("g"))
			k.w.apply(k.w.growth("t", 2))
			afterGrowth(k)
			k.again(k.of("g"))
			k.wait(time.Second)
			require.Equal(t, offsetsOf{0: 5}, k.storedInT()["g"], name)
		})
	}
}

func TestAGroupThatNeverCommitsLosesItsStartOffsets(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		k.w.topic("other", 1)
		for _, id := range []string{"never", "elsewhere", "reset", "open"} {
			k.mustBeat(id, "m", 0, "t")
		}
		k.stopped("stopped", "t")
		k.grow("t", 3)
		commitZero := func(topic string, p int32) group.CommitRequest {
			partitions := []group.CommitPartition{{Topic: topic, Partition: p}}
			return group.CommitRequest{Generation: -1, Retention: -1, Partitions: partitions}
		}
		k.wait(time.Minute) // the members' sessions end
		_, err := k.groups.Commit(t.Context(), "elsewhere", commitZero("other", 0))
		require.NoError(t, err)
		_, err = k.groups.Commit(t.Context(), "reset", commitZero("t", 2))
		require.NoError(t, err)
		transaction := group.Transaction{ID: "id", ProducerID: 1}
		_, err = k.groups.CommitInTransaction(t.Context(), "open", transaction, commitZero("other", 0))
		require.NoError(t, err)
		k.restart()

		k.wait(4 * time.Minute)
		want := k.storedInT()
		require.Len(t, want, 5)
		k.wait(15 * time.Minute)
		delete(want, "never")
		require.Equal(t, want, k.storedInT())
	})
}

func TestACoordinatorThatStopsWithPendingStartOffsetsSaysSo(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 1)
		k.stopped("g", "t")
		k.growAndDelayThePass(2)
		k.resign(k.of("g"))
		require.Contains(t, k.log.String(), "some groups may lack offsets")
		_, err := k.fetchInT("g", 1)
		require.ErrorIs(t, err, group.ErrNotCoordinator)
	})
}

func TestStartOffsetsReplaceNoCommit(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		k.stopped("g", "t")
		k.growAndDelayThePass(4)
		at := func(p int32, o cluster.Offset) group.CommitRequest {
			partitions := []group.CommitPartition{{Topic: "t", Partition: p, Offset: o}}
			return group.CommitRequest{Generation: -1, Retention: -1, Partitions: partitions}
		}
		_, err := k.groups.Commit(t.Context(), "g", at(1, 7))
		require.NoError(t, err)
		_, err = k.groups.CommitInTransaction(t.Context(), "g", group.Transaction{ID: "id", ProducerID: 1}, at(2, 8))
		require.NoError(t, err)
		k.wait(2 * startOffsetsRetryPause)
		k.end(1, true)
		require.Equal(t, offsetsOf{0: 5, 1: 7, 2: 8, 3: 0}, k.storedInT()["g"])
	})
}

func TestThePassDoesNotUndoADeletion(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 1)
		k.stopped("g", "t")
		k.growAndDelayThePass(3)
		_, err := k.groups.DeleteOffsets(t.Context(), "g", group.OffsetDeleteRequest{
			Partitions: []group.PartitionName{{Topic: "t", Partition: 1}},
		})
		require.NoError(t, err)
		k.w.apply(k.w.growth("t", 4))
		k.wait(2 * startOffsetsRetryPause)
		require.Equal(t, offsetsOf{0: 5, 2: 0, 3: 0}, k.storedInT()["g"])
	})
}

func TestAGrowthDoesNotKeepAnAbandonedGroup(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 1)
		k.stopped("g", "t")
		k.wait(50 * time.Minute)
		k.grow("t", 2)
		require.Equal(t, offsetsOf{0: 5, 1: 0}, k.storedInT()["g"])
		k.wait(25 * time.Minute)
		require.Empty(t, k.storedInT())
	}, "offsets.retention.minutes", "60")
}

func TestNoStartOffsetsWhileAMirrorOrARecoveryMayBringSome(t *testing.T) {
	for name, set := range map[string]func(id cluster.TopicID, on bool) command.Record{
		"mirror": func(id cluster.TopicID, on bool) command.Record {
			change := command.ConfigChange{Key: config.MirrorNameKey, Value: "old"}
			if !on {
				change = command.ConfigChange{Key: config.MirrorNameKey, Delete: true}
			}
			return command.ConfigsChanged{Topic: id, Changes: []command.ConfigChange{change}}
		},
		"hold": func(id cluster.TopicID, on bool) command.Record {
			if on {
				return command.TopicHeld{Topic: id, Hold: cluster.HoldDeletion}
			}
			return command.TopicHeld{Topic: id}
		},
		"recovery": func(_ cluster.TopicID, on bool) command.Record { return command.RecoveryMarked{Running: on} },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, k *kit) {
				k.w.apply(image.Empty().BaseLevelRecords()...)
				id := k.w.topic("t", 1)
				k.stopped("g", "t")
				for _, records := range []func() []command.Record{
					func() []command.Record { return []command.Record{k.w.growth("t", 2), set(id, true)} },
					func() []command.Record { return []command.Record{k.w.growth("t", 3), set(id, false)} },
				} {
					k.w.apply(records()...)
					k.wait(time.Second)
				}
				k.growAndDelayThePass(4)
				k.w.apply(set(id, true))
				k.wait(2 * startOffsetsRetryPause)
				k.w.apply(set(id, false))
				k.grow("t", 5)
				require.Equal(t, offsetsOf{0: 5, 4: 0}, k.storedInT()["g"])
			})
		})
	}
}

func TestThePassTakesManyGroupsAndPartitionsInSteps(t *testing.T) {
	const groups, partitions = 600, 3000
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 1)
		wide := k.w.topic("wide", 1)
		k.stopped("wide", "wide")
		for i := range groups {
			id := fmt.Sprint("g", i)
			joined := k.mustBeat(id, "m", 0, "t")
			req := group.CommitRequest{MemberID: "m", Generation: joined.MemberEpoch, Retention: -1}
			for p := range int32(10) { // so that the search for groups takes several steps
				req.Partitions = append(req.Partitions, group.CommitPartition{Topic: "other", Partition: p})
			}
			req.Partitions = append(req.Partitions, group.CommitPartition{Topic: "t", Offset: 5})
			_, err := k.groups.Commit(t.Context(), id, req)
			require.NoError(t, err)
			k.mustBeat(id, "m", group.LeaveEpoch)
		}
		k.w.apply(k.w.growth("t", 2), k.w.growth("wide", partitions))
		synctest.Wait()
		require.NotEmpty(t, k.groups.growths.partitions(), "the pass pauses")
		require.NoError(t, k.commit("flink", "wide", 1, group.JoinResponse{}), "and other requests are served")

		k.wait(time.Second)
		require.Empty(t, k.groups.growths.partitions())
		stored := k.storedInT()
		require.Len(t, stored, groups)
		for id, offsets := range stored {
			require.Equal(t, offsetsOf{0: 5, 1: 0}, offsets, id)
		}
		inWide, err := k.groups.PartitionsWithProgress(t.Context(), "wide")
		require.NoError(t, err)
		require.Len(t, inWide, partitions)
		require.Equal(t, wide, inWide[0].Topic)
	})
}

func TestThePassEndsIfNoStepCanBeWritten(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 1)
		k.stopped("g", "t")
		k.of("g").fail(coordruntime.ErrTooLarge)
		k.grow("t", 2)
		require.Contains(t, k.log.String(), "raise max.message.bytes")
		_, err := k.fetchInT("g", 1)
		require.NoError(t, err)
	})
}
