package configfile

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

const serviceLinks = "KAFKA_PORT=tcp://10.0.0.1:9092 KAFKA_SERVICE_HOST=10.0.0.1 KAFKA_SERVICE_PORT=9092 KAFKA_SERVICE_PORT_CLIENT=9092 " +
	"KAFKA_PORT_9092_TCP=tcp://10.0.0.1:9092 KAFKA_PORT_9092_TCP_PROTO=tcp KAFKA_UI_PORT=tcp://10.0.0.2:80 KAFKA_ZOOKEEPER_SERVICE_HOST=10.0.0.3"

func TestWithoutDevAWarningNamesKafkaVariables(t *testing.T) {
	b, warnings, _, err := Parse(Sources{
		Environ: strings.Fields(
			"KAFKA_NUM_PARTITIONS=4321 KAFKA_SSL_KEY_PASSWORD=secret KAFKA_OPTS=-Dsecret CLUSTER_ID=x " +
				serviceLinks,
		),
	})
	require.NoError(t, err)
	require.Empty(t, b.Static)
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0].Text, ": KAFKA_NUM_PARTITIONS, KAFKA_OPTS, KAFKA_SSL_KEY_PASSWORD;")
	require.NotRegexp(t, "4321|secret", warnings[0].Text)
}

func TestServiceLinksAreNoKeys(t *testing.T) {
	for _, dev := range []*Dev{nil, &laptop} {
		_, warnings, _, err := Parse(Sources{Dev: dev, Environ: strings.Fields(serviceLinks)})
		require.NoError(t, err)
		require.Empty(t, warnings)
	}
}

func TestDevTakesTheVariablesOfAComposeFile(t *testing.T) {
	b, warnings := parseDev(t, container, `KAFKA_BROKER_ID=7 KAFKA_ZOOKEEPER_CONNECT=secret:2181 CLUSTER_ID=secret
		KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker:29092,SASL_HOST://localhost:9092
		KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,SASL_HOST:SASL_PLAINTEXT KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-256
		KAFKA_LISTENER_NAME_SASL__HOST_SCRAM___SHA___256_SASL_JAAS_CONFIG=jaas KAFKA_LISTENER_NAME_SASL__HOST_MAX_CONNECTIONS=9
		KAFKA_LISTENER_NAME_SASL__HOST_NONSENSE=secret KAFKA_CONFLUENT_LICENSE=secret KAFKA_HEAP_OPTS=secret KAFKA_NUM_PARTITION=secret`)
	require.EqualValues(t, 7, b.NodeID)
	require.Equal(t, "PLAINTEXT://0.0.0.0:29092,SASL_HOST://0.0.0.0:9092", addresses(b.Listeners))
	require.Equal(t, "jaas", b.SASL.Listeners["SASL_HOST"].Mechanisms[config.SCRAM256].JAAS)
	require.Equal(t, "9", b.Static["listener.name.sasl_host.max.connections"])
	require.Contains(
		t,
		warnings,
		": CLUSTER_ID, KAFKA_CONFLUENT_LICENSE, KAFKA_HEAP_OPTS, KAFKA_LISTENER_NAME_SASL__HOST_NONSENSE, KAFKA_NUM_PARTITION, KAFKA_ZOOKEEPER_CONNECT;",
	)
	require.NotContains(t, warnings, "secret")

	_, _, _, err := Parse(Sources{Dev: &laptop, Environ: []string{"KAFKA_NUM_PARTITIONS=0"}})
	require.ErrorContains(t, err, "environment KAFKA_NUM_PARTITIONS")
}

func TestKafkasLogDirectoryHoldsAllData(t *testing.T) {
	for _, name := range []string{"KAFKA_LOG_DIRS", "KAFKA_LOG_DIR", "KAFKA_CFG_LOG_DIRS"} {
		require.Equal(t, "/kraft", KafkaDataDir([]string{"LOG_DIRS=/other", name + "=/kraft"}))
		b, warnings := parseDev(t, Dev{Dir: "/kraft", AbsDir: "/kraft"}, name+"=/kraft")
		require.Equal(t, []string{"/kraft/logs"}, b.LogDirs)
		require.Empty(t, warnings)
		b, warnings = parseDev(t, Dev{Dir: "/flag", AbsDir: "/flag"}, name+"=/kraft")
		require.Equal(t, []string{"/flag/logs"}, b.LogDirs)
		require.Contains(t, warnings, name+" has no effect")
	}
	require.Empty(t, KafkaDataDir([]string{"KAFKA_LOG_DIRS=/a,/b"}))
	b, _ := parseDev(t, laptop, "KAFKA_LOG_DIRS=/a,/b")
	require.Equal(t, []string{"/a", "/b"}, b.LogDirs)
}

func TestOnlyKeysShowThatAContainerWasSetUpForKafka(t *testing.T) {
	require.True(t, hasKafkaKeys([]string{"KAFKA_CFG_NODE_ID=1"}))
	require.False(t, hasKafkaKeys(strings.Fields("NODE_ID=1 KAFKA_HEAP_OPTS=x "+serviceLinks)))
}

func TestKafkasListenersAdvertiseTheContainersName(t *testing.T) {
	named := container
	named.HostName = "kafka"
	for variables, want := range map[string]string{
		"":                                           "localhost:9092",
		"STRANDLINE_LISTENERS=PLAINTEXT://:1":        "localhost:1",
		"KAFKA_CFG_LISTENERS=PLAINTEXT://:1":         "kafka:1",
		"KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:1":      "localhost:1",
		"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://h:1": "h:1",
	} {
		b, warnings := parseDev(t, named, variables)
		require.Equal(t, "PLAINTEXT://"+want, addresses(b.AdvertisedListeners), variables)
		defaulted := strings.HasPrefix(variables, "KAFKA_") && !strings.Contains(variables, "ADVERTISED")
		require.Equal(t, defaulted, strings.Contains(warnings, "advertises PLAINTEXT://"+want), variables)
	}
	_, warnings := parseDev(t, named, "KAFKA_CFG_NODE_ID=1")
	require.Contains(t, warnings, "advertises PLAINTEXT://localhost:9092")
}
