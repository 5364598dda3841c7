package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/clients"
	"strandline/internal/cluster"
)

func TestARefusedClientIsListedOnceWithItsBrokers(t *testing.T) {
	bubble(t, func(k *kit) {
		table, shipper := clients.NewTable(), clients.Identity{Address: "a", ClientID: "shipper"}
		k.r.Parts = &BrokerParts{Clients: table}
		table.NoteRefusal(clients.Refusal{Client: shipper, API: "CreateTopics", At: time.Now().Add(-time.Minute)})
		produce := clients.Refusal{Client: shipper, API: "Produce", Version: 2, NeedsLegacyKey: true}
		for i, age := range []time.Duration{time.Hour, time.Second} {
			produce.At = time.Now().Add(-age)
			table.NoteRefusal(produce)
			k.answer(cluster.BrokerID(i+1), connectedClientsCall.method, k.r.localConnectedClients(cluster.TopicID{}))
		}
		id, both := report.ClientIdentity(shipper), []cluster.BrokerID{1, 2}
		require.Equal(k, []report.RefusedClient{
			{ClientIdentity: id, API: "Produce", APIVersion: 2, NeedsLegacyKey: true, AgeMs: 1000, Brokers: both},
			{ClientIdentity: id, API: "CreateTopics", AgeMs: 60_000, Brokers: both},
		}, fetch[report.ConnectedClients](k, report.ConnectedClientsPath).Refused)
	})
}
