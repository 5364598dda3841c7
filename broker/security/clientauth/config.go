package clientauth

import (
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	franzsasl "github.com/twmb/franz-go/pkg/sasl"

	"strandline/broker/security/mskiam"
	"strandline/broker/security/sasl"
	"strandline/internal/jaas"
	"strandline/internal/keystore"
	"strandline/internal/textfile"
	"strandline/metadata/config"
)

// Protocols are the values of security.protocol.
var Protocols = []string{config.Plaintext, config.SSL, config.SASLPlaintext, config.SASLSSL}

// librdkafkaNames are librdkafka's names for settings that Java has too.
var librdkafkaNames = map[string]string{
	"ssl.ca.location":     "ssl.truststore.location",
	"ssl.ca.pem":          "ssl.truststore.certificates",
	"ssl.key.pem":         "ssl.keystore.key",
	"ssl.certificate.pem": "ssl.keystore.certificate.chain",
	"sasl.mechanisms":     "sasl.mechanism",

	"sasl.oauthbearer.client.id":     "sasl.oauthbearer.client.credentials.client.id",
	"sasl.oauthbearer.client.secret": "sasl.oauthbearer.client.credentials.client.secret",
}

// librdkafkaFiles maps librdkafka's keys for PEM files to the Java keys that take the same PEM inline.
var librdkafkaFiles = map[string]string{
	"ssl.key.location":         "ssl.keystore.key",
	"ssl.certificate.location": "ssl.keystore.certificate.chain",
}

// jaasOptions are the keys that override an option of the JAAS line.
var jaasOptions = map[string]string{
	"sasl.username":          "username",
	"sasl.password":          "password",
	"sasl.oauthbearer.scope": "scope",
	"sasl.oauthbearer.client.credentials.client.id":     "clientId",
	"sasl.oauthbearer.client.credentials.client.secret": "clientSecret",
}

// Keys are all the security settings that take effect.
var Keys = slices.Concat(strings.Fields(`
	security.protocol enable.ssl.certificate.verification ssl.cipher.suites ssl.enabled.protocols
	ssl.endpoint.identification.algorithm ssl.key.password ssl.keystore.location ssl.keystore.password ssl.keystore.type
	ssl.protocol ssl.truststore.password ssl.truststore.type sasl.jaas.config sasl.login.callback.handler.class
	sasl.client.callback.handler.class sasl.oauthbearer.method sasl.oauthbearer.token.endpoint.url`),
	slices.Collect(maps.Keys(librdkafkaNames)), slices.Collect(maps.Values(librdkafkaNames)),
	slices.Collect(maps.Keys(librdkafkaFiles)), slices.Collect(maps.Keys(jaasOptions)))

// Config says how a client connects. The zero value is plaintext without a login.
type Config struct {
	TLS       bool
	Stores    *keystore.Store     // may be nil without TLS
	Mechanism franzsasl.Mechanism // nil: no login
	// Dial opens the socket on which TLS and the login run. nil means TCP.
	Dial     func(ctx context.Context, address string) (net.Conn, error)
	ClientID string
	// Errors call the client by Name, such as "this command", and point to the Flag that gave the settings.
	Name, Flag string

	user, password string // of a login by password
}

func securityProtocolName(tls, usesSASL bool) string {
	switch {
	case tls && usesSASL:
		return config.SASLSSL
	case usesSASL:
		return config.SASLPlaintext
	case tls:
		return config.SSL
	}
	return config.Plaintext
}

// Protocol returns the value of security.protocol.
func (c Config) Protocol() string { return securityProtocolName(c.TLS, c.Mechanism != nil) }

