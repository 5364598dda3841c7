package replication

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/broker/partition"
	"strandline/internal/cluster"
)

// R4 holds on each way on which a position reaches the leader.
func TestUnsyncedRecordsAreNeverAcknowledged(t *testing.T) {
	for name, event := range map[string]func(w *world, leader, follower *replica){
		"new leader epoch": func(_ *world, leader, follower *replica) {
			leader.become(1, 1)
			follower.become(1, 1)
		},
		"new address": func(w *world, _, _ *replica) {
			w.one.listen("one:9999")
			w.two.BrokersChanged()
		},
		"new connection": func(w *world, _, _ *replica) { w.net.Reset("one", "two") },
		"new log start": func(w *world, _, follower *replica) {
			w.two.followers[follower.TopicPartition()].onLogStart(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, nil, func(w *world) {
				synced := make(chan struct{})
				leader, follower := w.pair(0, func(_, f *replica) { f.synced = synced })
				leader.write(10)
				event(w, leader, follower)
				pass(time.Second)
				require.EqualValues(w, 1, follower.LogEndOffset())
				require.Zero(w, leader.HighWatermark())
				close(synced)
				pass(time.Second)
				w.same(leader, follower)
			})
		})
	}
}

// The topic begins to demand syncs while the leader holds the follower's position.
func TestAPositionIsNotRenewedWhileItIsUnsynced(t *testing.T) {
	simulate(t, nil, func(w *world) {
		var unsynced atomic.Bool
		var requests atomic.Int64
		synced := make(chan struct{})
		_, follower := w.pair(0, func(l, f *replica) {
			l.onRequest = func(partition.ReadRequest) { requests.Add(1) }
			f.synced = synced
			f.onPosition = func(at *partition.FetchPosition) { at.Unsynced = unsynced.Load() }
		})
		requests.Store(0)
		unsynced.Store(true)
		w.two.followers[follower.TopicPartition()].onLogStart(nil)
		synctest.Wait()
		w.net.Reset("one", "two")
		pass(time.Second)
		require.Zero(w, requests.Load())
		unsynced.Store(false)
		close(synced)
		synctest.Wait()
		require.Positive(w, requests.Load())
	})
}

func TestAReplicaThatIsOpenedAgainInTheSameEpochGetsTheRecords(t *testing.T) {
	simulate(t, nil, func(w *world) {
		leader, old := w.pair(0, nil)
		require.NoError(w, old.Close(true))
		reopened := w.two.open(0)
		reopened.become(1, 0)
		leader.write(10)
		pass(time.Second)
		w.same(leader, reopened)
	})
}

func TestAnUnregisteredBrokerAcknowledgesNothing(t *testing.T) {
	unregistered := func(c *Config) { c.BrokerEpoch = func() cluster.BrokerEpoch { return cluster.NoBrokerEpoch } }
	simulate(t, unregistered, func(w *world) {
		leader, _ := w.pair(0, nil)
		leader.write(10)
		pass(time.Second)
		require.Zero(w, leader.HighWatermark())
	})
}

func TestAFollowerTriesTheTierBeforeItsFirstFetch(t *testing.T) {
	simulate(t, nil, func(w *world) {
		restarts := 0
		w.pair(0, func(_, f *replica) {
			f.prefers = true
			f.onTier = func(context.Context) error {
				restarts++
				return nil
			}
		})
		require.Equal(w, 1, restarts)
	})
}

// loggedReplica notes how it is asked to change, and ends one offset later each time.
type loggedReplica struct {
	Partition
	position partition.FetchPosition
	leads    bool
	changes  []string
}

func (r *loggedReplica) change(what ...any) error {
	r.changes = append(r.changes, fmt.Sprint(what...))
	r.position.Offset++
	return nil
}

func (r *loggedReplica) FetchPosition() (partition.FetchPosition, bool) { return r.position, !r.leads }

func (r *loggedReplica) ShouldRestartFromTier() bool { return false }

func (r *loggedReplica) AppendFetched(partition.Fetched) error { return r.change("append") }

func (r *loggedReplica) TruncateToLeader(epoch cluster.LeaderEpoch, d partition.Divergence) error {
	return r.change("truncate to ", d.EndOffset, " in epoch ", epoch)
}

func (r *loggedReplica) RestartAtLogStart(epoch cluster.LeaderEpoch, start cluster.Offset) error {
	return r.change("restart at ", start, " in epoch ", epoch)
}

func (r *loggedReplica) RestartFromTier(_ context.Context, epoch cluster.LeaderEpoch) error {
	return r.change("restart from the tier in epoch ", epoch)
}

// loneFollower returns a follower of leader epoch 3 that no fetch loop drives.
func loneFollower(ctx context.Context) (*follower, *loggedReplica) {
	r := &loggedReplica{position: partition.FetchPosition{LeaderEpoch: 3}}
	fo := &follower{
		replica:   r,
		epoch:     3,
		position:  r.position,
		ctx:       ctx,
		applyLock: make(chan struct{}, 1),
		fetcher:   &fetcher{m: &Manager{tierSlots: make(chan struct{}, 1)}},
	}
	return fo, r
}

func TestEachAnswerChangesTheReplicaInOneWay(t *testing.T) {
	diverging := &partition.Divergence{EndOffset: 5}
	for name, c := range map[string]struct {
		refusal   error
		diverging *partition.Divergence
		want      []string
	}{
		"records":               {nil, nil, []string{"append"}},
		"divergence":            {nil, diverging, []string{"truncate to 5 in epoch 3"}},
		"out of range":          {kerr.OffsetOutOfRange, nil, []string{"restart at 9 in epoch 3"}},
		"only in the tier":      {kerr.OffsetMovedToTieredStorage, nil, []string{"restart from the tier in epoch 3"}},
		"the leader is failing": {kerr.KafkaStorageError, nil, nil},
		"the epoch is over":     {kerr.FencedLeaderEpoch, diverging, nil},
	} {
		answer := partitionResponse{
			Fetched:   partition.Fetched{LogStartOffset: 9},
			refusal:   c.refusal,
			diverging: c.diverging,
		}
		ctx, cancel := context.WithCancel(t.Context())
		fo, r := loneFollower(ctx)
		err := fo.apply(&answer)
		require.Equal(t, c.want, r.changes, name)
		require.Equal(t, c.want == nil, err != nil, name)
		require.Empty(t, fo.fetcher.m.tierSlots, name)

		cancel()
		require.ErrorIs(t, fo.apply(&answer), errNotFollowing, name)
		require.Equal(t, c.want, r.changes, "%s: a follower that was replaced changes nothing (R1)", name)
	}
}

// The old leader would take the position for an acknowledgement of its own records.
func TestAFollowerTakesNoPositionOfAnotherRole(t *testing.T) {
	fo, r := loneFollower(t.Context())
	require.NoError(t, fo.refreshPosition())
	r.leads = true
	require.ErrorIs(t, fo.refreshPosition(), errNotFollowing)
	r.leads = false
	r.position = partition.FetchPosition{LeaderEpoch: 4, Offset: 9}
	require.ErrorIs(t, fo.refreshPosition(), errNotFollowing)
	require.Zero(t, fo.position.Offset)
	require.False(t, fo.startWithoutWaiting())
}
