package api

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/bucket/zone"
	"strandline/integration/kit/images"
	"strandline/metadata/command"
	"strandline/metadata/config"
)

func TestLocate(t *testing.T) {
	img := images.Of(t,
		command.ControllerStarted{Node: 1},
		command.ClusterCreated{ClusterID: "c"},
		command.BrokerRegistered{ID: 1, Rack: "a"},
	)
	h := &Handler{cfg: Config{Cluster: &imageOnly{img: img}}}
	h.cfg.Broker.Zones.Networks = []config.ZoneNetwork{{Zone: "a", Network: netip.MustParsePrefix("192.0.2.0/24")}}
	c, id := &Conn{Remote: "192.0.2.1:4000"}, []byte("a client id that is too long for a buffer on the stack")
	require.Equal(t, zone.Client{Zone: "a", Steered: true}, h.clientZone(c, id))
	require.Zero(t, testing.AllocsPerRun(10, func() { h.clientZone(c, id) }))
	require.Zero(t, h.clientZone(&Conn{Remote: c.Remote, Console: true}, id))
}