// DefaultPrincipal returns the principal that a broker with Kafka's default mapping gives this client, or "" if the
// settings do not show it.
func (c Config) DefaultPrincipal() (principal string, byCertificate bool) {
	switch {
	case c.Mechanism == nil && c.TLS && c.Stores.OwnPrincipal() != "":
		return c.Stores.OwnPrincipal(), true
	case c.Mechanism == nil:
		return "User:ANONYMOUS", false
	case c.Mechanism.Name() == config.OAuthBearer || c.Mechanism.Name() == mskiam.Mechanism:
		return "", false
	}
	return "User:" + c.user, false
}

// Parse parses TLS and SASL settings, given by their Java or librdkafka names. Its errors contain no secrets.
func Parse(given map[string]string) (Config, error) { return parse(given, nil) }

// ParseForMirror is Parse for settings that a broker got over the network. Their sender must not borrow the broker's
// identity, so they may name no file, and AWS_MSK_IAM works only as far as iam allows.
func ParseForMirror(given map[string]string, iam config.MirrorIAM) (Config, error) {
	if err := CheckInline(given); err != nil {
		return Config{}, err
	}
	return parse(given, &iam)
}

func parse(given map[string]string, iam *config.MirrorIAM) (s Config, err error) {
	values, err := ToJavaKeyNames(given)
	if err != nil {
		return s, err
	}
	protocol := strings.ToUpper(cmp.Or(values["security.protocol"], config.Plaintext))
	if !slices.Contains(Protocols, protocol) {
		return s, fmt.Errorf("security.protocol=%s: want one of %s",
			textfile.QuoteUnprintable(values["security.protocol"]), strings.Join(Protocols, ", "))
	}
	s.TLS = strings.HasSuffix(protocol, "SSL")
	// Load the TLS settings even if security.protocol is unset, because an HTTPS admin listener may need them.
	if s.TLS || (values["security.protocol"] == "" && len(values) > 0) {
		if s.Stores, err = OpenKeyStore(values); err != nil {
			return s, err
		}
	}
	if strings.HasPrefix(protocol, "SASL") {
		s.Mechanism, err = readSASLMechanism(values, iam)
		module, _ := LoginModule(values) // err has the same failure
		s.user = module.Options["username"]
		s.password = module.Options["password"]
	}
	return s, err
}

// ToJavaKeyNames replaces librdkafka's keys with Java's. It reads the PEM files for which Java has no key.
func ToJavaKeyNames(given map[string]string) (map[string]string, error) {
	values := maps.Clone(given)
	for _, key := range slices.Sorted(maps.Keys(given)) {
		java, value := cmp.Or(librdkafkaNames[key], librdkafkaFiles[key]), given[key]
		// librdkafka's "probe" means the system's CAs
		if java == "" || value == "" || (key == "ssl.ca.location" && value == "probe") {
			continue
		}
		if librdkafkaFiles[key] != "" &&
			strings.HasSuffix(strings.ToUpper(cmp.Or(given["security.protocol"], config.SSL)), "SSL") {
			content, err := textfile.Read(value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", key, err)
			}
			value = filterPEMBlocks(content, key == "ssl.certificate.location")
		}
		if values[java] != "" && values[java] != value {
			return nil, fmt.Errorf("%s and %s are the same setting and differ; remove one", key, java)
		}
		values[java] = value
		delete(values, key)
	}
	if strings.EqualFold(values["ssl.endpoint.identification.algorithm"], "none") {
		values["ssl.endpoint.identification.algorithm"] = ""
	}
	return values, nil
}

// filterPEMBlocks returns either the certificates of a file or its other blocks. librdkafka
// lets one file hold both the key and the certificates.
func filterPEMBlocks(content string, wantCertificates bool) string {
	var kept []byte
	for block, rest := pem.Decode([]byte(content)); block != nil; block, rest = pem.Decode(rest) {
		if (block.Type == "CERTIFICATE") == wantCertificates {
			kept = append(kept, pem.EncodeToMemory(block)...)
		}
	}
	// with no matching block, package keystore gets the whole file and reports the error
	return cmp.Or(string(kept), content)
}

