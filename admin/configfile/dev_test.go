package configfile

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

func parseDev(t *testing.T, dev Dev, variables string, sets ...string) (config.Broker, string) {
	t.Helper()
	b, warnings, _, err := Parse(Sources{Dev: &dev, Environ: strings.Fields(variables), Sets: sets})
	require.NoError(t, err)
	return b, warningText(warnings)
}

func warningText(warnings []config.Warning) (text string) {
	for _, w := range warnings {
		text += w.Text + "\n"
	}
	return text
}

func addresses(endpoints []config.Endpoint) string {
	var list []string
	for _, e := range endpoints {
		list = append(list, e.Name+"://"+e.Address())
	}
	return strings.Join(list, ",")
}

var (
	laptop    = Dev{Dir: "/tmp/d", AbsDir: "/tmp/d", Temporary: true}
	container = Dev{Dir: "/tmp/d", AbsDir: "/tmp/d", Temporary: true, AllAddresses: true}
)

func TestDevDefaults(t *testing.T) {
	b, warnings := parseDev(t, Dev{Dir: "./data", AbsDir: "/c# 100%/data"}, "")
	require.Empty(t, warnings)
	require.Equal(t, []string{"data/logs", "data/metadata", "data/cache"},
		[]string{b.LogDirs[0], b.MetadataLogDir, b.Cache.Dir})
	require.Equal(t, "file:///c%23 100%25/data/tier", b.Store.URL)
	require.True(t, b.TierByDefault && b.TierCompactedByDefault)
	require.Equal(t, "PLAINTEXT://localhost:9092", addresses(b.Listeners))
	require.Equal(t, []string{"http://localhost:9644", "http://localhost:8081"},
		append(b.AdminListeners, b.SchemaRegistry.Listeners...))
	require.Equal(t, "0", b.Static["group.initial.rebalance.delay.ms"])

	b, warnings = parseDev(t, container, "STRANDLINE_DEV_ALL_ADDRESSES=true")
	require.Empty(t, warnings)
	require.Equal(t, []string{"http://0.0.0.0:9644", "http://0.0.0.0:8081"},
		append(b.AdminListeners, b.SchemaRegistry.Listeners...))
	require.Equal(t, config.ConsoleOn, b.Console.Enable)
}

func TestEverySourceOverridesDev(t *testing.T) {
	b, _ := parseDev(t, laptop,
		"STRANDLINE_NUM_PARTITIONS=2 KAFKA_NUM_PARTITIONS=3 KAFKA_DISK_RESERVED_BYTES=4 STRANDLINE_LOG_LEVEL=warn",
		"log.level=debug", "schema.registry.listeners=")
	require.Equal(t, "2", b.Static["num.partitions"])
	require.EqualValues(t, 4, b.DiskReservedBytes)
	require.Equal(t, "debug", b.LogLevel)
	require.Empty(t, b.SchemaRegistry.Listeners)

	b, warnings := parseDev(t, laptop, "", "log.dir=/mine")
	require.Equal(t, []string{"/mine"}, b.LogDirs)
	require.Contains(t, warnings, "--data-dir keeps all data")
}

func TestTemporaryDataTakesNoStoreOfTheUsers(t *testing.T) {
	for _, src := range []Sources{
		{Sets: []string{"remote.store.url=s3://b/p"}},
		{Environ: []string{"STRANDLINE_REMOTE_STORE_URL=s3://b/p"}},
		{Environ: []string{"KAFKA_REMOTE_STORE_URL=s3://b/p"}},
	} {
		src.Dev = &laptop
		_, _, _, err := Parse(src)
		require.ErrorContains(t, err, "add --data-dir")
		src.Dev = &Dev{Dir: "/d", AbsDir: "/d"}
		b, _, _, err := Parse(src)
		require.NoError(t, err)
		require.Equal(t, "s3://b/p", b.Store.URL)
	}
	b, _ := parseDev(t, laptop, "STRANDLINE_REMOTE_STORE_URL=")
	require.Equal(t, "file:///tmp/d/tier", b.Store.URL, "an empty value does not bring ./data/tier back")
}

func TestDevListenersFitEachOther(t *testing.T) {
	for _, c := range []struct {
		dev                              Dev
		variables, listeners, advertised string
	}{
		{container, "", "PLAINTEXT://0.0.0.0:9092", "PLAINTEXT://localhost:9092"},
		{
			container, "STRANDLINE_ADVERTISED_LISTENERS=PLAINTEXT://h:32768", "PLAINTEXT://0.0.0.0:9092",
			"PLAINTEXT://h:32768",
		},
		{container, "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://h:29092", "PLAINTEXT://0.0.0.0:29092", "PLAINTEXT://h:29092"},
		{laptop, "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://h:29092", "PLAINTEXT://localhost:29092", "PLAINTEXT://h:29092"},
		{laptop, "STRANDLINE_LISTENERS=PLAINTEXT://127.0.0.1:0", "PLAINTEXT://127.0.0.1:0", "PLAINTEXT://127.0.0.1:0"},
		{laptop, "STRANDLINE_LISTENERS=PLAINTEXT://[::]:0", "PLAINTEXT://[::]:0", "PLAINTEXT://localhost:0"},
		{
			container,
			"KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER " +
				"KAFKA_CFG_NODE_ID=0 KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093",
			"PLAINTEXT://:9092,CONTROLLER://:9093", "PLAINTEXT://localhost:9092",
		},
	} {
		b, warnings := parseDev(t, c.dev, c.variables)
		require.Empty(t, warnings, c.variables)
		require.Equal(t, c.listeners, addresses(b.Listeners), c.variables)
		require.Equal(t, c.advertised, addresses(b.AdvertisedListeners), c.variables)
	}
}
