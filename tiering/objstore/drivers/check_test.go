package drivers_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore/drivers"
)

func TestTheCheckRefusesWhatOpenRefuses(t *testing.T) {
	for _, cfg := range []drivers.Config{
		{URL: "s3://key:sesame@bucket/t"},
		{URL: "s3://key:sesame?x@bucket/t"},
		{URL: "file://key:sesame@host/t"},
		{URL: "azblob://acme/logs?sig=sesame"},
		{URL: "s3://bucket", Endpoint: "http://key:sesame@127.0.0.1:1"},
		{URL: "gs://bucket", Endpoint: "key:sesame@127.0.0.1:1"},
		{URL: "gs://bucket", AccessKeyID: "key", SecretAccessKey: "sesame"},
		{URL: "azblob://acme/logs", Checksum: "sha256"},
		{URL: "azblob://acme/logs", KMSKeyID: "AES256"},
		{URL: "gs://bucket", KMSKeyID: "AES256"},
	} {
		_, err := drivers.Open(t.Context(), cfg)
		require.Error(t, err, "%+v", cfg)
		require.NotContains(t, err.Error(), "sesame")
		require.EqualError(t, drivers.CheckSettings(cfg), err.Error())
	}
	for _, url := range []string{"mem:", "s3://bucket", "gs://bucket", "azblob://acme/logs"} {
		require.NoError(t, drivers.CheckSettings(drivers.Config{URL: url}))
	}
	dir := t.TempDir() + "/tier"
	require.NoError(t, drivers.CheckEnvironment(t.Context(), drivers.Config{URL: "file://" + dir}))
	require.NoDirExists(t, dir)
}
