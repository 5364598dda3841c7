package config

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"strandline/internal/keystore"
)

// RegistryListener is the name of the schema registry's listener in the audit log. It is also its key in Broker.TLS,
// unless it shares the admin listener's entry.
const RegistryListener = "schema-registry"

// SchemaRegistry holds the settings of the built-in schema registry.
type SchemaRegistry struct {
	Listeners []string // URLs
	Optional  bool
	TLS       string // the key of the registry's settings in Broker.TLS, or ""
}

func schemaRegistryKeys() []Key {
	return []Key{
		defineKey(
			"schema.registry.listeners",
			List,
			"",
			nil,
			"HTTP or HTTPS addresses of the built-in schema registry, such as `http://localhost:8081`. HTTPS uses the admin listener's TLS settings.",
		).
			notInKafka().
			holdingURL(),
		defineKey(
			"schema.registry.listeners.optional",
			Bool,
			"false",
			nil,
			"Whether the broker starts, with a warning, if an address of schema.registry.listeners is in use, or if the broker is secured and has no login that HTTP can carry.",
		).
			notInKafka(),
	}
}

// httpAddresses reads a key that lists the URLs of HTTP listeners.
func httpAddresses(v values, key string) ([]string, error) {
	for _, a := range v.list(key) {
		if !isListenerURL(a) {
			return nil, keyErr(key, "%s: %q is not of the form http://host:port or https://host:port", key, RedactURL(a))
		}
	}
	return v.list(key), nil
}

func isListenerURL(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	_, err = strconv.ParseUint(u.Port(), 10, 16)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && (u.Path == "" || u.Path == "/")
}

func anyHTTPS(addresses []string) bool {
	return slices.ContainsFunc(addresses, func(url string) bool {
		return strings.HasPrefix(strings.ToLower(url), "https:")
	})
}

func parseSchemaRegistry(b *Broker, v values) (err error) {
	b.SchemaRegistry.Optional = v.bool("schema.registry.listeners.optional")
	b.SchemaRegistry.Listeners, err = httpAddresses(v, "schema.registry.listeners")
	if err != nil || !anyHTTPS(b.SchemaRegistry.Listeners) {
		return err
	}
	b.SchemaRegistry.TLS = AdminListener
	if anyHTTPS(b.AdminListeners) {
		return nil
	}
	t, err := listenerTLS(b, v, AdminListener)
	if t.ClientAuth == keystore.ClientAuthRequired {
		// the certificate is optional, since a client may log in with a password
		t.ClientAuth = keystore.ClientAuthRequested
	}
	b.TLS[RegistryListener], b.SchemaRegistry.TLS = t, RegistryListener
	return err
}

// SchemasTopicConfigs returns the configs of the registry's topic, whatever the brokers'
// defaults are. No record expires, in either tier.
func SchemasTopicConfigs(tiered bool) map[string]string {
	configs := map[string]string{
		"cleanup.policy":                 "delete",
		"retention.ms":                   "-1",
		"retention.bytes":                "-1",
		"local.retention.ms":             "-1",
		"local.retention.bytes":          "-1",
		"flush.messages":                 "1",
		"unclean.leader.election.enable": "false",
		"compression.type":               "producer",
		"max.message.bytes":              "33554432",
		"segment.bytes":                  "67108864",
		"remote.copy.max.lag.ms":         "10000",
		"remote.copy.lag.ms":             "0",
		"remote.copy.lag.bytes":          "0",
	}
	if tiered {
		configs["remote.storage.enable"] = "true"
	}
	return configs
}
