package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
)

func TestChecks(t *testing.T) {
	const undrained, unhealthy = "cluster drain 3", "not healthy"
	for name, c := range map[string]struct {
		brokers                 int
		change                  func(*report.Cluster)
		upgrade, rollback, test string // a part of each error, or "" to pass
	}{
		"healthy":     {4, func(*report.Cluster) {}, "", "", ""},
		"growing":     {5, func(*report.Cluster) {}, "", "", "4 of 5"},
		"not drained": {3, func(*report.Cluster) {}, undrained, undrained, ""},
		"still draining": {
			3, func(s *report.Cluster) { s.Nodes[3].Drain = report.Draining }, undrained, undrained, "",
		},
		"another is drained": {3, func(s *report.Cluster) { s.Nodes[2].Drain = report.Drained }, undrained, undrained, ""},
		"drained":            {3, func(s *report.Cluster) { s.Nodes[3].Drain = report.Drained }, "", "", ""},
		"drained and stopped": {
			3, func(s *report.Cluster) { s.Nodes[3].Drain, s.Nodes[3].State = report.Drained, report.Fenced }, "", "",
			"cluster forget 3",
		},
		"stale drain": {
			3, func(s *report.Cluster) { s.Nodes[3].Drain, s.Quorum = report.Drained, false }, "no quorum",
			"no quorum", "no quorum",
		},
		"a broker is down": {4, func(s *report.Cluster) { s.Nodes[1].State = report.Fenced }, unhealthy, "", unhealthy},
		"a replica lags":   {4, func(s *report.Cluster) { s.UnderReplicated = 1 }, unhealthy, "", unhealthy},
		"a bad object":     {4, func(s *report.Cluster) { s.Nodes[0].BadObjects = 1 }, "", "", "bad object"},
		"the store fails":  {4, func(s *report.Cluster) { s.Nodes[0].StoreError = "denied" }, "", "", "denied"},
	} {
		t.Run(name, func(t *testing.T) {
			s := report.Cluster{Quorum: true}
			for id := range cluster.BrokerID(4) {
				s.Nodes = append(s.Nodes, report.Node{ID: id, State: report.Active})
			}
			c.change(&s)
			requireResult(t, c.upgrade, checkUpgrade(s, c.brokers))
			requireResult(t, c.rollback, checkRemovedAreDrained(s, c.brokers))
			requireResult(t, c.test, checkInstallation(s, c.brokers))
		})
	}
}

func requireResult(t *testing.T, want string, err error) {
	t.Helper()
	if want == "" {
		require.NoError(t, err)
	} else {
		require.ErrorContains(t, err, want)
	}
}
