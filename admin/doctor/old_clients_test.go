package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

func refusedProducer(f *Facts) {
	f.RefusedClients = append(f.RefusedClients, report.RefusedClient{
		ClientIdentity: report.ClientIdentity{Address: "10.0.0.7", User: "logs", ClientID: "filebeat"},
		API:            "Produce",
		APIVersion:     2,
		NeedsLegacyKey: true,
		AgeMs:          3_400,
		Brokers:        ids{1, 3},
	})
}

func TestTheLegacyKeyIsAdvisedOnlyIfItHelps(t *testing.T) {
	facts := sound(3)
	facts.RefusedClients = []report.RefusedClient{{
		ClientIdentity: report.ClientIdentity{Address: "10.0.0.8"},
		API:            "CreateTopics",
		AgeMs:          60_000,
		Brokers:        ids{2},
	}}
	require.NotContains(t, Examine(facts, nil).Findings[0].Remedy, "compat.legacy.clients")

	refusedProducer(facts)
	found := Examine(facts, nil).Findings[0]
	require.Contains(t, found.Remedy, "compat.legacy.clients=true")
	require.Equal(t, []string{
		"nodes 1,3: client filebeat of user logs at 10.0.0.7 sent Produce version 2, last 3 s ago",
		"node 2: a client at 10.0.0.8 sent CreateTopics version 0, last 1 min ago",
	}, found.Details)
}

func TestUnreadRefusalsAreUnchecked(t *testing.T) {
	facts := sound(3)
	facts.RefusedClientsError = "no answer"
	require.Equal(t, []Unchecked{{Subject: "refused clients", Reason: "no answer"}}, Examine(facts, nil).Unchecked)
}
