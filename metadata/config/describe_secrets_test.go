package config

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestURLsAreDescribedWithoutSecrets(t *testing.T) {
	for url, want := range map[string]string{
		"https://provider:8443/keys":             "https://provider:8443/keys",
		"file:///etc/keys@2.json":                "file:///etc/keys@2.json",
		"https://user:hunter2@provider/keys":     "https://[hidden]@provider/keys",
		"https://hunter2@provider/keys":          "https://[hidden]@provider/keys",
		"https://user:a/b@c#hunter2@provider/":   "https://[hidden]@provider/",
		"https://user:hunter2?x@provider/":       "https://[hidden]",
		"https://provider/keys?secret=hunter2":   "https://provider/keys?[hidden]",
		"s3://user:hunter2@bucket":               "s3://[hidden]@bucket",
		"file://user:hunter2@host/":              "file://[hidden]@host/",
		"user:hunter2@provider/keys":             "[hidden]@provider/keys",
		"https://user:hunter2@provider/?hunter2": "https://[hidden]@provider/?[hidden]",
	} {
		for _, key := range []string{
			"remote.store.url", "remote.attach.url", "remote.store.endpoint",
			"admin.listeners", "schema.registry.listeners", "console.schema.registry.url",
			"sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.token.endpoint.url",
			"listener.name.a.sasl.oauthbearer.jwks.endpoint.url",
			"listener.name.a.oauthbearer.sasl.oauthbearer.token.endpoint.url",
		} {
			set, shown := map[string]string{key: url}, map[string]string{}
			for _, v := range append(DescribeBroker(Layers{Static: set, Broker: set}), DescribeCluster(set)...) {
				shown[v.Name] = v.Value
				require.NotContains(t, fmt.Sprint(v.Value, v.Synonyms), "hunter2")
			}
			require.Equal(t, want, shown[key], key)
		}
	}
}
