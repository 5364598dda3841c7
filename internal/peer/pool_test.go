package peer

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/chans"
)

const shortTimeout = 500 * time.Millisecond

// slowDials is a network in memory with one node, whose method "sleep" takes as long as it is told.
type slowDials struct {
	Network
	caller         *Mesh
	listener       pipes
	delay          time.Duration
	begun, running atomic.Int32
}

func withSlowDials(t *testing.T, delay time.Duration, test func(*testing.T, *slowDials)) {
	synctest.Test(t, func(t *testing.T) {
		n, called := &slowDials{listener: make(pipes), delay: delay}, New(nil, Identity{Node: 2})
		defer called.Close()
		called.Split(n.listener, InterBroker, Guard{})
		Handle(called, "sleep", InterBroker, func(ctx context.Context, _ Identity, d time.Duration) (time.Duration, error) {
			chans.Sleep(ctx, d)
			return d, nil
		})
		n.caller = New(n, Identity{Node: 1})
		defer n.caller.Close()
		test(t, n)
	})
}

func (s *slowDials) Dial(ctx context.Context, _ string) (net.Conn, error) {
	s.begun.Add(1)
	s.running.Add(1)
	defer s.running.Add(-1)
	if !chans.Sleep(ctx, s.delay) {
		return nil, ctx.Err()
	}
	return s.listener.dial(), nil
}

// ask reports whether the right reply came within shortTimeout.
func (s *slowDials) ask(
	call func(context.Context, *Mesh, Endpoint, string, any) (time.Duration, error), sleep time.Duration,
) bool {
	ctx, cancel := context.WithTimeout(context.Background(), shortTimeout)
	defer cancel()
	slept, err := call(ctx, s.caller, Endpoint{Node: 2}, "sleep", sleep)
	return err == nil && slept == sleep
}

func TestDialOutlivesItsCall(t *testing.T) {
	withSlowDials(t, 700*time.Millisecond, func(t *testing.T, n *slowDials) {
		require.False(t, n.ask(Call, 0))
		require.True(t, n.ask(Call, 0))
	})
}

func TestLateDialsAreBounded(t *testing.T) {
	withSlowDials(t, time.Hour, func(t *testing.T, n *slowDials) {
		for range 2 * lateDialsMax {
			require.False(t, n.ask(Call, 0))
		}
		synctest.Wait()
		require.EqualValues(t, lateDialsMax, n.running.Load())
		time.Sleep(ConnectTimeout)
		require.Zero(t, n.running.Load())
	})
}

func TestQueryKeepsItsConnectionForALateReply(t *testing.T) {
	for late, dials := range map[time.Duration]int32{time.Second: 1, 2 * lateReplyTimeout: 2} {
		withSlowDials(t, 0, func(t *testing.T, n *slowDials) {
			require.False(t, n.ask(Query, late))
			time.Sleep(late)
			require.True(t, n.ask(Query, 0))
			require.Equal(t, dials, n.begun.Load())
		})
	}
}