// OpenKeyStore opens the key and trust stores of settings that have Java's names.
func OpenKeyStore(values map[string]string) (*keystore.Store, error) {
	if !strings.EqualFold(cmp.Or(values["enable.ssl.certificate.verification"], "true"), "true") {
		return nil, errors.New(
			"enable.ssl.certificate.verification: a broker's certificate is always verified; remove the key, and name the broker's authority in ssl.ca.location",
		)
	}
	settings, err := config.ClientTLS(values)
	if err != nil {
		return nil, err
	}
	return keystore.OpenClient(settings)
}

// mechanisms are the values of sasl.mechanism.
var mechanisms = append(slices.Clone(config.SASLMechanisms), mskiam.Mechanism)

func readSASLMechanism(values map[string]string, iam *config.MirrorIAM) (franzsasl.Mechanism, error) {
	mechanism := strings.ToUpper(values["sasl.mechanism"])
	if mechanism == "" {
		return nil, fmt.Errorf("sasl.mechanism is missing; want one of %s. Kafka's default, GSSAPI, is not supported",
			strings.Join(mechanisms, ", "))
	}
	if !slices.Contains(mechanisms, mechanism) {
		return nil, fmt.Errorf("the SASL mechanism %s is not supported: use one of %s",
			textfile.QuoteUnprintable(mechanism), strings.Join(mechanisms, ", "))
	}
	if err := checkCallbackHandlers(values, mechanism); err != nil {
		return nil, err
	}
	module, err := LoginModule(values)
	if err != nil {
		return nil, err
	}
	if mechanism != mskiam.Mechanism {
		return sasl.Client(mechanism, module, values[TokenURLKey])
	}
	login, err := mskiam.New(module, iam)
	if err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	return login, nil
}

// checkCallbackHandlers accepts only the Java classes whose work is built in.
func checkCallbackHandlers(values map[string]string, mechanism string) error {
	const loginKey, clientKey = "sasl.login.callback.handler.class", "sasl.client.callback.handler.class"
	for _, key := range []string{loginKey, clientKey} {
		switch class := values[key]; {
		case class == "":
		case key == loginKey && strings.HasSuffix(class, ".OAuthBearerLoginCallbackHandler"):
		case key == clientKey && strings.HasSuffix(class, ".IAMClientCallbackHandler") && mechanism == mskiam.Mechanism:
		case strings.HasPrefix(class, "software.amazon.msk.auth.iam."):
			return fmt.Errorf(
				"%s=%s: for MSK's IAM, set sasl.mechanism=%s, name IAMLoginModule in sasl.jaas.config, and remove the callback handlers",
				key,
				textfile.QuoteUnprintable(class),
				mskiam.Mechanism,
			)
		default:
			return fmt.Errorf("%s=%s: this program cannot run Java classes", key, textfile.QuoteUnprintable(class))
		}
	}
	return nil
}

// UsesIAM reports whether settings log in with AWS_MSK_IAM.
func UsesIAM(given map[string]string) bool {
	return strings.EqualFold(cmp.Or(given["sasl.mechanism"], given["sasl.mechanisms"]), mskiam.Mechanism)
}

// TokenURLKey names the endpoint that issues OAUTHBEARER tokens.
const TokenURLKey = "sasl.oauthbearer.token.endpoint.url"

// LoginModule parses sasl.jaas.config and applies overrides such as sasl.username to its options.
func LoginModule(values map[string]string) (jaas.Module, error) {
	module := jaas.Module{Options: map[string]string{}}
	if text := values["sasl.jaas.config"]; text != "" {
		modules, err := jaas.Parse(text)
		if err != nil {
			return module, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		if len(modules) != 1 {
			return module, errors.New("sasl.jaas.config: want one login module")
		}
		module = modules[0]
	}
	for key, option := range jaasOptions {
		if values[key] != "" {
			module.Options[option] = values[key]
		}
	}
	return module, nil
}
