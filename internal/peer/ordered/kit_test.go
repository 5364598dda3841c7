package ordered

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/internal/varint"
)

const (
	testKind     = "test"
	testBytesMax = 256 << 10
	testCallsMax = 50
	failed       = "<failed>"
)

// kit has the brokers 1 and 2 on a network in memory. Broker 1 calls, and the test replies for broker 2.
type kit struct {
	*testing.T
	net            *memnet.Net
	caller, server *Streams
	served         chan servedCall
}

type servedCall struct {
	stream context.Context
	from   cluster.BrokerID
	text   string
	reply  func(BodyAppender)
}

// bubble runs a test on a fake clock. It fails if Close leaves a goroutine behind.
func bubble(t *testing.T, test func(k *kit)) {
	synctest.Test(t, func(t *testing.T) {
		k := &kit{T: t, net: memnet.New(), served: make(chan servedCall, 1000)}
		k.caller, k.server = k.start(1), k.start(2)
		test(k)
	})
}

func endpoint(id cluster.BrokerID) (peer.Endpoint, bool) {
	return peer.Endpoint{Node: id, Address: fmt.Sprintf("b%d:9092", id)}, id <= 3
}

func (k *kit) start(id cluster.BrokerID) *Streams {
	host := k.net.Host(fmt.Sprint("b", id))
	l, err := host.Listen(":9092")
	require.NoError(k, err)
	mesh := peer.New(host, peer.Identity{Node: id})
	mesh.ResolveBrokers(endpoint)
	mesh.Split(l, peer.InterBroker, peer.Guard{})
	s := New(Config{
		Mesh:     mesh,
		Kind:     testKind,
		BytesMax: testBytesMax,
		CallsMax: testCallsMax,
		Logger:   slog.New(slog.DiscardHandler),
		Accept: func(ctx context.Context, from cluster.BrokerID) CallHandler {
			return func(in *varint.Reader, reply func(BodyAppender)) {
				text := in.String()
				if !in.Failed() {
					k.served <- servedCall{ctx, from, text, reply}
				}
			}
		},
	})
	s.Listen()
	k.Cleanup(func() {
		s.Close()
		_ = mesh.Close()
	})
	return s
}

func text(s string) BodyAppender { return func(b []byte) []byte { return varint.String(b, s) } }

// call returns a channel with the call's replies or its failure. Any reply but "more" is the last.
func (k *kit) call(to cluster.BrokerID, b BodyAppender) chan string {
	outcomes := make(chan string, 10)
	require.NoError(k, k.caller.Call(k.Context(), to, b, Callbacks{
		Reply: func(in *varint.Reader) bool {
			reply := in.String()
			outcomes <- reply
			return reply != "more"
		},
		Fail: func() { outcomes <- failed },
	}))
	return outcomes
}

// received returns what has arrived on a channel once all goroutines are idle.
func received[T any](c chan T) (all []T) {
	for synctest.Wait(); len(c) > 0; {
		all = append(all, <-c)
	}
	return all
}

// next returns the only call that has arrived.
func (k *kit) next() servedCall {
	k.Helper()
	calls := received(k.served)
	require.Len(k, calls, 1)
	return calls[0]
}
