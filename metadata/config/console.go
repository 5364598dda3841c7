package config

import (
	"net/url"
	"strings"
)

// Values of console.enable.
const (
	ConsoleAuto = "auto"
	ConsoleOn   = "true"
	ConsoleOff  = "false"
)

// Console holds the settings of the web console.
type Console struct {
	Enable   string
	ReadOnly bool
	Hosts    []string
	// Registry has the keys console.schema.registry.* that are set, without "console.".
	Registry map[string]string
	OIDC     OIDC
}

func consoleKeys() []Key {
	return append([]Key{
		defineKey(
			"console.enable",
			String,
			ConsoleAuto,
			oneOf{ConsoleAuto, ConsoleOn, ConsoleOff},
			"Whether the admin listener serves the web console. auto serves it only on the loopback addresses of admin.listeners, and true on all of them.",
		).
			notInKafka(),
		defineKey("console.read.only", Bool, "false", nil,
			"Whether this node's console refuses every action, whatever the user's rights.").notInKafka(),
		defineKey(
			"console.hosts",
			List,
			"",
			nil,
			"Further host names for the console, and for all paths of an admin listener without credentials. IP addresses, localhost, the machine's name and the hosts of its listeners need no entry.",
		).
			notInKafka(),
		defineKey("console.schema.registry.url", List, "", nil,
			"Addresses of a schema registry that the console uses in place of the cluster's own.").notInKafka().
			holdingURL(),
		optionalKey("console.schema.registry.basic.auth.user.info", Password, nil,
			"USER:PASSWORD with which the console logs in to that registry.").notInKafka(),
		optionalKey("console.schema.registry.bearer.auth.token", Password, nil,
			"Bearer token for that registry, in place of a password.").notInKafka(),
		optionalKey("console.schema.registry.ssl.truststore.location", String, nil,
			"File with the CAs of that registry. Without it, the system's CAs are trusted.").notInKafka(),
		optionalKey("console.schema.registry.ssl.truststore.password", Password, nil,
			"Password of that trust store.").notInKafka(),
		optionalKey("console.schema.registry.ssl.keystore.location", String, nil,
			"File with the console's private key and certificates for that registry.").notInKafka(),
		optionalKey("console.schema.registry.ssl.keystore.password", Password, nil,
			"Password of that key store.").notInKafka(),
		optionalKey("console.schema.registry.ssl.key.password", Password, nil,
			"Password of the private key in that key store.").notInKafka(),
	}, oidcKeys()...)
}

func parseConsole(b *Broker, v values) error {
	b.Console = Console{
		Enable:   v.text("console.enable"),
		ReadOnly: v.bool("console.read.only"),
		Hosts:    v.list("console.hosts"),
	}
	for _, host := range b.Console.Hosts {
		if strings.ContainsAny(host, ":/* ") {
			return keyErr("console.hosts",
				"console.hosts: %q is no host name; write it without a scheme, a port or a wildcard", host)
		}
	}
	if err := parseOIDC(&b.Console, v); err != nil {
		return err
	}
	return parseConsoleRegistry(&b.Console, v)
}

func parseConsoleRegistry(c *Console, v values) error {
	const key = "console.schema.registry.url"
	for _, address := range v.list(key) {
		// The URL may not contain a password, because DescribeConfigs and logged errors would show it.
		if u, err := url.Parse(address); err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" ||
			u.User != nil {
			return keyErr(
				key,
				"%s: want http://HOST:PORT or https://HOST:PORT; a login belongs in console.schema.registry.basic.auth.user.info",
				key,
			)
		}
	}
	for _, k := range consoleKeys() {
		if !strings.HasPrefix(k.Name, "console.schema.registry.") || v[k.Name] == "" {
			continue
		}
		if len(v.list(key)) == 0 {
			return keyErr(k.Name, "%s needs %s", k.Name, key)
		}
		if c.Registry == nil {
			c.Registry = map[string]string{}
		}
		c.Registry[strings.TrimPrefix(k.Name, "console.")] = v[k.Name]
	}
	return nil
}
