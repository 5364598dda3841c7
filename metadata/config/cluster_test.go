package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func parseOnCluster(settings string) (Broker, error) {
	props := m("controller.listener.names", "CONTROLLER", "listeners", "PLAINTEXT://:9092,CONTROLLER://:9093", votersKey,
		"1@a:9093,2@b:9093,3@c:9093")
	for s := range strings.FieldsSeq(settings) {
		key, value, _ := strings.Cut(s, "=")
		props[key] = value
	}
	b, _, err := ParseBroker(props)
	return b, err
}

func TestControllerAddress(t *testing.T) {
	for settings, want := range map[string]string{
		"node.id=2": "b:9093",
		"node.id=4": ":9093",
		"node.id=4 advertised.listeners=PLAINTEXT://d:1":              "d:9093",
		"node.id=4 advertised.listeners=CONTROLLER://proxy:7":         "proxy:7",
		"node.id=4 process.roles=broker listeners=PLAINTEXT://d:9092": "d:9092",
		"process.roles=controller listeners=CONTROLLER://0.0.0.0:1":   "a:9093",
	} {
		b, err := parseOnCluster(settings)
		require.NoError(t, err, settings)
		require.Equal(t, want, b.ControllerAddress(), settings)
	}
}

func TestBootstrapServerIsSelf(t *testing.T) {
	for servers, joins := range map[string]bool{
		"localhost:9093": false,
		"a:9093":         false,
		"localhost:9095": true,
		"b:9093":         true,
		"a:9093,b:9093":  true,
	} {
		b, err := parseOnCluster(votersKey + "= advertised.listeners=PLAINTEXT://a:9092 " + bootstrapKey + "=" + servers)
		require.NoError(t, err)
		require.Equal(t, joins, len(b.Peers()) > 0, servers)
	}
}

func TestClusterMistakes(t *testing.T) {
	for settings, want := range map[string]string{
		"listeners=PLAINTEXT://:9092":                     "add CONTROLLER://:9093 to listeners",
		"controller.listener.names=":                      "add controller.listener.names=CONTROLLER",
		"inter.broker.listener.name=CONTROLLER":           "not the controller's",
		"process.roles=broker":                            "node.id=1 is in controller.quorum.voters",
		"advertised.listeners=PLAINTEXT://localhost:9092": "node 2 on b cannot reach",
		votersKey + "=1@127.0.0.1:9093,2@b:9093":          "node 2 on b cannot reach",
		votersKey + "=1@a:9093,2@a:9093":                  "both at a:9093",
		votersKey + "=1@a:9093,2@0.0.0.0:9093":            "name the host of node 2",
	} {
		_, err := parseOnCluster(settings)
		require.ErrorContains(t, err, want, settings)
	}
}
