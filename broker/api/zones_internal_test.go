package api

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/bucket/zone"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

func TestLocate(t *testing.T) {
	img, _, err := image.Empty().Apply(image.Position{Index: 1, Term: 1}, command.Command{
		Level:           command.Level,
		ControllerEpoch: 1,
		TimeMs:          1,
		Records: []command.Record{
			command.ControllerStarted{Node: 1},
			command.ClusterCreated{ClusterID: "c"},
			command.BrokerRegistered{ID: 1, Rack: "a"},
		},
	})
	require.NoError(t, err)
	h := &Handler{cfg: Config{Cluster: &imageOnly{img: img}}}
	h.cfg.Broker.Zones.Networks = []config.ZoneNetwork{{Zone: "a", Network: netip.MustParsePrefix("192.0.2.0/24")}}
	c, id := &Conn{Remote: "192.0.2.1:4000"}, []byte("a client id that is too long for a buffer on the stack")
	require.Equal(t, zone.Client{Zone: "a", Steered: true}, h.clientZone(c, id))
	require.Zero(t, testing.AllocsPerRun(10, func() { h.clientZone(c, id) }))
	require.Zero(t, h.clientZone(&Conn{Remote: c.Remote, Console: true}, id))
}
