package replication

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// trio returns the replicas of brokers 1 to 3. Broker 1 leads, and min ISR is 2.
func (w *world) trio() []*replica {
	replicas := []*replica{w.one.open(0), w.two.open(0), w.start(3, "three", "ours").open(0)}
	w.assign(replicas, 0, 1, 2, 3)
	return replicas
}

// assign gives the replicas a new ISR, whose first member leads. No time passes.
func (w *world) assign(replicas []*replica, epoch cluster.LeaderEpoch, isr ...cluster.BrokerID) {
	for _, r := range replicas {
		_, err := r.BeginRole(partition.Leadership{
			Leader:         isr[0],
			LeaderEpoch:    epoch,
			PartitionEpoch: r.Role().PartitionEpoch + 1,
			Replicas:       []cluster.BrokerID{1, 2, 3},
			ISR:            isr,
			MinISR:         2,
		})
		require.NoError(w, err)
		r.b.RoleChanged(r)
	}
	synctest.Wait()
}

func (r *replica) latest() (cluster.Offset, error) {
	found, err := r.ListOffset(r.b.w.Context(), partition.ListOffsetRequest{
		Timestamp:          partition.LatestTimestamp,
		Replica:            cluster.NoBroker,
		CurrentLeaderEpoch: cluster.NoLeaderEpoch,
	})
	return found.Offset, err
}

func TestABatchTakesOneRoundTripToEachFollower(t *testing.T) {
	simulate(t, nil, func(w *world) {
		r := w.trio()
		fetches := func() int { return r[1].b.counted("fetches") + r[2].b.counted("fetches") }
		before := fetches()
		for range 20 {
			r[0].write(10)
			require.True(w, r[0].committed())
			pass(longLinger - time.Millisecond)
		}
		require.Equal(w, before+2*20, fetches())
		pass(time.Millisecond) // one follower's fetch raised the high watermark, and the other's was waiting
		w.same(r[0], r[1])
		w.same(r[0], r[2])
	})
}

func TestAFollowerThatServesConsumersGetsTheWatermarkSoon(t *testing.T) {
	simulate(
		t,
		func(c *Config) { c.ServesConsumers = func(id cluster.BrokerID) bool { return id == 2 } },
		func(w *world) {
			r := w.trio()
			for range 10 {
				r[0].write(10)
				pass(shortLinger)
				require.True(w, r[1].committed())
				require.False(w, r[2].committed())
			}
		},
	)
}

// Each event ends a long linger that has begun, and keeps later ones short.
func TestTheWatermarkFollowsSoon(t *testing.T) {
	for name, c := range map[string]struct {
		event  func(*world, []*replica)
		within time.Duration
	}{
		"controlled shutdown": {func(w *world, _ []*replica) { w.one.BeginShutdown() }, 0},
		"at min ISR":          {func(w *world, r []*replica) { w.assign(r, 0, 1, 2) }, shortLinger},
		"bucket topic": {func(_ *world, r []*replica) {
			bucket := map[string]string{config.WritePathKey: config.WritePathBucket}
			r[0].SetConfig(config.EffectiveTopic(config.Layers{Topic: bucket}))
		}, shortLinger},
	} {
		simulate(t, nil, func(w *world) {
			r := w.trio()
			r[0].write(10)
			c.event(w, r)
			for range 3 {
				pass(c.within)
				require.True(w, r[1].committed() && r[2].committed(), name)
				r[0].write(10)
			}
		})
	}
}

func TestALogStartDoesNotWaitWithTheWatermark(t *testing.T) {
	simulate(t, nil, func(w *world) {
		r := w.trio()
		r[0].write(10)
		began := time.Now()
		_, err := r[0].DeleteRecords(w.Context(), 1)
		require.NoError(w, err)
		require.LessOrEqual(w, time.Since(began), shortLinger)
	})
}

func TestAnOverdueAlarmIsNotPostponed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fired := make(chan time.Time, 1)
		began := time.Now()
		// The runtime is a millisecond late with this timer.
		s := &session{alarmAt: began, alarm: time.AfterFunc(time.Millisecond, func() { fired <- time.Now() })}
		s.scheduleWakeLocked(began.Add(longLinger))
		require.Equal(t, time.Millisecond, (<-fired).Sub(began))
	})
}

func TestANewLeaderWaitsForNoLinger(t *testing.T) {
	for name, isr := range map[string][]cluster.BrokerID{"failover": {2, 3}, "preferred election": {2, 3, 1}} {
		simulate(t, nil, func(w *world) {
			r := w.trio()
			r[0].write(10)
			w.assign(r[1:2], 1, isr...)
			_, err := r[1].latest()
			require.ErrorIs(w, err, partition.ErrOffsetNotAvailable, "%s: clients see no older offset", name)
			for _, id := range isr[1:] {
				w.assign(r[id-1:id], 1, isr...)
			}
			latest, err := r[1].latest()
			require.NoError(w, err, name)
			require.EqualValues(w, 1, latest, name)
		})
	}
}

func TestANewLeaderBelowMinISRServesWhatWasCommitted(t *testing.T) {
	simulate(t, nil, func(w *world) {
		r := w.trio()
		w.assign(r, 0, 1, 2)
		r[0].write(10)
		pass(shortLinger)
		w.assign(r[1:2], 1, 2)
		latest, err := r[1].latest()
		require.NoError(w, err)
		require.EqualValues(w, 1, latest)
	})
}
