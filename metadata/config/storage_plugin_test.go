package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOneWarningGivesTheStoreOfAPlugin(t *testing.T) {
	const p = "rsm.config.storage."
	for want, props := range map[string]map[string]string{
		"s3://b/strandline remote.store.endpoint=http://[hidden]@h:1 remote.store.region=r": m(
			p+"s3.bucket.name", "b", p+"s3.endpoint.url", "http://u:hush@h:1", p+"s3.region", "r",
			p+"aws.secret.access.key", "hush"),
		"gs://b/strandline":        m(p+"gcs.bucket.name", "b", "remote.log.storage.system.enable", "true"),
		"azblob://a/c/strandline":  m(p+"azure.account.name", "a", p+"azure.container.name", "c"),
		"file:///mnt/t/strandline": m(p+"root", "/mnt/t/"),
		"s3://BUCKET/strandline":   m(pluginClassKey, "org.example.Other", "rlmm.config.x", "1"),
	} {
		_, warnings, err := ParseBroker(props)
		require.NoError(t, err)
		require.Len(t, warnings, 1)
		require.Contains(t, warnings[0].Text, "set remote.store.url="+want+" and")
		require.NotContains(t, warnings[0].Text, "hush")

		props["remote.store.url"] = "mem:"
		_, warnings, err = ParseBroker(props)
		require.NoError(t, err)
		require.Len(t, warnings, len(props)-1)
		require.True(t, warnings[0].NoEffect)
	}
}
