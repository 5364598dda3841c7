package verify

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/tiering/remotelog"
)

// Y4
func TestAVerdictReachesTheBrokersThatAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		img := images.With(t, command.BrokerRegistered{ID: 1}, command.BrokerRegistered{ID: 2},
			command.BrokerRegistered{ID: 3})
		network := memnet.New()
		told := make(chan remotelog.VerifyResult, 2)
		mesh := func(id cluster.BrokerID) *peer.Mesh {
			host := network.Host(fmt.Sprint("b", id))
			l, err := host.Listen(":1")
			require.NoError(t, err)
			m := peer.New(host, peer.Identity{Node: id})
			m.Split(l, peer.InterBroker, peer.Guard{})
			t.Cleanup(func() { require.NoError(t, m.Close()) })
			return m
		}
		// Broker 2 is down.
		peer.Handle(mesh(3), "verify.verdict", peer.InterBroker,
			func(_ context.Context, _ peer.Identity, v remotelog.VerifyResult) (struct{}, error) {
				told <- v
				return struct{}{}, nil
			})
		s := NewService(Config{
			Self:   1,
			Mesh:   mesh(1),
			Image:  func() *image.Image { return img },
			Remote: remotelog.New(remotelog.Config{}),
		})
		s.cfg.Mesh.ResolveBrokers(func(to cluster.BrokerID) (peer.Endpoint, bool) {
			return peer.Endpoint{Node: to, Address: fmt.Sprintf("b%d:1", to)}, true
		})
		defer s.Close()
		s.broadcastResult(remotelog.VerifyResult{Keys: []string{"mended"}}, time.Now())
		require.Len(t, told, 1)
		require.Equal(t, []string{"mended"}, (<-told).Keys)
	})
}
