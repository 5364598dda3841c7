package lifecycle

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const pingRound = session / 4

// fakeLinks is a cluster of three brokers in which broker 1 pings the others.
type fakeLinks struct {
	fakeCluster
	t     *testing.T
	delay time.Duration // how long broker 2 takes to answer a ping
}

func (f *fakeLinks) Image() (img *image.Image) {
	f.set(func() { img = f.img })
	return img
}

func (f *fakeLinks) ping(ctx context.Context, id cluster.BrokerID) bool {
	var delay time.Duration
	f.set(func() { delay = f.delay })
	return id != 2 || chans.Sleep(ctx, delay)
}

// register registers and unfences a new process of a broker.
func (f *fakeLinks) register(id cluster.BrokerID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.apply(command.BrokerRegistered{ID: id})
	b, _ := f.img.Broker(id)
	f.apply(command.BrokerState{ID: id, Epoch: b.Epoch})
}

func (f *fakeLinks) apply(r command.Record) {
	img, _, err := f.img.Apply(image.Position{Index: f.img.Index() + 1, Term: 1},
		command.Command{Level: 1, ControllerEpoch: 1, Sequence: f.img.Index(), Records: []command.Record{r}})
	require.NoError(f.t, err)
	f.img = img
}

func (f *fakeLinks) complained() bool {
	return slices.ContainsFunc(f.sent(), func(beat request.Heartbeat) bool { return len(beat.Unreached) > 0 })
}

func withLinks(t *testing.T, delay time.Duration, test func(*testing.T, *fakeLinks, *Lifecycle)) {
	synctest.Test(t, func(t *testing.T) {
		c := &fakeLinks{t: t, delay: delay}
		c.img = image.Empty()
		c.apply(command.ControllerStarted{Node: 2})
		for id := range cluster.BrokerID(3) {
			c.register(id + 1)
		}
		l := Start(Config{
			Submit:         c,
			Cluster:        c,
			Ping:           c.ping,
			Registration:   request.RegisterBroker{Broker: 1},
			HeartbeatEvery: 500 * time.Millisecond,
			RequestTimeout: session / 2,
			Activate:       func(cluster.BrokerEpoch) {},
			AppliedIndex:   func() uint64 { return 42 },
			OfflineDirs:    func() []cluster.DirectoryID { return nil },
		})
		defer l.Close()
		test(t, c, l)
	})
}

func TestABrokenLinkIsReportedOnlyWhileItIsBroken(t *testing.T) {
	withLinks(t, time.Hour, func(t *testing.T, c *fakeLinks, l *Lifecycle) {
		time.Sleep(missedPingsMax*pingRound - time.Millisecond)
		require.Empty(t, l.UnreachableBrokers(t.Context()))
		time.Sleep(pingRound)
		began := time.Now()
		require.Equal(t, []cluster.BrokerID{2}, l.UnreachableBrokers(t.Context()))
		require.Less(t, time.Since(began), 500*time.Millisecond, "the timeout of a status call to a fenced broker")
		require.True(t, c.complained())
		c.set(func() { c.delay = 0 })
		require.Empty(t, l.UnreachableBrokers(t.Context()), "the ping of this round still hangs")
	})
}

// Connecting is slowest at a start, with TLS, a login and a busy machine.
func TestASlowLinkIsNotBrokenAtAStart(t *testing.T) {
	withLinks(t, time.Second, func(t *testing.T, c *fakeLinks, _ *Lifecycle) {
		time.Sleep(2 * session)
		require.False(t, c.complained())
	})
}

func TestANewProcessInheritsNoMissedPings(t *testing.T) {
	withLinks(t, time.Hour, func(t *testing.T, c *fakeLinks, _ *Lifecycle) {
		time.Sleep(pingRound / 2)
		c.register(2)
		time.Sleep(pingRound)
		c.set(func() { c.delay = 0 })
		time.Sleep(session)
		require.False(t, c.complained())
	})
}
