package metadatarepair

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

func TestALogIsKeptOnlyIfNoOtherReplicaIsAboutToLead(t *testing.T) {
	type ids = []cluster.BrokerID
	for name, c := range map[string]struct {
		leader       cluster.BrokerID
		elr          ids
		forced, kept bool
	}{
		"it leads":                      {leader: 1, kept: true},
		"another leads":                 {leader: 3},
		"no leader":                     {leader: cluster.NoBroker, elr: ids{3}, kept: true},
		"a survivor is eligible":        {leader: cluster.NoBroker, elr: ids{3}, forced: true},
		"only a given-up node is":       {leader: cluster.NoBroker, elr: ids{2}, forced: true, kept: true},
		"the operator has yet to elect": {leader: cluster.NoBroker, forced: true, kept: true},
	} {
		p := &image.Partition{Replicas: ids{1, 2, 3}, Leader: c.leader, ELR: c.elr}
		wasGivenUp := func(id cluster.BrokerID) bool { return c.forced && id != 3 }
		require.Equal(t, c.kept, keepsLog(p, 1, wasGivenUp), name)
		require.False(t, keepsLog(p, 4, wasGivenUp), name)
	}
}
