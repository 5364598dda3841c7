package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/integration/kit/images"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

const ms = time.Millisecond

// broker is every port of broker 1, which hosts one replica.
type broker struct {
	Lease
	Disks
	Roles
	img        *image.Image
	follow     func(*image.Image, *image.Delta)
	shutdown   func(ctx context.Context) error
	quorumLost chan struct{}
	led        chan struct{}
	cutOff     bool
	handedOver bool
	backlog    time.Duration // how long the followers need
	paused     bool
}

func newBroker(t *testing.T, leader cluster.BrokerID, isr ...cluster.BrokerID) (*broker, HandoverConfig) {
	b := &broker{quorumLost: make(chan struct{}), led: make(chan struct{})}
	id := b.TopicPartition().Topic
	b.img = images.Of(t,
		command.ControllerStarted{Node: 2},
		command.BrokerRegistered{ID: 2},
		command.BrokerState{ID: 2, Epoch: 1},
		command.TopicCreated{ID: id, Name: "t", Partitions: 1},
		command.PartitionsAdded{
			Topic:      id,
			Total:      1,
			Partitions: []command.NewPartition{{Leader: leader, Replicas: []cluster.BrokerID{1, 2}, ISR: isr}},
		},
	)
	return b, HandoverConfig{
		Self:     1,
		Metadata: b,
		Replicas: slices.Values([]Replica{b}),
		Roles:    b,
		Disks:    b,
		Logger:   slog.New(slog.DiscardHandler),
	}
}

func (b *broker) Image() *image.Image                { return b.img }
func (b *broker) CatchUp(context.Context) error      { return nil }
func (b *broker) HandOver(context.Context)           { b.handedOver = true }
func (b *broker) Shutdown(ctx context.Context) error { return b.shutdown(ctx) }
func (b *broker) Leads(cluster.TopicPartition) bool  { return !b.cutOff }
func (b *broker) HeartbeatNow()                      {}
func (b *broker) Topic() string                      { return "t" }
func (b *broker) TopicPartition() cluster.TopicPartition {
	return cluster.TopicPartition{Topic: cluster.TopicID{1}}
}
func (b *broker) Status() partition.Status            { return partition.Status{} }
func (b *broker) AwaitQuorumLoss(ctx context.Context) { await(ctx, b.quorumLost) }

func (b *broker) AwaitLeadership(ctx context.Context, _ cluster.TopicPartition) bool {
	return await(ctx, b.led)
}

func (b *broker) AwaitBacklog(ctx context.Context) (resume func()) {
	b.paused = true
	chans.Sleep(ctx, b.backlog)
	return func() { b.paused = false }
}

func (b *broker) Subscribe(fn func(*image.Image, *image.Delta)) func() {
	b.follow = fn
	return func() {}
}

func await(ctx context.Context, c chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}

func TestAStopServesClientsUntilTheyHaveTurnedAway(t *testing.T) {
	for sendsFor, want := range map[time.Duration]time.Duration{
		0:           clientIdleThreshold,
		200 * ms:    3 * clientIdleThreshold,
		time.Second: clientDrainTimeout,
	} {
		synctest.Test(t, func(t *testing.T) {
			b, cfg := newBroker(t, 2, 1, 2)
			b.shutdown = func(context.Context) error { return nil }
			var requests RequestCounter
			for at := 7 * ms; at < sendsFor; at += 10 * ms {
				defer time.AfterFunc(at, requests.Count).Stop()
			}
			began := time.Now()
			HandOver(t.Context(), cfg, b, &requests, b)
			require.Equal(t, want, time.Since(began))
			require.True(t, b.handedOver)
		})
	}
}

func TestABacklogLeavesTheControllerTwoSeconds(t *testing.T) {
	for backlog, want := range map[time.Duration]time.Duration{0: 0, 3 * time.Second: 3 * time.Second, time.Hour: 4 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			b, cfg := newBroker(t, 1, 1, 2)
			b.backlog = backlog
			began := time.Now()
			b.shutdown = func(ctx context.Context) error {
				require.Equal(t, want, time.Since(began))
				require.True(t, b.paused, "until the leaders have moved")
				<-ctx.Done()
				return ctx.Err()
			}
			ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
			defer cancel()
			HandOver(ctx, cfg, b, &RequestCounter{}, b)
			require.Equal(t, min(want+resignTimeout, 6*time.Second), time.Since(began))
			require.False(t, b.paused)
		})
	}
}

func TestStopWithoutAControllerEndsWithTheQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, cfg := newBroker(t, 2, 1, 2)
		began := time.Now()
		time.AfterFunc(time.Second, func() { close(b.quorumLost) })
		b.shutdown = func(ctx context.Context) error {
			<-ctx.Done()
			return errors.New("no controller")
		}
		HandOver(t.Context(), cfg, b, &RequestCounter{}, b)
		require.Equal(t, time.Second, time.Since(began))
		require.False(t, b.handedOver)
	})
}

func TestRequestWaitsForARoleOnlyJustAfterAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, cfg := newBroker(t, 1, 1, 2)
		s := NewLeadership(cfg)
		defer s.Follow(b)()
		expect := func(leads bool, took time.Duration) {
			t.Helper()
			began := time.Now()
			require.Equal(t, leads, s.AwaitRole(b.TopicPartition()))
			require.Equal(t, took, time.Since(began))
		}
		expect(false, 0)
		b.follow(b.img, nil)
		expect(false, roleChangeTimeout)
		expect(false, 0)
		b.follow(b.img, nil)
		time.AfterFunc(ms/2, func() { close(b.led) })
		expect(true, ms/2)
		b.cutOff = true
		expect(false, 0)
	})
}

func TestReadyNeedsALeaseAndEveryISR(t *testing.T) {
	b, cfg := newBroker(t, 2, 2)
	s := NewLeadership(cfg)
	defer s.Follow(b)()
	expect := func(want bool, leader cluster.BrokerID, isr ...cluster.BrokerID) {
		t.Helper()
		other, _ := newBroker(t, leader, isr...)
		b.img = other.img
		ready, reasons := s.Ready()
		require.Equal(t, want, ready, reasons)
	}
	expect(false, 2, 2)
	expect(true, 2, 1, 2)
	expect(true, 2, 2)   // only the first catch-up counts
	b.follow(b.img, nil) // the image does not show this broker as active
	expect(false, 2, 2)
	b.cutOff = true
	expect(true, 2, 1, 2)
	expect(false, 1, 1, 2)
}
