package peer

import (
	"context"
	"errors"
	"net"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
)

const pingMethod = "broker.ping"

// AnswerPings makes this node answer Ping.
func (m *Mesh) AnswerPings() {
	Handle(m, pingMethod, InterBroker, func(context.Context, Identity, struct{}) (struct{}, error) {
		return struct{}{}, nil
	})
}

// Ping reports whether a broker answers. An error reply counts too, such as that of a node that is still starting.
func (m *Mesh) Ping(ctx context.Context, to cluster.BrokerID) bool {
	endpoint, err := m.Broker(to)
	if err != nil {
		return false
	}
	_, err = Query[struct{}](ctx, m, endpoint, pingMethod, struct{}{})
	return err == nil || errors.As(err, new(*RemoteError))
}

// DiscoverOwnHost connects to one of the addresses and returns the local host of that connection. It retries until ctx
// ends, and calls onStillWaiting about once a minute meanwhile.
func DiscoverOwnHost(ctx context.Context, network Network, addresses []string, onStillWaiting func()) (string, error) {
	for attempt := 0; ; attempt++ {
		timeout := min(time.Duration(attempt+1)*time.Second, ConnectTimeout) // short at first, to get past a silent address
		for _, address := range addresses {
			bounded, cancel := context.WithTimeout(ctx, timeout)
			c, err := network.Dial(bounded, address)
			cancel()
			if err == nil {
				host, _, err := net.SplitHostPort(c.LocalAddr().String())
				_ = c.Close()
				return host, err
			}
		}
		if attempt%240 == 0 {
			onStillWaiting()
		}
		if !chans.Sleep(ctx, 250*time.Millisecond) {
			return "", ctx.Err()
		}
	}
}
