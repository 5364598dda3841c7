package security

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// restartedCluster has the topic "orders", and one listener for clients and brokers.
type restartedCluster struct {
	*kit.Cluster
	t    *testing.T
	dial dialFunc
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

func startRestartedCluster(t *testing.T, protocol string, nodes int) restartedCluster {
	c := restartedCluster{t: t, dial: new(net.Dialer).DialContext}
	set := map[string]string{}
	if protocol == "SSL" {
		ca := kit.NewCA(t)
		set = ca.Stores(ca.Issue("node", "127.0.0.1"))
		c.dial = (&tls.Dialer{Config: ca.Client()}).DialContext
	}
	set["listener.security.protocol.map"] = "CONTROLLER:PLAINTEXT,PLAINTEXT:" + protocol
	c.Cluster = kit.NewCluster(t, nodes, set)
	c.Login = []kgo.Opt{kgo.Dialer(c.dial)}
	c.Start()
	c.CreateTopic("orders", 1, int16(nodes))
	return c
}

// requestMetadata asks node 1, with a new client on its defaults. If such a request fails for good, franz-go also fails
// the records in a producer's buffer.
func (c restartedCluster) requestMetadata(dial dialFunc) <-chan error {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Node(1).Addr), kgo.Dialer(dial))
	require.NoError(c.t, err)
	c.t.Cleanup(client.Close)
	outcome := make(chan error, 1)
	go func() {
		_, err := kadm.NewClient(client).Metadata(c.t.Context())
		outcome <- err
	}()
	return outcome
}

// franz-go retries a request after a reset, but not if a new connection ends with an EOF (broker/server S10).
func TestARequestOutlastsARestartDuringItsHandshake(t *testing.T) {
	t.Parallel()
	for name, setup := range map[string]struct {
		protocol string
		nodes    int
	}{
		"lone broker":          {"PLAINTEXT", 1},
		"lone broker with TLS": {"SSL", 1},
		"cluster":              {"PLAINTEXT", 3},
		"cluster with TLS":     {"SSL", 3},
	} {
		t.Run(name, func(t *testing.T) {
			c := startRestartedCluster(t, setup.protocol, setup.nodes)
			var isConnected atomic.Bool
			restarted, markRestarted := context.WithCancel(t.Context())
			defer markRestarted()
			outcome := c.requestMetadata(func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := c.dial(ctx, network, address)
				isConnected.Store(true)
				<-restarted.Done()
				return conn, err
			})
			kit.Eventually(t, kit.ClusterTimeout, "the client connects", isConnected.Load)
			require.Zero(t, c.Node(1).Stop())
			c.Start(1)
			markRestarted()
			require.NoError(t, <-outcome)
		})
	}
}

func TestARequestOutlastsABrokerWithTLSThatWaitsForItsQuorum(t *testing.T) {
	t.Parallel()
	c := startRestartedCluster(t, "SSL", 3)
	c.KillAll()
	c.Node(1).Spawn()
	kit.Eventually(t, kit.ClusterTimeout, "the broker listens", func() bool {
		conn, err := c.dial(t.Context(), "tcp", c.Node(1).Addr)
		return err == nil && conn.Close() == nil
	})
	var connections atomic.Int32
	outcome := c.requestMetadata(func(ctx context.Context, network, address string) (net.Conn, error) {
		connections.Add(1)
		return c.dial(ctx, network, address)
	})
	kit.Eventually(t, kit.ClusterTimeout, "the broker turns the client away", func() bool {
		return connections.Load() > 1 || len(outcome) > 0
	})
	c.Start(2, 3)
	require.NoError(t, <-outcome)
}
