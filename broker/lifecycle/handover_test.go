package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/wire"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const ms = time.Millisecond

// broker is every port of broker 1, which hosts one replica with one record.
type broker struct {
	Lease
	Disks
	Roles
	img        *image.Image
	follow     func(*image.Image, *image.Delta)
	mark       atomic.Int64
	waiter     atomic.Pointer[partition.Waiter]
	shutdown   func(ctx context.Context) error
	quorumLost chan struct{}
	led        chan struct{}
	cutOff     bool
	handedOver bool
	handovers  bool // the controller has leaders pause
}

func newBroker(t *testing.T, leader cluster.BrokerID, isr ...cluster.BrokerID) (*broker, HandoverConfig) {
	b := &broker{quorumLost: make(chan struct{}), led: make(chan struct{})}
	id := b.TopicPartition().Topic
	var err error
	b.img, _, err = image.Empty().Apply(image.Position{Index: 1, Term: 1}, command.Command{
		Level:           1,
		ControllerEpoch: 1,
		Records: []command.Record{
			command.ControllerStarted{Node: 2},
			command.TopicCreated{ID: id, Name: "t", Partitions: 1},
			command.PartitionsAdded{
				Topic:      id,
				Total:      1,
				Partitions: []command.NewPartition{{Leader: leader, Replicas: []cluster.BrokerID{1, 2}, ISR: isr}},
			},
		},
	})
	require.NoError(t, err)
	return b, HandoverConfig{
		Self:     1,
		Metadata: b,
		Replicas: slices.Values([]Replica{b}),
		Roles:    b,
		Disks:    b,
		Logger:   slog.New(slog.DiscardHandler),
	}
}

func (b *broker) Image() *image.Image                   { return b.img }
func (b *broker) CatchUp(context.Context) error         { return nil }
func (b *broker) AwaitImagePropagation(context.Context) {}
func (b *broker) HandOver(context.Context)              { b.handedOver = true }
func (b *broker) Shutdown(ctx context.Context) error    { return b.shutdown(ctx) }
func (b *broker) Leads(cluster.TopicPartition) bool     { return !b.cutOff }
func (b *broker) HeartbeatNow()                         {}
func (b *broker) ControllerPausesLeaders() bool         { return b.handovers }
func (b *broker) Topic() string                         { return "t" }
func (b *broker) TopicPartition() cluster.TopicPartition {
	return cluster.TopicPartition{Topic: cluster.TopicID{1}}
}
func (b *broker) Status() partition.Status            { return partition.Status{} }
func (b *broker) HighWatermark() cluster.Offset       { return cluster.Offset(b.mark.Load()) }
func (b *broker) LogEndOffset() cluster.Offset        { return 1 }
func (b *broker) AddWaiter(w *partition.Waiter)       { b.waiter.Store(w) }
func (b *broker) RemoveWaiter(*partition.Waiter)      { b.waiter.Store(nil) }
func (b *broker) AwaitQuorumLoss(ctx context.Context) { await(ctx, b.quorumLost) }

func (b *broker) AwaitLeadership(ctx context.Context, _ cluster.TopicPartition) bool {
	return await(ctx, b.led)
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

func TestLeadersMoveOnceTheLastWriteIsReplicated(t *testing.T) {
	for copied, want := range map[time.Duration]time.Duration{30*ms + 1: 30*ms + 1, time.Hour: drainTimeout} {
		synctest.Test(t, func(t *testing.T) {
			b, cfg := newBroker(t, 1, 1, 2)
			var gate WriteGate
			began := time.Now()
			require.True(t, gate.Enter(&wire.Request{Key: wire.KeyProduce}))
			time.AfterFunc(10*ms, func() {
				require.Nil(t, b.waiter.Load(), "the write may still append")
				gate.Leave()
			})
			defer time.AfterFunc(copied, func() {
				b.mark.Store(1)
				b.waiter.Load().C <- struct{}{}
			}).Stop()
			held := make(chan time.Duration)
			time.AfterFunc(ms, func() {
				gate.Enter(&wire.Request{Key: wire.KeyOffsetCommit})
				held <- time.Since(began)
			})
			b.shutdown = func(context.Context) error {
				require.Equal(t, want, time.Since(began))
				require.False(t, gate.Enter(&wire.Request{Key: wire.KeyMetadata}), "reads pass")
				time.Sleep(5 * ms)
				return nil
			}
			HandOver(t.Context(), cfg, &gate, b)
			require.Equal(t, want+5*ms, <-held)
			require.True(t, b.handedOver)
			require.Nil(t, b.waiter.Load())
		})
	}
}

func TestAStopHoldsNoWriteBackIfTheControllerPausesTheLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, cfg := newBroker(t, 1, 1, 2)
		b.handovers = true
		var gate WriteGate
		began := time.Now()
		b.shutdown = func(context.Context) error {
			require.True(t, gate.Enter(&wire.Request{Key: wire.KeyProduce}))
			require.Zero(t, time.Since(began), "the follower lags, but that is for the controller to deal with")
			return nil
		}
		HandOver(t.Context(), cfg, &gate, b)
		require.True(t, b.handedOver)
	})
}

func TestTheLastAnswerSaysWhetherTheControllerPausesLeaders(t *testing.T) {
	m := newMachine(Config{}, time.Time{})
	for _, announced := range []bool{true, false} {
		m.handleResponse(request.HeartbeatResult{Handovers: announced}, nil, time.Time{})
		require.Equal(t, announced, m.handovers)
	}
}

func TestStopWithoutAControllerEndsWithTheQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, cfg := newBroker(t, 2, 1, 2)
		var gate WriteGate
		began := time.Now()
		time.AfterFunc(time.Second, func() { close(b.quorumLost) })
		b.shutdown = func(ctx context.Context) error {
			gate.Enter(&wire.Request{Key: wire.KeyProduce})
			require.Equal(t, writePauseMax, time.Since(began), "writes do not wait for the controller")
			<-ctx.Done()
			return errors.New("no controller")
		}
		HandOver(t.Context(), cfg, &gate, b)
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
	b.follow(b.img, nil) // the image shows no active broker
	expect(false, 2, 2)
	b.cutOff = true
	expect(true, 2, 1, 2)
	expect(false, 1, 1, 2)
}
