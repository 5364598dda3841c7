package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/internal/expiry/expirytest"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/location"
)

func TestChangesOfProtectedTopicsAreSavedAtOnce(t *testing.T) {
	k, img := NewWriter(Config{MaySupersede: supersedeAny, Expiry: expirytest.Clock(time.Now)}), image.Empty()
	schedules := func(records ...command.Record) bool {
		next, delta, err := img.Apply(image.Position{Index: img.Index() + 1, Term: 1},
			command.Command{Level: command.Level, ControllerEpoch: 1, Sequence: img.Index(), Records: records})
		require.NoError(t, err)
		img = next
		k.MetadataChanged(img, delta)
		select {
		case <-k.snapshotDue:
			return true
		default:
			return false
		}
	}
	create := func(name string, configs map[string]string) bool {
		id, one := cluster.TopicID{name[0]}, []cluster.BrokerID{1}
		return schedules(command.TopicCreated{ID: id, Name: name, Partitions: 1, Configs: configs}, command.PartitionsAdded{
			Topic:      id,
			Total:      1,
			Partitions: []command.NewPartition{{Leader: 1, Replicas: one, ISR: one, Dirs: make([]cluster.DirectoryID, 1)}},
		})
	}
	alter := func(key, value string) bool {
		return schedules(command.ConfigsChanged{
			Kind:    request.TopicResource,
			Topic:   cluster.TopicID{'t'},
			Changes: []command.ConfigChange{{Key: key, Value: value}},
		})
	}
	alterDefault := func(value string) bool {
		return schedules(command.ConfigsChanged{
			Kind:    request.BrokerResource,
			Broker:  cluster.NoBroker,
			Changes: []command.ConfigChange{{Key: "log.retention.ms", Value: value}},
		})
	}
	require.False(t, schedules(command.ControllerStarted{Node: 1}, command.ClusterCreated{ClusterID: "c"},
		command.BrokerRegistered{ID: 1}))
	require.False(t, create("t", nil))
	require.False(t, alter("retention.bytes", "5"))
	require.False(t, alterDefault("5"))

	require.True(t, alter(config.ProtectionKey, "true"))
	require.True(t, alter("retention.bytes", "-1"))
	require.True(t, alterDefault("-1"))
	require.True(t, create("u", map[string]string{config.ProtectionKey: "true"}))
}

func TestNoErrorAdvisesARecoveryJustAfterOne(t *testing.T) {
	id, one := cluster.TopicID{1}, []cluster.BrokerID{1}
	offline := command.TopicHeld{Topic: id, Hold: cluster.HoldOffline}
	online := command.TopicHeld{Topic: id, Hold: cluster.HoldDeletion}
	for name, steps := range map[string][]command.Record{
		"a whole cluster": {command.RecoveryMarked{Running: true}, offline, online, command.RecoveryMarked{}},
		"a chosen topic":  {offline, online},
	} {
		w := NewWriter(Config{MaySupersede: supersedeAny, Expiry: expirytest.Clock(time.Now)})
		img := image.Empty()
		apply := func(records ...command.Record) {
			next, delta, err := img.Apply(image.Position{Index: img.Index() + 1, Term: 1},
				command.Command{Level: command.Level, ControllerEpoch: 1, Sequence: img.Index(), Records: records})
			require.NoError(t, err, name)
			img = next
			w.MetadataChanged(img, delta)
		}
		apply(command.ControllerStarted{Node: 1}, command.ClusterCreated{ClusterID: "c"}, command.BrokerRegistered{ID: 1},
			command.TopicCreated{ID: id, Name: "t", Partitions: 1}, command.PartitionsAdded{
				Topic:      id,
				Total:      1,
				Partitions: []command.NewPartition{{Leader: 1, Replicas: one, ISR: one, Dirs: make([]cluster.DirectoryID, 1)}},
			})
		apply(img.BaseLevelRecords()...)
		w.series = map[Series]*seriesState{
			SnapshotSeries: {err: location.ErrOwnedByOtherCluster}, 0: {err: ErrRecovering}, 1: {err: errUnread},
		}
		for _, step := range steps {
			require.Error(t, w.series[0].err, name)
			require.Empty(t, w.snapshotDue, name)
			apply(step)
		}
		require.NoError(t, w.series[SnapshotSeries].err, name)
		require.NoError(t, w.series[0].err, name)
		require.ErrorIs(t, w.series[1].err, errUnread, name)
		require.Len(t, w.snapshotDue, 1, name)
	}
}

func TestACoordinatorThatLoadsIsNoFailureAtFirst(t *testing.T) {
	w := NewWriter(Config{
		MaySupersede: supersedeAny,
		Expiry:       expirytest.Clock(time.Now),
		Queues:       func(int32, func(group.StoredQueue)) error { return group.ErrCoordinatorLoading },
	})
	var s seriesState
	_, loading := w.readContent(0, &s)
	start := time.Unix(1000, 0)
	require.False(t, s.record(loading, start))
	require.False(t, s.record(loading, start.Add(time.Second)))
	require.NoError(t, s.err)

	require.True(t, s.record(loading, start.Add(saveInterval)), "a load that never ends is a failure")
	require.ErrorIs(t, s.err, group.ErrCoordinatorLoading)
	require.Equal(t, start, s.failingSince)

	require.False(t, s.record(nil, start.Add(2*saveInterval)))
	require.False(t, s.record(loading, start.Add(3*saveInterval)), "each load has its own grace")
	require.NoError(t, s.err)
	require.True(t, s.record(ErrRecovering, start.Add(3*saveInterval)), "other errors have none")
}

func TestTheOrdinaryWaitForTheClaimIsNoFailure(t *testing.T) {
	var s seriesState
	start := time.Unix(1000, 0)
	require.False(t, s.record(location.ErrAwaitsClaim, start))
	require.False(t, s.record(location.ErrAwaitsClaim, start.Add(saveInterval)))
	require.NoError(t, s.err)
	require.True(t, s.record(location.ErrClaimUncertain, start.Add(2*saveInterval)))
}

func TestAWriterThatIsBehindBeginsAnEpoch(t *testing.T) {
	first := ObjectName{}.next(100)
	again := first.next(100)
	require.Equal(t, ObjectName{Sequence: first.Sequence + 1}, again)
	require.Equal(t, ObjectName{Sequence: 101 << sequenceCounterBits}, again.next(101))
	require.Equal(t, ObjectName{Epoch: 1, Sequence: 99 << sequenceCounterBits}, again.next(99))
}
