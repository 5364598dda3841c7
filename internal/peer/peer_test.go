package peer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
)

func listening(t *testing.T, network Network, id cluster.BrokerID, clusterID string) (*Mesh, Endpoint, net.Listener) {
	l, err := network.Listen("127.0.0.1:0")
	require.NoError(t, err)
	m := New(network, Identity{Node: id, ClusterID: clusterID})
	t.Cleanup(func() { _ = m.Close() })
	add := func(_ context.Context, from Identity, n int) (int, error) {
		if n < 0 {
			return 0, errors.New("negative")
		}
		return n + int(from.Node), nil
	}
	Handle(m, "add", InterBroker, add)
	Handle(m, "control", Controller, add)
	return m, Endpoint{Node: id, Address: l.Addr().String()}, m.Split(l, InterBroker, Guard{})
}

func TestEachCallGetsItsOwnReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := memnet.New().Host("host")
		a, _, _ := listening(t, host, 1, "c")
		_, to, _ := listening(t, host, 2, "c")
		var calls sync.WaitGroup
		for n := range 3 * concurrentCallsMax {
			calls.Go(func() {
				sum, err := Call[int](t.Context(), a, to, "add", n)
				assert.NoError(t, err)
				assert.Equal(t, n+1, sum)
			})
		}
		calls.Wait()
	})
}

func TestCallsByBrokerID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := memnet.New().Host("host")
		a, _, _ := listening(t, host, 1, "c")
		_, to, _ := listening(t, host, 2, "c")
		a.ResolveBrokers(func(id cluster.BrokerID) (Endpoint, bool) { return to, id == 2 })
		sums, errs := make([]int, 2), make([]error, 2)
		var started sync.WaitGroup
		started.Add(2)
		AskAll(slices.All([]cluster.BrokerID{2, 3}), func(i int, id cluster.BrokerID) {
			started.Done()
			started.Wait() // returns only if the calls run concurrently
			sums[i], errs[i] = CallBroker[int](t.Context(), a, id, "add", 4)
		})
		require.Equal(t, []int{5, 0}, sums)
		require.Equal(t, []error{nil, ErrNoAddress}, errs)
		_, err := a.OpenBroker(t.Context(), 3, "any")
		require.ErrorIs(t, err, ErrNoAddress)
	})
}

func TestErrorsSayWhetherAHandlerRan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := memnet.New().Host("host")
		a, _, _ := listening(t, host, 1, "c")
		b, to, _ := listening(t, host, 2, "c")
		_, foreign, _ := listening(t, host, 3, "other")
		for method, unserved := range map[string]bool{"add": false, "control": true, "unknown": true} {
			var remote *RemoteError
			_, err := Call[int](t.Context(), a, to, method, -1)
			require.ErrorAs(t, err, &remote)
			require.Equal(t, unserved, remote.Unserved, method)
		}
		refused := func(to Endpoint, cause error) {
			var dial *DialError
			_, _, err := a.Open(t.Context(), to, "stream")
			require.ErrorAs(t, err, &dial)
			require.ErrorIs(t, err, cause)
		}
		refused(foreign, ErrOtherCluster)
		refused(Endpoint{Node: 7, Address: to.Address}, ErrOtherNode)
		refused(to, ErrNotServed)
		require.NoError(t, b.Close())
		refused(to, syscall.ECONNREFUSED)
	})
}

func TestCancelledCallEndsItsHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := memnet.New().Host("host")
		a, _, _ := listening(t, host, 1, "c")
		b, to, _ := listening(t, host, 2, "c")
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		Handle(b, "wait", InterBroker, func(ctx context.Context, _ Identity, _ int) (int, error) {
			cancel()
			<-ctx.Done()
			close(ended)
			return 0, nil
		})
		_, err := Call[int](ctx, a, to, "wait", 0)
		require.ErrorIs(t, err, context.Canceled)
		<-ended
	})
}

func TestKafkaClientKeepsItsSocketAndBytes(t *testing.T) {
	_, to, others := listening(t, TCP{}, 1, "c")
	others.(*splitListener).served.Store(true) // or the client waits only a second for Accept
	out, err := TCP{}.Dial(t.Context(), to.Address)
	require.NoError(t, err)
	_, err = out.Write([]byte{0, 0, 0, 1, 9})
	require.NoError(t, errors.Join(err, out.Close()))
	in, err := others.Accept()
	require.NoError(t, err)
	defer in.Close()
	require.IsType(t, &net.TCPConn{}, in, "sendfile needs the socket itself")
	got, err := io.ReadAll(in)
	require.NoError(t, err)
	require.Equal(t, []byte{0, 0, 0, 1, 9}, got)
}

// TestGreetingBytes pins what other releases read.
func TestGreetingBytes(t *testing.T) {
	b, err := appendFrame(nil, greeting{Identity: Identity{ClusterID: "c", Node: 2, Version: "v"}, Stream: callStream})
	require.NoError(t, err)
	require.JSONEq(t,
		`{"clusterId":"c","node":2,"directory":[0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0],"version":"v","stream":"calls"}`,
		string(b[4:]))
	require.ErrorContains(t, readFrame(bytes.NewReader(b), 10, new(greeting)), "exceeds the limit")
	require.Error(t, readFrame(bytes.NewReader(b[:20]), greetingMaxBytes, new(greeting)))
}
