package configfile

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseStoreIgnoresTheServersOtherKeys(t *testing.T) {
	src := Sources{
		Environ: []string{"STRANDLINE_LISTENERS=CLIENT://:9092", "REGION=eu-west-1"},
		Sets: []string{
			"remote.store.url=s3://bucket/prefix", "remote.store.region=${env:REGION}",
			"listener.name.client.ssl.key.password=${file:/missing:key}",
			"config.providers=env", "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
		},
	}
	_, _, _, err := Parse(src)
	require.Error(t, err)
	store, _, err := ParseStore(src)
	require.NoError(t, err)
	require.Equal(t, "s3://bucket/prefix", store.URL)
	require.Equal(t, "eu-west-1", store.Region)

	for set, want := range map[string]string{
		"remote.stor.region=a":             "remote.stor.region",
		"remote.store.path.style=perhaps":  "remote.store.path.style",
		"remote.store.url=file:///logs/in": "lies in the log directory",
	} {
		_, _, err := ParseStore(Sources{Sets: []string{"log.dirs=/logs", set}})
		require.ErrorContains(t, err, want)
	}
}

func TestParseStoreWarnsOnlyOfTheStoresKeys(t *testing.T) {
	_, warnings, err := ParseStore(Sources{Environ: []string{
		"STRANDLINE_REMOTE_STORE_ENDPOINT=", "STRANDLINE_REMOTE_STORE_SOMETHING_ELSE=1",
		"STRANDLINE_LOG_DIRS=~/logs", "KAFKA_NODE_ID=1",
	}})
	require.NoError(t, err)
	var keys []string
	for _, w := range warnings {
		keys = append(keys, w.Key)
	}
	require.ElementsMatch(t, []string{"remote.store.endpoint", "remote.store.something.else"}, keys)
}

func TestParseStoreKnowsAnAttachedTier(t *testing.T) {
	src := Sources{Environ: []string{"STRANDLINE_REMOTE_ATTACH_URL=s3://bucket/source"}}
	store, _, err := ParseStore(src)
	require.NoError(t, err)
	require.Equal(t, "s3://bucket/source", store.URL)
	require.True(t, store.Attached)

	src.Sets = []string{"remote.store.url=s3://bucket/target"} // as `tier move` names its stores
	store, _, err = ParseStore(src)
	require.NoError(t, err)
	require.Equal(t, "s3://bucket/target", store.URL)
	require.False(t, store.Attached)
}
