package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"strandline/internal/keystore"
)

// AdminListener is the admin listener's key in Broker.TLS. It cannot clash with Kafka listener names, which are upper
// case.
const AdminListener = "admin"

const defaultEngineFactory = "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"

func perListener(k Key) Key { k.Dynamic = PerListener; return k }

// tlsKeys returns the ssl.* keys. They have no validation rules, because any value is accepted while no listener has
// TLS.
func tlsKeys() []Key {
	const formats = "JKS, PKCS12 or PEM. The content decides among them, and any other type is refused."
	const noJava = "TLS is Go's, without Java's providers and algorithms"
	return []Key{
		perListener(optionalKey(
			"ssl.keystore.location",
			String,
			nil,
			"File with the private key and its certificates, or a tls.crt beside its tls.key. It is reloaded when it changes.",
		)),
		perListener(optionalKey("ssl.keystore.password", Password, nil, "Password of a PKCS12 or JKS key store.")),
		perListener(defineKey("ssl.keystore.type", String, "JKS", nil, formats)),
		perListener(optionalKey("ssl.key.password", Password, nil,
			"Password of the private key in a JKS or PEM key store.")),
		perListener(optionalKey("ssl.keystore.key", Password, nil,
			"Private key as PEM text, in place of ssl.keystore.location.")),
		perListener(optionalKey("ssl.keystore.certificate.chain", Password, nil,
			"Certificates of ssl.keystore.key as PEM text.")),
		perListener(optionalKey(
			"ssl.truststore.location",
			String,
			nil,
			"File with the trusted CAs. It is reloaded when it changes. Without a trust store, the system's CAs are trusted.",
		)),
		perListener(optionalKey("ssl.truststore.password", Password, nil, "Password of a PKCS12 or JKS trust store.")),
		perListener(defineKey("ssl.truststore.type", String, "JKS", nil, formats)),
		perListener(optionalKey("ssl.truststore.certificates", Password, nil,
			"Trusted CAs as PEM text, in place of ssl.truststore.location.")),
		perBroker(defineKey(
			"ssl.client.auth",
			String,
			keystore.ClientAuthNone,
			nil,
			"Whether clients send a certificate: none, requested or required. SASL_SSL listeners and the admin listener read it only with their listener prefix.",
		)),
		perBroker(defineKey("ssl.enabled.protocols", List, "TLSv1.2,TLSv1.3", nil,
			"TLS versions. Those before TLSv1.2 are never used.")),
		perBroker(defineKey("ssl.cipher.suites", List, "", nil,
			"Cipher suites, by Java's names. Empty allows all secure ones. One suite of TLS 1.3 allows all three.")),
		perBroker(defineKey("ssl.endpoint.identification.algorithm", String, "https", nil,
			"https checks that another node's certificate has the name that was dialed. Empty turns that off.")),
		defineKey(
			"ssl.principal.mapping.rules",
			String,
			"DEFAULT",
			nil,
			"Rules that turn a certificate's subject into a user name: `RULE:pattern/replacement/` with an optional L or U, and `DEFAULT`. The first whole match wins.",
		),
		defineKey("ssl.allow.dn.changes", Bool, "false", nil,
			"Whether a key store that is set at run time may have another subject."),
		defineKey("ssl.allow.san.changes", Bool, "false", nil,
			"Whether a key store that is set at run time may lack names of the current certificate."),
		perBroker(optionalKey("ssl.engine.factory.class", Class, nil,
			"A TLS listener refuses any class but Kafka's default.")),
		perBroker(defineKey("ssl.protocol", String, "TLSv1.3", nil, "").ignoredBecause(
			"ssl.enabled.protocols selects the versions")),
		perBroker(defineKey("ssl.keymanager.algorithm", String, "SunX509", nil, "").ignoredBecause(noJava)),
		perBroker(defineKey("ssl.trustmanager.algorithm", String, "PKIX", nil, "").ignoredBecause(noJava)),
		perBroker(optionalKey("ssl.provider", String, nil, "").ignoredBecause(noJava)),
		perBroker(optionalKey("ssl.secure.random.implementation", String, nil, "").ignoredBecause(noJava)),
		clusterWide(defineKey("config.providers", List, "", nil,
			"Names of the providers that fill in `${NAME:path:key}` in the server configuration. "+
				"`config.providers.NAME.class` is Kafka's FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider. Values that are set at run time are not filled in.")),
		optionalKey("admin.token", Password, nil,
			"Bearer token that opens the admin listener's pages, metrics and profiles. /livez and /readyz need none.").
			notInKafka(),
		optionalKey(
			"admin.principals",
			String,
			nil,
			"Principals whose client certificates open the admin listener, separated by semicolons. super.users do too. If both are empty, every trusted certificate does, unless the cluster has logins and ACLs.",
		).
			notInKafka(),
	}
}

