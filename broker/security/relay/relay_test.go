package relay

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/broker/security/membership"
	"strandline/integration/kit/images"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// twoBrokers returns the relay of broker 1. Broker 2 has the given settings, or with nil is of a
// release without relays. Each broker answers a client with what it has learned of that client.
func twoBrokers(t *testing.T, second *config.Broker) *Relay {
	t.Helper()
	records := []command.Record{command.ControllerStarted{Node: 1}, command.ClusterCreated{ClusterID: "c"}}
	for id := range cluster.BrokerID(2) {
		records = append(records, command.BrokerRegistered{
			ID:        id + 1,
			Listeners: []request.Listener{{Name: "CLIENT", Host: fmt.Sprintf("broker%d.invalid", id+1), Port: 1}},
		})
	}
	img := images.Of(t, records...)
	host := memnet.New().Host("host")
	socket, err := host.Listen(":0")
	require.NoError(t, err)
	start := func(id cluster.BrokerID, b *config.Broker) (*peer.Mesh, *Relay) {
		mesh := peer.New(host, peer.Identity{Node: id})
		t.Cleanup(func() { _ = mesh.Close() })
		if b == nil {
			return mesh, nil
		}
		b.NodeID, b.AdvertisedListeners = int32(id), []config.Endpoint{{Name: "CLIENT"}}
		mesh.ResolveBrokers(func(id cluster.BrokerID) (peer.Endpoint, bool) {
			return peer.Endpoint{Node: id, Address: socket.Addr().String()}, true
		})
		return mesh, New(Config{
			Broker: b,
			Mesh:   mesh,
			Image:  func() *image.Image { return img },
			Adopt: func(nc net.Conn, listener, principal string, groups *membership.Groups, remote netip.AddrPort) error {
				go func() {
					defer nc.Close()
					fmt.Fprintln(nc, id, listener, principal, remote)
					for _, group := range groups.Names() {
						fmt.Fprintln(nc, group)
					}
				}()
				return nil
			},
		})
	}
	mesh, _ := start(2, second)
	shared := mesh.Split(socket, peer.InterBroker, peer.Guard{})
	t.Cleanup(func() { _ = shared.Close() })
	_, first := start(1, &config.Broker{})
	return first
}

func TestDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logins := map[string]string{"CLIENT": config.SASLPlaintext}
		for _, c := range []struct {
			second                   *config.Broker
			principal, address, want string
		}{
			{nil, "User:alice", "broker1.invalid:1", "1 CLIENT User:alice 192.0.2.1:7"},
			{&config.Broker{SecurityProtocols: logins}, "User:alice", "broker2.invalid:1", "2 CLIENT User:alice 192.0.2.1:7"},
			{&config.Broker{}, peer.Anonymous, "broker2.invalid:1", "2 CLIENT User:ANONYMOUS 192.0.2.1:7"},
			{
				&config.Broker{SecurityProtocols: logins}, peer.Anonymous, "broker2.invalid:1",
				"broker 2: its listener CLIENT needs a login",
			},
			{&config.Broker{}, "", "broker2.invalid:1", "no principal"},
			{
				&config.Broker{Authorizer: true, ControllerListeners: []string{"CONTROLLER"}}, "User:alice",
				"broker2.invalid:1", "lets any program act as a node",
			},
			{nil, "User:alice", "broker2.invalid:1", "broker 2 is starting"},
			{nil, "User:alice", "other.invalid:1", "no broker of this cluster"},
		} {
			client := Client{Principal: c.principal, Remote: netip.MustParseAddrPort("192.0.2.1:7"), Listener: "CLIENT"}
			nc, err := twoBrokers(t, c.second).Dial(t.Context(), client, c.address)
			if err != nil {
				require.ErrorContains(t, err, c.want)
				continue
			}
			answer, err := io.ReadAll(nc)
			require.NoError(t, err)
			require.Equal(t, c.want+"\n", string(answer))
			require.NoError(t, nc.Close())
		}
	})
}

func TestTheLargestGroupsReachEachBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		group := strings.Repeat("g", membership.JSONBytesMax-len(`[""]`))
		client := Client{
			Principal: "User:oidc:" + strings.Repeat("<", 255),
			Groups:    membership.Of(group),
			Remote:    netip.MustParseAddrPort("192.0.2.1:7"),
			Listener:  "CLIENT",
		}
		for _, address := range []string{"broker1.invalid:1", "broker2.invalid:1"} {
			nc, err := twoBrokers(t, &config.Broker{}).Dial(t.Context(), client, address)
			require.NoError(t, err)
			answer, err := io.ReadAll(nc)
			require.NoError(t, err)
			require.Contains(t, string(answer), group)
			require.NoError(t, nc.Close())
		}
	})
}
