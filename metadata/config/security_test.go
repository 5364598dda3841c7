package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSecurityKeysBesidePlaintextListeners(t *testing.T) {
	const plain = "PLAINTEXT://h:1"
	for key, value := range m(
		"sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256", "ssl.keystore.password", "hunter2",
		"listener.name.x.plain.sasl.jaas.config", "hunter2",
	) {
		b, warnings, err := ParseBroker(m("listeners", plain, key, value))
		require.NoError(t, err)
		require.Len(t, warnings, 1)
		require.Equal(t, key, warnings[0].Key)
		require.Empty(t, b.TLS)
		require.Empty(t, b.SASL.Listeners)

		_, _, err = ParseBroker(m("listeners", plain, "listener.security.protocol.map", "PLAINTEXT:SSL", key, value))
		require.ErrorContains(t, err, "has TLS but no key")
	}
	for key, value := range m(
		"ssl.client.auth", "REQUIRED", "listener.name.plaintext.ssl.client.auth", "required", "authorizer.class.name", "x",
		"security.inter.broker.protocol", "SSL",
	) {
		_, _, err := ParseBroker(m("listeners", plain, key, value))
		require.ErrorContains(t, err, key)
	}
}

func TestAClientAsksNobodyForACertificate(t *testing.T) {
	settings, err := ClientTLS(m("ssl.client.auth", "required"))
	require.NoError(t, err)
	require.Equal(t, "none", settings.ClientAuth)
}

func TestListenerSecurityIsReadWithoutSecrets(t *testing.T) {
	keys := with(openNode, "node.principals", anonymous, "ssl.client.auth", "REQUIRED",
		"listeners", "client://:9092,USERS://:9094,CONTROLLER://:9093", "sasl.enabled.mechanisms", "SCRAM-SHA-512",
		"listener.security.protocol.map", "CLIENT:SSL,USERS:SASL_SSL,CONTROLLER:SSL",
		"listener.name.controller.ssl.client.auth", "requested")
	whole, _, err := ParseBroker(with(keys, "ssl.keystore.location", "k", "ssl.truststore.location", "t"))
	require.NoError(t, err)
	part, err := ParseListenerSecurity(keys)
	require.NoError(t, err)
	require.Equal(t, whole.Roles, part.Roles)
	require.Equal(t, whole.Listeners, part.Listeners)
	for name, want := range m("CLIENT", "required", "USERS", "none", "CONTROLLER", "requested") {
		require.Equal(t, want, whole.TLS[name].ClientAuth, name)
		require.Equal(t, want, part.TLS[name].ClientAuth, name)
	}
}
