package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/force"
)

func TestThePlanOfAForceDatesItsKnowledgeAndOrdersTheSteps(t *testing.T) {
	lost := []cluster.BrokerID{1, 2}
	text := forcePlanText(&force.Plan{Node: 3, Without: lost, GivenUpBrokers: lost, MetadataMs: 1000, UsesStore: true})
	require.Contains(t, text, "at 1970-01-01T00:00:01Z, and may lack records: none\n")
	require.Regexp(t, `(?s)Keep clients away until the recovery.*Start node 3.*cluster elect --all\n.*`+
		`tier recover --execute.*Restart transactional and idempotent producers that use librdkafka.*tier resume`, text)
}
