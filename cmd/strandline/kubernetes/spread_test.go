package kubernetes

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
)

func TestSpread(t *testing.T) {
	for zones, c := range map[string]struct {
		brokers      int
		uneven, rule string // a part of each error under zones.required, or "" to pass
	}{
		"a,b,c":       {3, "", ""},
		",,":          {3, "", ""},
		"a,b,c,a":     {4, "", ""},
		"a,b,c,a,b,c": {6, "", ""},
		"a,b,a":       {3, "voters 0 and 2 share the zone a", "set it to false"},
		"a,a,a":       {3, "voters 0 and 1 share the zone a", "set it to false"},
		"a,b,b,a,c,c": {6, "voters 1 and 2 share the zone b", "set it to false"},
		"a,b,c,a,a":   {5, "3 in a, 1 in b, 1 in c", ""},
	} {
		t.Run(zones, func(t *testing.T) {
			s := report.Cluster{Quorum: true}
			for id, zone := range strings.Split(zones, ",") {
				s.Nodes = append(s.Nodes, report.Node{ID: cluster.BrokerID(id), State: report.Active, Rack: zone})
			}
			r := release{brokers: c.brokers}
			require.NoError(t, testHook(t.Context(), r, s))
			require.NoError(t, upgradeHook(t.Context(), r, s))
			r.zonesRequired = true
			requireResult(t, c.uneven, testHook(t.Context(), r, s))
			requireResult(t, c.rule, upgradeHook(t.Context(), r, s))
			requireResult(t, c.rule, rollbackHook(t.Context(), r, s))
		})
	}
}
