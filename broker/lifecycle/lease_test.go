package lifecycle

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const session = 9 * time.Second

// Broker 1 leads the first two.
var (
	replicated   = cluster.TopicPartition{Topic: cluster.TopicID{1}}
	unreplicated = cluster.TopicPartition{Topic: cluster.TopicID{1}, Partition: 1}
	followed     = cluster.TopicPartition{Topic: cluster.TopicID{1}, Partition: 2}
)

// fakeCluster is a controller whose answers take a second, and two other brokers.
type fakeCluster struct {
	fakeController
	img      *image.Image
	elected  chan struct{}
	failed   chan error
	vouching []cluster.BrokerID
	dead     map[cluster.BrokerID]time.Time
	heard    bool
	delay    time.Duration // of the witnesses' answers
	hung     atomic.Bool   // the broker's disk
	log      strings.Builder
}

func (c *fakeCluster) Image() *image.Image { return c.img }

func (c *fakeCluster) Controller() (cluster.BrokerID, <-chan struct{}) { return 2, c.elected }

func (c *fakeCluster) LeaseWitnesses(
	ctx context.Context, _ time.Duration, report func([]cluster.BrokerID, map[cluster.BrokerID]time.Time, bool),
) {
	c.mu.Lock()
	vouching, dead, heard, delay := c.vouching, c.dead, c.heard, c.delay
	c.mu.Unlock()
	if chans.Sleep(ctx, delay) {
		report(vouching, dead, heard)
	}
}

func (c *fakeCluster) disks() cluster.Condition {
	if c.hung.Load() {
		return cluster.Unhealthy
	}
	return cluster.Healthy
}

func (c *fakeCluster) Submit(ctx context.Context, req request.Request) (request.Result, error) {
	defer time.Sleep(time.Second)
	return c.fakeController.Submit(ctx, req)
}

// withLease runs test when the first heartbeat has just been answered.
func withLease(t *testing.T, test func(*testing.T, *fakeCluster, *Lifecycle)) {
	withFeaturesAndLease(t, nil, test)
}

func withFeaturesAndLease(
	t *testing.T, features map[string]request.FeatureRange, test func(*testing.T, *fakeCluster, *Lifecycle),
) {
	on := func(ids ...cluster.BrokerID) command.NewPartition {
		return command.NewPartition{Leader: ids[0], Replicas: ids, ISR: ids, Dirs: make([]cluster.DirectoryID, len(ids))}
	}
	img := images.Of(t,
		command.ControllerStarted{Node: 2},
		command.BrokerRegistered{ID: 2},
		command.BrokerState{ID: 2, Epoch: 1},
		command.TopicCreated{ID: replicated.Topic, Name: "t", Partitions: 3},
		command.PartitionsAdded{
			Topic:      replicated.Topic,
			Total:      3,
			Partitions: []command.NewPartition{on(1, 2, 3), on(1), on(2, 1)},
		},
	)
	synctest.Test(t, func(t *testing.T) {
		c := &fakeCluster{img: img, elected: make(chan struct{}), failed: make(chan error, 1)}
		l := Start(Config{
			Submit:         c,
			Cluster:        c,
			Registration:   request.RegisterBroker{Broker: 1, Features: features},
			HeartbeatEvery: session - time.Second,
			RequestTimeout: session / 2,
			Activate:       func(cluster.BrokerEpoch) {},
			AppliedIndex:   func() uint64 { return 42 },
			OfflineDirs:    func() []cluster.DirectoryID { return nil },
			Disks:          c.disks,
			Failed:         func(err error) { c.failed <- err },
			Logger:         slog.New(slog.NewTextHandler(&c.log, nil)),
		})
		defer l.Close()
		require.False(t, l.Leads(replicated))
		require.NoError(t, l.WaitPhase(t.Context(), Running))
		test(t, c, l)
	})
}

func requireLeadsThroughout(t *testing.T, l *Lifecycle, want bool) {
	for range 500 {
		require.Equal(t, want, l.Leads(replicated))
		time.Sleep(session / 100)
	}
}

func TestLeaseCountsFromTheSending(t *testing.T) {
	withLease(t, func(t *testing.T, c *fakeCluster, l *Lifecycle) {
		require.False(t, l.Leads(followed))
		require.Zero(t, testing.AllocsPerRun(10, func() { l.Leads(replicated) }))
		c.set(func() { c.down = request.ErrNotController })
		time.Sleep(session - time.Second - 1)
		require.True(t, l.Leads(replicated))
		time.Sleep(time.Nanosecond)
		requireLeadsThroughout(t, l, false)
		require.True(t, l.Leads(unreplicated))
		c.set(func() { c.down = nil })
		time.Sleep(4 * time.Second)
		requireLeadsThroughout(t, l, true)
	})
}