func (k Key) ignoredBecause(reason string) Key {
	k.Doc = "No effect: " + reason + "."
	return k.ignored(reason)
}

func listenerKeyPrefix(listener string) string {
	return listenerPrefix + strings.ToLower(listener) + "."
}

// forListener returns a copy of v in which each listener.name.NAME.KEY of the named listener overrides KEY.
func (v values) forListener(name string) values {
	own := values{}
	maps.Copy(own, v)
	for key, value := range v {
		if base, ok := strings.CutPrefix(key, listenerKeyPrefix(name)); ok {
			own[base] = value
		}
	}
	return own
}

// ClientTLS reads the ssl.* settings of a Java client. It ignores other keys.
func ClientTLS(props map[string]string) (keystore.Settings, error) {
	t, err := readTLS(props)
	t.ClientAuth = keystore.ClientAuthNone // a key of listeners, which clients' files often have too
	return t, err
}

func readTLS(v values) (keystore.Settings, error) {
	t := keystore.Settings{
		KeyStore: keystore.Source{
			Location:     v.text("ssl.keystore.location"),
			Password:     v.text("ssl.keystore.password"),
			KeyPassword:  v.text("ssl.key.password"),
			Key:          v.text("ssl.keystore.key"),
			Certificates: v.text("ssl.keystore.certificate.chain"),
		},
		TrustStore: keystore.Source{
			Location:     v.text("ssl.truststore.location"),
			Password:     v.text("ssl.truststore.password"),
			Certificates: v.text("ssl.truststore.certificates"),
		},
		ClientAuth:      cmp.Or(strings.ToLower(v.text("ssl.client.auth")), keystore.ClientAuthNone),
		Protocols:       v.list("ssl.enabled.protocols"),
		CipherSuites:    v.list("ssl.cipher.suites"),
		VerifyHost:      v.text("ssl.endpoint.identification.algorithm") != "",
		PrincipalRules:  v.text("ssl.principal.mapping.rules"),
		AllowDNChanges:  v.bool("ssl.allow.dn.changes"),
		AllowSANChanges: v.bool("ssl.allow.san.changes"),
	}
	for _, key := range []string{"ssl.keystore.type", "ssl.truststore.type"} {
		if !slices.Contains([]string{"", "JKS", "PKCS12", "PEM"}, strings.ToUpper(v.text(key))) {
			return t, keyErr(key, "%s=%s is not supported: convert the store to PKCS12, JKS or PEM", key, v.text(key))
		}
	}
	switch class := v.text("ssl.engine.factory.class"); {
	case class != "" && class != defaultEngineFactory:
		return t, keyErr("ssl.engine.factory.class",
			"ssl.engine.factory.class=%s is a Java class, which cannot run here; remove the line", class)
	case !slices.Contains([]string{keystore.ClientAuthNone, keystore.ClientAuthRequested, keystore.ClientAuthRequired},
		t.ClientAuth):
		return t, keyErr("ssl.client.auth", "ssl.client.auth=%s: want none, requested or required", t.ClientAuth)
	case (t.KeyStore.Key == "") != (t.KeyStore.Certificates == ""):
		return t, keyErr("ssl.keystore.key",
			"ssl.keystore.key and ssl.keystore.certificate.chain go together: one of them is missing")
	case t.KeyStore.Key != "" && t.KeyStore.Location != "":
		return t, keyErr("ssl.keystore.key", "ssl.keystore.key and ssl.keystore.location are both set: remove one")
	case t.TrustStore.Certificates != "" && t.TrustStore.Location != "":
		return t, keyErr("ssl.truststore.certificates",
			"ssl.truststore.certificates and ssl.truststore.location are both set: remove one")
	}
	return t, nil
}

// clientAuthOf returns a listener's ssl.client.auth. Only an SSL listener reads that key without its prefix.
func clientAuthOf(b *Broker, v values, listener string) string {
	value, own := v[listenerKeyPrefix(listener)+"ssl.client.auth"]
	if !own && b.SecurityProtocols[listener] == SSL {
		value = v["ssl.client.auth"]
	}
	return cmp.Or(strings.ToLower(strings.TrimSpace(value)), keystore.ClientAuthNone)
}

