package peer

import (
	"context"
	"errors"
	"iter"
	"net"
	"sync"

	"strandline/internal/cluster"
)

// ErrNoAddress means that a broker has registered no inter-broker listener, so nothing was sent.
var ErrNoAddress = errors.New("it has registered no address")

// ResolveBrokers sets the function that finds a broker's inter-broker listener. Call it
// before the mesh is used. Without it, no broker has an address.
func (m *Mesh) ResolveBrokers(resolve func(cluster.BrokerID) (Endpoint, bool)) { m.resolve = resolve }

// Broker returns the inter-broker listener of a broker, or ErrNoAddress.
func (m *Mesh) Broker(id cluster.BrokerID) (Endpoint, error) {
	if m.resolve != nil {
		if to, ok := m.resolve(id); ok {
			return to, nil
		}
	}
	return Endpoint{Node: id}, ErrNoAddress
}

// CallBroker calls a method on a broker's inter-broker listener; see Call.
func CallBroker[Reply any](
	ctx context.Context, m *Mesh, id cluster.BrokerID, methodName string, req any,
) (reply Reply, err error) {
	to, err := m.Broker(id)
	if err != nil {
		return reply, err
	}
	return Call[Reply](ctx, m, to, methodName, req)
}

// OpenBroker opens a stream to a broker's inter-broker listener; see Open.
func (m *Mesh) OpenBroker(ctx context.Context, id cluster.BrokerID, streamKind string) (net.Conn, error) {
	to, err := m.Broker(id)
	if err != nil {
		return nil, err
	}
	c, _, err := m.Open(ctx, to, streamKind)
	return c, err
}

// AskAll runs ask for all nodes concurrently, so a slow node delays no other. It waits for all.
func AskAll[K, V any](nodes iter.Seq2[K, V], ask func(K, V)) {
	var asking sync.WaitGroup
	for k, v := range nodes {
		asking.Go(func() { ask(k, v) })
	}
	asking.Wait()
}