// F6. The times count from the sending of the last answered heartbeat.
func TestLeaseEndsWithTheContact(t *testing.T) {
	const ms = time.Millisecond
	for name, row := range map[string]struct {
		vouched               bool
		from, to, delay, ends time.Duration
	}{
		"no contact":                    {ends: config.SilenceTimeout},
		"contact for a while":           {to: 5100 * ms, ends: 7000 * ms},
		"contact beyond the session":    {to: time.Hour, ends: session},
		"contact after the lease ended": {from: 3900 * ms, to: time.Hour, ends: config.SilenceTimeout},
		"witnesses":                     {vouched: true, to: 12100 * ms, ends: 14000 * ms},
		"late witnesses":                {vouched: true, to: 12100 * ms, delay: 1400 * ms, ends: 14000 * ms},
		"late contact":                  {to: 5100 * ms, delay: 1400 * ms, ends: 7000 * ms},
		"contact answered too late":     {to: time.Hour, delay: 1600 * ms, ends: config.SilenceTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			withFeaturesAndLease(t, map[string]request.FeatureRange{config.SilenceFeature: {}},
				func(t *testing.T, c *fakeCluster, l *Lifecycle) {
					for at := time.Second; at < 2*session; at += 100 * ms {
						c.set(func() {
							c.down, c.heard, c.vouching = request.ErrNotController, row.from <= at && at < row.to, nil
							c.delay = row.delay
							if row.vouched && c.heard {
								c.heard, c.vouching = false, []cluster.BrokerID{2, 3}
							}
						})
						require.Equal(t, at < row.ends, l.Leads(replicated), at)
						require.Equal(t, at < session, l.healthToReport() == cluster.Healthy, at)
						time.Sleep(100 * ms)
					}
				})
		})
	}
}

func TestWitnessesStandInForTheController(t *testing.T) {
	withLease(t, func(t *testing.T, c *fakeCluster, l *Lifecycle) {
		require.False(t, l.LeadsWithoutController(replicated), "the lease is valid")
		c.set(func() {
			c.down, c.vouching, c.dead = request.ErrNotController, []cluster.BrokerID{2},
				map[cluster.BrokerID]time.Time{3: time.Now()}
		})
		requireLeadsThroughout(t, l, true)
		require.True(t, l.LeadsWithoutController(replicated))
		require.False(t, l.LeadsWithoutController(followed))
		c.set(func() { c.vouching = nil })
		time.Sleep(session / 2)
		require.False(t, l.LeadsWithoutController(replicated))
		requireLeadsThroughout(t, l, false)
		// Broker 2 may have led before it died.
		c.set(func() { c.dead = map[cluster.BrokerID]time.Time{2: time.Now(), 3: c.dead[3]} })
		requireLeadsThroughout(t, l, false)
	})
}

func TestLapsesAreLoggedAndCounted(t *testing.T) {
	withLease(t, func(t *testing.T, c *fakeCluster, l *Lifecycle) {
		c.set(func() { c.down, c.vouching = request.ErrNotController, []cluster.BrokerID{2} })
		time.Sleep(3 * session)
		require.Zero(t, l.LeaseLapses(), "the other broker vouches")
		c.set(func() { c.vouching = nil })
		time.Sleep(3 * session)
		require.EqualValues(t, 1, l.LeaseLapses())

		c.set(func() { c.down, c.beats = nil, nil })
		time.Sleep(session)
		c.set(func() {
			require.True(t, c.beats[0].OnlyLate)
			require.False(t, c.beats[1].OnlyLate)
			c.down = request.ErrNotController
		})
		time.Sleep(2 * session)
		require.EqualValues(t, 2, l.LeaseLapses())
		require.NoError(t, l.Close())
		require.Equal(t, 2, strings.Count(c.log.String(), "lease lapsed"))
		require.Equal(t, 1, strings.Count(c.log.String(), "lease renewed"))
	})
}

func TestNewControllerHearsAtOnceAndMayEndTheBroker(t *testing.T) {
	withLease(t, func(t *testing.T, c *fakeCluster, _ *Lifecycle) {
		c.set(func() { c.down = request.ErrStaleBrokerEpoch })
		began := time.Now()
		close(c.elected)
		require.ErrorIs(t, <-c.failed, ErrNodeIDTaken)
		require.Equal(t, time.Second, time.Since(began))
	})
}

func TestOnlyAnswersConfirmALease(t *testing.T) {
	withLease(t, func(t *testing.T, c *fakeCluster, l *Lifecycle) {
		require.True(t, l.LeadsConfirmed(replicated))
		require.False(t, l.LeadsConfirmed(followed))
		c.set(func() { c.down, c.vouching = request.ErrNotController, []cluster.BrokerID{2, 3} })
		time.Sleep(2 * session)
		require.True(t, l.LeadsConfirmed(replicated))
		c.set(func() { c.vouching, c.dead = []cluster.BrokerID{2}, map[cluster.BrokerID]time.Time{3: time.Now()} })
		time.Sleep(session)
		require.True(t, l.Leads(replicated))
		require.False(t, l.LeadsConfirmed(replicated))
		require.True(t, l.LeadsConfirmed(unreplicated))
	})
}

func TestOlderAnswersShortenNoLease(t *testing.T) {
	withLease(t, func(t *testing.T, c *fakeCluster, l *Lifecycle) {
		c.set(func() { c.down, c.vouching = request.ErrNotController, []cluster.BrokerID{2, 3} })
		time.Sleep(2 * session)
		longAgo := time.Now().Add(-session)
		l.renewLease(longAgo, session)
		require.True(t, l.LeadsConfirmed(replicated), "after a late heartbeat")
		s := l.lease.Load()
		require.Equal(t, s, s.extendedByPeerConfirmations(longAgo, c.vouching, map[cluster.BrokerID]time.Time{3: longAgo}))
	})
}

// F5.
func TestLateAnswersDoNotReviveADroppedLease(t *testing.T) {
	withLease(t, func(t *testing.T, c *fakeCluster, l *Lifecycle) {
		c.set(func() { c.down, c.vouching, c.delay = request.ErrNotController, []cluster.BrokerID{2, 3}, session/5 })
		requireLeadsThroughout(t, l, true)
		c.hung.Store(true)
		l.DisksChanged()
		requireLeadsThroughout(t, l, false)
	})
}
