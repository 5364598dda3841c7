package httpauth

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

const (
	withPlain = `listeners=SASL_PLAINTEXT://localhost:9092|sasl.enabled.mechanisms=PLAIN|sasl.mechanism.inter.broker.protocol=PLAIN|` +
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`
	withStores  = "ssl.keystore.location=node.pem|ssl.truststore.location=ca.pem"
	withHTTPS   = "admin.listeners=https://localhost:9644|listener.name.admin.ssl.client.auth=requested"
	withACLs    = "authorizer.class.name=" + config.StandardAuthorizer
	withCluster = "node.id=1|controller.listener.names=CONTROLLER|controller.quorum.voters=1@localhost:9093"
	// withOpenNodes has logins for clients and none for nodes.
	withOpenNodes = withPlain + "|" + withCluster +
		"|listeners=PLAINTEXT://localhost:9094,SASL_PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093"
)

// settings parses key=value pairs, which | separates. A later pair wins.
func settings(t *testing.T, pairs ...string) *config.Broker {
	t.Helper()
	props := map[string]string{}
	for pair := range strings.SplitSeq(strings.Join(pairs, "|"), "|") {
		if key, value, ok := strings.Cut(pair, "="); ok {
			props[key] = value
		}
	}
	b, _, err := config.ParseBroker(props)
	require.NoError(t, err)
	return &b
}

func TestWhereTheConsoleIsOn(t *testing.T) {
	for _, c := range []struct {
		set      []string
		url, off string
	}{
		{url: "http://localhost:9644"},
		{set: []string{"admin.listeners=http://10.0.0.1:1,http://[::1]:2"}, url: "http://[::1]:2"},
		{set: []string{"admin.listeners=http://:9644"}, off: "not on loopback"},
		{set: []string{"admin.listeners=http://:9644|console.enable=true"}, url: "http://localhost:9644"},
		{set: []string{"admin.listeners=http://10.0.0.1:1|console.enable=TRUE"}, url: "http://10.0.0.1:1"},
		{set: []string{"admin.listeners="}, off: "is empty"},
		{set: []string{"console.enable=false"}, off: "is false"},
		{
			set: []string{withCluster, "process.roles=controller|listeners=CONTROLLER://localhost:9093"},
			off: "only a controller",
		},

		{set: []string{withPlain}, url: "http://localhost:9644"},
		{set: []string{withPlain, "admin.listeners=http://10.0.0.1:1|console.enable=true"}, off: "in the clear"},
		{
			set: []string{withPlain, withStores, "admin.listeners=https://10.0.0.1:1|admin.token=x|console.enable=true"},
			url: "https://10.0.0.1:1",
		},
		{set: []string{withStores, withHTTPS, "listeners=SSL://localhost:9092"}, off: "no login"},
		{set: []string{withStores, "listeners=SSL://localhost:9092|ssl.client.auth=required"}, off: "no login"},
		{
			set: []string{withStores, withHTTPS, "listeners=SSL://localhost:9092|ssl.client.auth=required"},
			url: "https://localhost:9644",
		},
		{
			set: []string{
				withStores,
				"listeners=SASL_SSL://localhost:9092|sasl.enabled.mechanisms=SCRAM-SHA-512|listener.name.sasl_ssl.ssl.client.auth=required",
			}, off: "no login",
		},
		{
			set: []string{
				"listeners=SASL_PLAINTEXT://localhost:9092|sasl.enabled.mechanisms=OAUTHBEARER|sasl.oauthbearer.jwks.endpoint.url=file:///keys|" +
					"sasl.oauthbearer.expected.issuer=i|sasl.oauthbearer.expected.audience=a",
			}, off: "no login",
		},

		{set: []string{withOpenNodes}, url: "http://localhost:9644"},
		{set: []string{withOpenNodes, withACLs, "super.users=User:ANONYMOUS"}, url: "http://localhost:9644"},
		{
			set: []string{withOpenNodes, withACLs, "node.principals=User:ANONYMOUS"},
			off: "listener PLAINTEXT lets any program act as a node",
		},
		{
			set: []string{withOpenNodes, withACLs, "inter.broker.listener.name=SASL_PLAINTEXT|node.security.transition=dial"},
			off: "node.security.transition",
		},
	} {
		d := New(Config{Broker: settings(t, c.set...)})
		if c.off != "" {
			require.Contains(t, d.Off(), c.off, c.set)
			continue
		}
		require.Empty(t, d.Off(), c.set)
		require.Equal(t, c.url, d.URL(), c.set)
	}
}
