package status

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/bucket/traffic"
	"strandline/broker/security/authorizer"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/tiering/billing"
)

func TestTrafficBetweenZonesShowsOnlyWhatTheCallerMaySee(t *testing.T) {
	img := pausedImage(t, "pay-roll", "shop")
	img, _, err := img.Apply(image.Position{Index: img.Index() + 1, Term: 1}, command.Command{
		Level:           img.Level(),
		ControllerEpoch: 1,
		Sequence:        img.Meta().Sequence + 1,
		Records:         []command.Record{command.BrokerRegistered{ID: 1, Rack: "a"}},
	})
	require.NoError(t, err)
	usage := &report.ZoneUsage{PutsFail: true}
	usage.Clients = []billing.ZoneClient{{Identity: traffic.Identity{ClientID: "pay-day"}}}
	for topic := range img.Topics() {
		usage.Flows = append(usage.Flows, billing.FlowBytes{
			Flow:  traffic.Flow{Topic: topic.ID, Reach: traffic.UnknownZone},
			Bytes: billing.Bytes{SinceStart: 7},
		})
	}
	acl := func(principal string, resource access.ResourceType, name string, op access.Operation) access.Row {
		return access.ACL{
			Resource:   resource,
			Pattern:    access.Literal,
			Name:       name,
			Principal:  principal,
			Host:       "*",
			Operation:  op,
			Permission: access.Allow,
		}.Row()
	}
	tables, err := access.Tables{}.Apply([]access.Row{
		acl("User:shop", access.Topic, "shop", access.Describe),
		acl("User:ops", access.Cluster, access.ClusterName, access.DescribeConfigs),
	})
	require.NoError(t, err)
	a := authorizer.New(config.Broker{Authorizer: true}, func() access.Table[access.ACL] { return tables.ACLs }, nil)
	a.MarkLoaded()
	pageFor := func(principal string) report.Tier {
		q, response := Query{img: img, caller: authorizer.Rights{Authorizer: a}}, report.Tier{ZoneUsage: usage}
		q.caller.Principal = principal
		q.addCrossZoneTraffic(&response, map[cluster.BrokerID]report.Tier{1: response})
		return response
	}

	response := pageFor("User:shop")
	text, err := json.Marshal(response)
	require.NoError(t, err)
	require.NotContains(t, string(text), "pay-")
	require.Nil(t, response.ZoneUsage)
	require.True(t, response.Zones.ClientsHidden)
	require.Equal(t, 7.0, response.Zones.Causes[billing.UnknownCause].SinceStart)
	require.Equal(t, []cluster.BrokerID{1}, response.Zones.PutsFail)

	response = pageFor("User:ops")
	require.Empty(t, response.Zones.Topics)
	require.Equal(t, "pay-day", response.Zones.Clients[0].ClientID)
}