// listenerTLS reads the settings of one listener.
func listenerTLS(b *Broker, v values, name string) (keystore.Settings, error) {
	own := v.forListener(name)
	own["ssl.client.auth"] = clientAuthOf(b, v, name)
	t, err := readTLS(own)
	if err != nil {
		return t, keyErr("listeners", "listener %s: %v", name, err)
	}
	if _, binds := findEndpoint(b.Listeners, name); (binds || name == AdminListener) &&
		t.KeyStore.Location+t.KeyStore.Key == "" {
		return t, keyErr("ssl.keystore.location",
			"listener %s has TLS but no key: set ssl.keystore.location, or %sssl.keystore.location",
			name, listenerKeyPrefix(name))
	}
	return t, nil
}

// parseTLSListeners fills in Broker.TLS. It includes a controller listener that this node only dials.
func parseTLSListeners(b *Broker, v values) error {
	b.TLS = map[string]keystore.Settings{}
	for _, name := range b.listenerNames() {
		if b.UsesTLS(name) {
			t, err := listenerTLS(b, v, name)
			if err != nil {
				return err
			}
			b.TLS[name] = t
		}
	}
	if err := parseAdminSecurity(b, v); err != nil {
		return err
	}
	if err := parseSchemaRegistry(b, v); err != nil {
		return err
	}
	if len(b.TLS) > 0 || b.Secured() {
		return nil
	}
	// Container images and templates set ssl.* keys even if TLS is off, so they are normally tolerated. But if listeners
	// is unset or client certificates are demanded, the TLS listener was probably forgotten.
	for _, name := range nonDefaultTLSKeys(v) {
		if v["listeners"] == "" ||
			(strings.HasSuffix(name, "ssl.client.auth") && strings.EqualFold(v[name], keystore.ClientAuthRequired)) {
			return keyErr(name, "%s is set, but no listener has TLS: add an SSL listener to listeners, or remove the line",
				name)
		}
	}
	return nil
}

// nonDefaultTLSKeys lists the effective ssl.* keys that differ from their defaults.
func nonDefaultTLSKeys(v values) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v)), func(name string) bool {
		k := brokerKeyOrUnknown(name)
		return !strings.HasPrefix(baseName(k), "ssl.") || k.Effect != Effective || v[name] == k.Default || v[name] == ""
	})
}

// baseName returns a key's name without its listener prefix.
func baseName(k Key) string {
	if strings.HasPrefix(k.Name, listenerPrefix) && len(k.Synonyms) > 0 {
		return k.Synonyms[len(k.Synonyms)-1]
	}
	return k.Name
}

func parseAdminSecurity(b *Broker, v values) error {
	b.AdminToken = v.text("admin.token")
	for principal := range strings.SplitSeq(v.text("admin.principals")+";"+v["super.users"], ";") {
		if principal = strings.TrimSpace(principal); principal != "" {
			b.AdminPrincipals = append(b.AdminPrincipals, principal)
		}
	}
	if !anyHTTPS(b.AdminListeners) {
		if v.text("admin.principals") != "" {
			return keyErr("admin.principals", "admin.principals needs an https address in admin.listeners")
		}
		return nil
	}
	t, err := listenerTLS(b, v, AdminListener)
	switch {
	case err != nil:
		return err
	case t.ClientAuth == keystore.ClientAuthNone && b.AdminToken == "" && (!b.HasLogins() || !b.HasRole(RoleBroker)):
		return keyErr(
			"admin.token",
			"an https admin listener needs a way to admit callers: set admin.token, or listener.name.admin.ssl.client.auth=required",
		)
	case t.ClientAuth != keystore.ClientAuthNone && t.TrustStore.Location+t.TrustStore.Certificates == "":
		return keyErr("ssl.truststore.location",
			"the admin listener asks for client certificates but has no trust store: set ssl.truststore.location")
	case t.ClientAuth == keystore.ClientAuthRequired:
		t.ClientAuth = keystore.ClientAuthRequested // health probes have no certificate, so each request is checked instead
	}
	b.TLS[AdminListener] = t
	return nil
}

// tlsWarnings lists the ssl.* keys that no listener reads.
func tlsWarnings(b Broker) (warnings []Warning) {
	for _, name := range nonDefaultTLSKeys(b.Static) {
		if len(b.TLS) == 0 && !hasUnknownListenerPrefix(name, b.Listeners) {
			warnings = append(warnings, noEffectWarning(name, "no listener has TLS"))
		}
	}
	return warnings
}
