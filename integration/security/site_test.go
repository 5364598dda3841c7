package security

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/configfile"
	"strandline/integration/kit"
)

const (
	sitePassword = "open-sesame"
	siteTimeout  = 2 * time.Minute
)

// site is a node that runs what `security init` wrote, with the client User:CN=billing.
type site struct {
	*kit.Server
	dir                  string
	logins, certificates string // the addresses of its two listeners
}

// startSite starts a site with further settings.
func startSite(t *testing.T, set map[string]string) *site {
	t.Helper()
	port := kit.FreePorts(t, 3)
	s := &site{
		dir:          filepath.Join(t.TempDir(), "security"),
		logins:       fmt.Sprint("127.0.0.1:", port),
		certificates: fmt.Sprint("127.0.0.1:", port+2),
	}
	_, stderr, code := kit.Run(kit.Binary(t), "security", "init", s.dir, "--node", "1="+s.logins, "--client", "billing")
	require.Zero(t, code, stderr)
	settings, _, err := configfile.ReadClientProperties(s.file("node-1/server.properties"))
	require.NoError(t, err)
	maps.Copy(settings, map[string]string{
		"admin.listeners":                      "https://" + kit.FreeAddr(t),
		"group.initial.rebalance.delay.ms":     "0",
		"group.min.session.timeout.ms":         "1000",
		"offsets.topic.num.partitions":         "1",
		"transaction.state.log.num.partitions": "1",
		"auto.create.topics.enable":            "false",
	})
	maps.Copy(settings, set)
	s.Server = kit.Start(t, settings)
	return s
}

func (s *site) file(name string) string { return filepath.Join(s.dir, name) }

// runAs runs a command with a client file. It returns both outputs and the exit code.
func runAs(t *testing.T, file, stdin string, args ...string) (string, int) {
	t.Helper()
	cmd := exec.Command(kit.Binary(t), args...)
	cmd.Env, cmd.Stdin = append(os.Environ(), "STRANDLINE_COMMAND_CONFIG="+file), strings.NewReader(stdin)
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

// administer runs a command line as the administrator, with sitePassword as its input.
func (s *site) administer(t *testing.T, line string) string {
	t.Helper()
	out, code := runAs(t, s.file("admin/client.properties"), sitePassword+"\n", strings.Fields(line)...)
	require.Zero(t, code, "%s: %s", line, out)
	return out
}

func clientFile(t *testing.T, lines ...string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return name
}

// javaLogin returns Java's settings for a login. The module's name is relative to Kafka's package.
func (s *site) javaLogin(mechanism, module, options string) string {
	return fmt.Sprintf(
		"bootstrap.servers=%s\nsecurity.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=%s\n"+
			"sasl.mechanism=%s\nsasl.jaas.config=org.apache.kafka.common.security.%s required %s;",
		s.logins,
		s.file("ca/ca.pem"),
		mechanism,
		module,
		options,
	)
}

func (s *site) javaSCRAM(user string) string {
	return s.javaLogin("SCRAM-SHA-512", "scram.ScramLoginModule",
		fmt.Sprintf("username=%q password=%q", user, sitePassword))
}

func (s *site) javaOAuth(provider string) string {
	return s.javaLogin("OAUTHBEARER", "oauthbearer.OAuthBearerLoginModule",
		fmt.Sprintf(`clientId="app" clientSecret=%q`, sitePassword)) +
		"\nsasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler" +
		"\nsasl.oauthbearer.token.endpoint.url=" + provider + "/token"
}

// librdkafkaLogin returns librdkafka's settings for the user app.
func (s *site) librdkafkaLogin(mechanism, provider string) string {
	credentials := "sasl.username=app\nsasl.password=" + sitePassword
	if mechanism == "OAUTHBEARER" {
		credentials = "sasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret=" +
			sitePassword +
			"\nsasl.oauthbearer.token.endpoint.url=" + provider + "/token"
	}
	return fmt.Sprintf("bootstrap.servers=%s\nsecurity.protocol=SASL_SSL\nssl.ca.location=%s\nsasl.mechanisms=%s\n%s",
		s.logins, s.file("ca/ca.pem"), mechanism, credentials)
}

// startSiteWithEveryMechanism also takes PLAIN and OAUTHBEARER. The user app can log in by each.
func startSiteWithEveryMechanism(t *testing.T) (s *site, provider string) {
	t.Helper()
	const prefix, classes = "listener.name.client.", "org.apache.kafka.common.security."
	provider = startTokenEndpoint(t)
	s = startSite(t, map[string]string{
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		prefix + "plain.sasl.jaas.config": fmt.Sprintf(
			"%splain.PlainLoginModule required user_app=%q;", classes, sitePassword),
		prefix + "oauthbearer.sasl.jaas.config": classes + "oauthbearer.OAuthBearerLoginModule required;",
		prefix + "oauthbearer.sasl.server.callback.handler.class": classes +
			"oauthbearer.OAuthBearerValidatorCallbackHandler",

		"sasl.oauthbearer.jwks.endpoint.url": provider + "/keys",
		"sasl.oauthbearer.expected.audience": "kafka",
		"sasl.oauthbearer.expected.issuer":   "provider",
	})
	s.administer(t, "user set app --password-file -")
	return s, provider
}

// startTokenEndpoint starts an OAuth provider that gives a token to any client id with
// sitePassword. It returns the provider's URL.
func startTokenEndpoint(t *testing.T) string {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	encode := base64.RawURLEncoding.EncodeToString
	routes := http.NewServeMux()
	routes.HandleFunc("/keys", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"keys":[{"kty":"RSA","kid":"1","alg":"RS256","use":"sig","e":"AQAB","n":%q}]}`,
			encode(key.N.Bytes()))
	})
	routes.HandleFunc("POST /token", func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if cmp.Or(secret, r.FormValue("client_secret")) != sitePassword ||
			r.FormValue("grant_type") != "client_credentials" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		now := time.Now().Unix()
		claims := fmt.Appendf(nil, `{"sub":%q,"aud":"kafka","iss":"provider","iat":%d,"exp":%d}`,
			cmp.Or(id, r.FormValue("client_id")), now, now+3600)
		signed := encode([]byte(`{"alg":"RS256","kid":"1","typ":"JWT"}`)) + "." + encode(claims)
		sum := sha256.Sum256([]byte(signed))
		signature, _ := rsa.SignPKCS1v15(nil, key, crypto.SHA256, sum[:])
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{
			"access_token": signed + "." + encode(signature),
			"token_type":   "Bearer",
			"expires_in":   3600,
		})
	})
	provider := httptest.NewServer(routes)
	t.Cleanup(provider.Close)
	return provider.URL
}
