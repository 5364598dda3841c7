package config

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuorumTimeoutThatOutlastsLeasesWarns(t *testing.T) {
	const key = "controller.quorum.fetch.timeout.ms"
	for _, c := range []struct {
		timeout, session string
		lone, warns      bool
	}{
		{timeout: "500"},
		{timeout: "500", session: "2500"},
		{timeout: "1000", warns: true},
		{timeout: "2000", warns: true},
		{timeout: "2000", lone: true},
		{timeout: "2000", session: "9000", warns: true},
		{timeout: "2000", session: "12000"},
		{timeout: "3000", session: "20000"},
	} {
		props := map[string]string{key: c.timeout}
		if c.session != "" {
			props["broker.session.timeout.ms"] = c.session
		}
		if !c.lone {
			props["node.id"] = "1"
			props["listeners"] = "PLAINTEXT://a:9092,CONTROLLER://a:9093"
			props["controller.listener.names"] = "CONTROLLER"
			props["controller.quorum.voters"] = "1@a:9093,2@b:9093,3@c:9093"
		}
		_, warnings, err := ParseBroker(props)
		require.NoError(t, err)
		require.Equal(t, c.warns, slices.ContainsFunc(warnings, func(w Warning) bool { return w.Key == key }), "%+v", c)
	}
}
