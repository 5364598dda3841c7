package config

import (
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func with(base map[string]string, pairs ...string) map[string]string {
	props := maps.Clone(base)
	maps.Copy(props, m(pairs...))
	return props
}

// openNode is one of two nodes without any security, on all addresses.
var openNode = m(
	"node.id", "1", "controller.listener.names", "CONTROLLER", "controller.quorum.voters", "1@a:9093,2@b:9093",
	"listeners", "CLIENT://:9092,CONTROLLER://:9093", "inter.broker.listener.name", "CLIENT",
	"listener.security.protocol.map", "CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT",
)

// nodeWithLogins has them only on its listener for clients and brokers.
var nodeWithLogins = with(openNode,
	"listener.security.protocol.map", "CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
	"sasl.enabled.mechanisms", "PLAIN", "sasl.mechanism.inter.broker.protocol", "PLAIN",
	"listener.name.client.plain.sasl.jaas.config",
	`org.apache.kafka.common.security.plain.PlainLoginModule required username="n" password="p" user_n="p";`,
)

func TestWhichListenersExposeABroker(t *testing.T) {
	for _, c := range []struct {
		props map[string]string
		want  string
	}{
		{m(), ""},
		{m("listeners", "PLAINTEXT://[::1]:9092", "admin.listeners", "http://127.0.0.2:1"), ""},
		{m("listeners", "PLAINTEXT://h:9092"), "PLAINTEXT://h:9092"},
		{m("admin.listeners", "http://localhost:1,http://:2"), "http://:2"},
		{m("schema.registry.listeners", "http://0.0.0.0:8081"), "http://0.0.0.0:8081"},
		{openNode, "CLIENT://:9092"},
		{with(nodeWithLogins, "node.principals", anonymous), "CLIENT://:9092"},
		{with(openNode, "process.roles", "controller", "listeners", "CONTROLLER://:9093"), ""},
	} {
		b, _, err := ParseBroker(c.props)
		require.NoError(t, err)
		require.Equal(t, c.want, b.ExposedListener(), c.props)

		dev, _, err := ParseDevBroker(c.props)
		require.NoError(t, err)
		require.Empty(t, dev.ExposedListener())

		remedied := maps.Clone(c.props)
		for _, line := range strings.Split(b.ExposureRemedy(), "\n")[1:] {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			remedied[key] = value
		}
		b, _, err = ParseBroker(remedied)
		require.NoError(t, err)
		require.Empty(t, b.ExposedListener())
		require.True(t, b.AuthorizerReportOnly)
	}
}

func TestWhichListenersLeaveAControllerOpen(t *testing.T) {
	controller := with(openNode, "process.roles", "controller", "listeners", "CONTROLLER://:9093")
	for _, c := range []struct {
		props map[string]string
		want  string
	}{
		{controller, "CONTROLLER://:9093"},
		{with(controller, "listeners", "CONTROLLER://localhost:9093"), ""},
		{with(controller, "listeners", "CONTROLLER://localhost:9093", "admin.listeners", "http://:2"), "http://:2"},
		{with(nodeWithLogins, "process.roles", "controller", "listeners", "CONTROLLER://:9093",
			"listener.security.protocol.map", "CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
			"sasl.mechanism.controller.protocol", "PLAIN",
			"listener.name.controller.plain.sasl.jaas.config", nodeWithLogins["listener.name.client.plain.sasl.jaas.config"]), ""},
		{with(controller, "node.principals", anonymous), ""},
		{with(controller, "node.security.transition", TransitionAccept), ""},
		{openNode, ""},
	} {
		b, _, err := ParseBroker(c.props)
		require.NoError(t, err)
		require.Equal(t, c.want, b.OpenControllerListener(), c.props)
	}
}

func TestTheRemedyKeepsSuperUsersAndAddsNoneThatIsNeedless(t *testing.T) {
	b, _, err := ParseBroker(with(openNode, "super.users", "User:node"))
	require.NoError(t, err)
	require.Contains(t, b.ExposureRemedy(), "\n  super.users=User:node;User:ANONYMOUS")

	b = Broker{Listeners: []Endpoint{{Name: "CLIENT"}}, SecurityProtocols: m("CLIENT", SASLSSL)}
	require.NotContains(t, b.ExposureRemedy(), "super.users")
}

func TestLoginsNeedNodeListenersThatAuthenticate(t *testing.T) {
	onlyBroker := with(nodeWithLogins, "node.id", "3", "process.roles", "broker", "listeners", "CLIENT://c:9092")
	for _, props := range []map[string]string{
		nodeWithLogins,
		with(nodeWithLogins, "controller.quorum.voters", "1@a:9093"),
		onlyBroker,
	} {
		_, _, err := ParseBroker(props)
		require.ErrorContains(t, err, "listener CONTROLLER takes nodes without a login", props)
		require.ErrorContains(t, err, "node.principals=User:ANONYMOUS")

		for _, accepted := range []map[string]string{
			with(props, "node.principals", anonymous), with(props, "node.security.transition", TransitionAccept),
		} {
			_, _, err = ParseBroker(accepted)
			require.NoError(t, err)
		}
		_, _, err = ParseDevBroker(props)
		require.NoError(t, err)
	}
	for _, onLoopback := range []map[string]string{
		with(nodeWithLogins, "listeners", "CLIENT://a:9092,CONTROLLER://127.0.0.1:9093",
			"controller.quorum.voters", "1@127.0.0.1:9093"),
		with(onlyBroker, "controller.quorum.voters", "1@localhost:9093"),
	} {
		_, _, err := ParseBroker(onLoopback)
		require.NoError(t, err)
	}
}

func TestOnlyListenersForClientsDecideWhetherLoginsAreDemanded(t *testing.T) {
	for protocols, want := range map[[2]string]bool{
		{SASLSSL, SASLSSL}:     true,
		{SASLSSL, Plaintext}:   true,
		{Plaintext, SASLSSL}:   false,
		{Plaintext, Plaintext}: false,
	} {
		for _, host := range []string{"", "localhost"} {
			b := Broker{
				Listeners:           []Endpoint{{Name: "CLIENT", Host: host}, {Name: "CONTROLLER"}},
				ControllerListeners: []string{"CONTROLLER"},
				SecurityProtocols:   m("CLIENT", protocols[0], "CONTROLLER", protocols[1]),
			}
			require.Equal(t, want, b.DemandsLogins(), "%v on %q", protocols, host)
		}
	}
}

func TestAnOpenListenerOnLoopbackCountsOnlyIfAllAreThere(t *testing.T) {
	for host, want := range map[string]bool{"": true, "localhost": false} {
		b := Broker{
			Listeners:         []Endpoint{{Name: "CLIENT", Host: host}, {Name: "LOCAL", Host: "localhost"}},
			SecurityProtocols: m("CLIENT", SASLSSL, "LOCAL", Plaintext),
		}
		require.Equal(t, want, b.DemandsLogins(), host)
	}
}
