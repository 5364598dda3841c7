package status

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/clients"
	"strandline/broker/extension"
	"strandline/internal/cluster"
)

func TestConnectedClientsAreSummedAndAnIdleLeakIsKept(t *testing.T) {
	bubble(t, func(k *kit) {
		table := clients.NewTable()
		for i := range connectedClientsMax + 10 {
			m := table.Open(time.Now(), "busy")
			m.CountRequest(time.Now(), fmt.Appendf(nil, "%05d", i), 10_000-i)
			m.CountSent(time.Now(), 40)
		}
		for range 7 {
			table.Open(time.Now(), "leak")
		}
		time.Sleep(4 * time.Second) // on the clock of synctest
		k.r.Parts = &BrokerParts{Clients: table}
		share := k.r.localConnectedClients(cluster.TopicID{})
		k.answer(1, connectedClientsCall.method, share)
		k.answer(2, connectedClientsCall.method, share)

		got := fetch[report.ConnectedClients](k, report.ConnectedClientsPath)
		require.Equal(k, report.ConnectedClient{
			ClientIdentity:    report.ClientIdentity{Address: "busy", ClientID: "00000"},
			Connections:       2,
			RequestsPerSecond: 0.5,
			BytesInPerSecond:  5000,
			BytesOutPerSecond: 20,
		}, got.Clients[0])
		require.Equal(k, 14, got.Clients[connectedClientsMax].Connections)
		require.Equal(k, 10, got.Omitted)
		require.Equal(k, []report.AddressConnections{
			{Address: "busy", Connections: 2 * (connectedClientsMax + 10)},
			{Address: "leak", Connections: 14},
		}, got.Addresses)
		require.Equal(k, []report.UnansweredBroker{{Broker: 3, Error: errMethodNotServed.Error()}}, got.Unanswered)
	})
}

func TestOurOwnCommandsShareARow(t *testing.T) {
	bubble(t, func(k *kit) {
		client := func(library, version string) report.ConnectedClient {
			id := report.ClientIdentity{Address: "a", ClientID: extension.CLIClientID, Library: library, Version: version}
			return report.ConnectedClient{ClientIdentity: id, Connections: 1}
		}
		k.answer(1, connectedClientsCall.method, report.ConnectedClients{Clients: []report.ConnectedClient{
			client("", ""), client(extension.CLISoftwareName, "1.2.3"), client("another", "7"),
		}})
		k.answer(2, connectedClientsCall.method, report.ConnectedClients{Clients: []report.ConnectedClient{
			client(extension.CLIClientID, "1.2.3"),
		}})
		own := client("strandline", "1.2.3")
		own.Connections = 3
		require.Equal(k, []report.ConnectedClient{own, client("another", "7")},
			fetch[report.ConnectedClients](k, report.ConnectedClientsPath).Clients)
	})
}
