package configs

import (
	"crypto/tls"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// tlsRows show the ssl.* and admin keys. Keys that work together share a row's function.
var tlsRows = map[string]func(*testing.T){
	"ssl.keystore.location":          renewal,
	"ssl.truststore.location":        clientCertificates,
	"ssl.client.auth":                clientCertificates,
	"ssl.keystore.key":               inlineStores,
	"ssl.keystore.certificate.chain": inlineStores,
	"ssl.truststore.certificates":    inlineStores,
	"ssl.allow.dn.changes":           storeChange("ssl.allow.dn.changes", "other", "127.0.0.1"),
	"ssl.allow.san.changes":          storeChange("ssl.allow.san.changes", "broker", "localhost"),
	"admin.token":                    adminAccess,
	"admin.principals":               adminAccess,
	"ssl.keystore.type":              refusedTLS("ssl.keystore.type=PKCS11"),
	"ssl.truststore.type":            refusedTLS("ssl.truststore.type=BCFKS"),
	"ssl.engine.factory.class":       refusedTLS("ssl.engine.factory.class=com.example.Engine"),
	"security.inter.broker.protocol": refusedTLS("security.inter.broker.protocol=SASL_SSL"),
	"ssl.keystore.password":          storePassword("ssl.keystore.password"),
	"ssl.truststore.password":        storePassword("ssl.truststore.password"),
	"ssl.key.password":               storePassword("ssl.key.password"),
	"ssl.enabled.protocols": func(t *testing.T) {
		n := withTLS(t, "ssl.enabled.protocols=TLSv1.2,TLSv1.1")
		require.EqualValues(t, tls.VersionTLS12, n.state().Version)
	},
	"ssl.cipher.suites": func(t *testing.T) {
		n := withTLS(t, "ssl.cipher.suites=TLS_DHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384")
		require.Equal(t, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, n.state().CipherSuite)
	},
	"ssl.principal.mapping.rules": func(t *testing.T) {
		n := withTLS(t, "ssl.client.auth=required", "ssl.principal.mapping.rules=RULE:^CN=(a.*)$/$1/U")
		require.NoError(t, n.call(n.ca.Issue("alice")))
		require.Error(t, n.call(n.ca.Issue("bob")))
		n.logs("no rule of ssl.principal.mapping.rules matches")
	},
	"ssl.endpoint.identification.algorithm": func(t *testing.T) {
		ca := kit.NewCA(t)
		for algorithm, joins := range map[string]bool{"": true, "https": false} {
			controller, set := kit.FreeAddr(t), ca.Stores(ca.Issue("node", "elsewhere.invalid"))
			maps.Copy(set, map[string]string{
				"ssl.endpoint.identification.algorithm": algorithm,
				"ssl.client.auth":                       "required",
				"controller.listener.names":             "CONTROLLER",
				"listener.security.protocol.map":        "SSL:SSL,CONTROLLER:SSL",
				"controller.quorum.bootstrap.servers":   controller,
				"listeners":                             "SSL://127.0.0.1:0",
			})
			start(t, set, map[string]string{"listeners": "SSL://127.0.0.1:0,CONTROLLER://" + controller})
			set["node.id"], set["process.roles"] = "2", "broker"
			second := kit.New(t, t.TempDir(), set)
			if joins {
				second.MustStart()
				continue
			}
			second.Spawn()
			kit.Eventually(t, waitTimeout, "the missing name is logged", func() bool {
				return strings.Contains(second.Log(), "lacks the name 127.0.0.1")
			})
		}
	},
}

// secured is a server with a plaintext listener and a TLS listener.
type secured struct {
	*running
	ca      *kit.CA
	own     kit.Certificate
	tlsAddr string
}

func tlsSettings(t *testing.T, settings ...string) (secured, map[string]string) {
	n := secured{ca: kit.NewCA(t), tlsAddr: kit.FreeAddr(t)}
	n.own = n.ca.Issue("broker", "127.0.0.1")
	set := n.ca.Stores(n.own)
	set["listeners"] = "PLAINTEXT://127.0.0.1:0,SSL://" + n.tlsAddr
	for _, kv := range settings {
		k, v, _ := strings.Cut(kv, "=")
		set[k] = v
	}
	return n, set
}

func withTLS(t *testing.T, settings ...string) secured {
	n, set := tlsSettings(t, settings...)
	n.running = start(t, set)
	return n
}

func (s secured) state() tls.ConnectionState {
	c, err := tls.Dial("tcp", s.tlsAddr, s.ca.Client())
	require.NoError(s.t, err)
	defer c.Close()
	return c.ConnectionState()
}

func (s secured) serves(c kit.Certificate) bool {
	return s.state().PeerCertificates[0].Equal(c.TLS.Leaf)
}

func (s secured) call(own ...kit.Certificate) error {
	c, err := tls.Dial("tcp", s.tlsAddr, s.ca.Client(own...))
	if err == nil {
		_, err = kit.NewRaw(s.t, c).Try(&kmsg.MetadataRequest{Version: 9})
	}
	return err
}

func (s secured) logs(text string) {
	s.t.Helper()
	s.eventually("the log says: "+text, func() bool { return strings.Contains(s.Log(), text) })
}

// beside writes a key store into the directory of the static one.
func (s secured) beside(c kit.Certificate) string {
	name := filepath.Join(filepath.Dir(s.own.File), "next.pem")
	require.NoError(s.t, os.WriteFile(name, c.KeyStore(), 0o600))
	return name
}

func refusedTLS(setting string) func(*testing.T) {
	return func(t *testing.T) { refused(t, setting, "listeners=SSL://127.0.0.1:0", setting) }
}

func renewal(t *testing.T) {
	n := withTLS(t)
	require.Equal(t, float64(n.own.TLS.Leaf.NotAfter.Unix()),
		n.Metric("strandline_tls_certificate_expiry_timestamp_seconds", `store="key"`))
	next := n.ca.Issue("broker", "127.0.0.1")
	require.NoError(t, os.WriteFile(n.own.File, append(next.Certificate, n.own.Key...), 0o600))
	n.logs("none of its certificates belongs to its private key")
	require.EqualValues(t, 1, n.Metric("strandline_tls_reload_failing"))
	require.True(t, n.serves(n.own))
	require.NoError(t, os.Rename(next.File, n.own.File))
	n.eventually("the renewal is served", func() bool {
		return n.serves(next) && n.Metric("strandline_tls_reload_failing") == 0
	})

	_, err := kit.Dial(t, n.tlsAddr).Try(&kmsg.MetadataRequest{Version: 9})
	require.Error(t, err)
	n.logs("the peer does not speak TLS")
	require.EqualValues(t, 1, n.Metric("strandline_tls_handshake_failures_total", `cause="protocol"`))
}

func clientCertificates(t *testing.T) {
	n := withTLS(t, "ssl.client.auth=required")
	require.NoError(t, n.call(n.ca.Issue("alice")))
	require.Error(t, n.call())
	require.Error(t, n.call(kit.NewCA(t).Issue("alice")))
	_, err := tls.Dial("tcp", n.Addr, n.ca.Client())
	require.Error(t, err)
	n.logs("the client speaks TLS, but this listener does not")
}

func inlineStores(t *testing.T) {
	n, set := tlsSettings(t, "ssl.keystore.location=", "ssl.truststore.location=",
		"listener.name.ssl.ssl.client.auth=required")
	for key, text := range map[string][]byte{
		"keystore.key":               n.own.Key,
		"keystore.certificate.chain": n.own.Certificate,
		"truststore.certificates":    n.ca.Certificate,
	} {
		set["listener.name.ssl.ssl."+key] = strings.ReplaceAll(string(text), "\n", " ")
	}
	n.running = start(t, set)
	require.NoError(t, n.call(n.ca.Issue("alice")))
	require.Error(t, n.call())
	require.Nil(t, n.describe(ofBroker, "1")["listener.name.ssl.ssl.keystore.key"].Value)
}

// lockedStore writes a store that opens with hunter2 as the value of key. It returns the key of its location too.
func lockedStore(t *testing.T, key string, own kit.Certificate) (location, store string) {
	args := []string{"pkcs12", "-export"}
	location = "ssl.keystore.location"
	switch key {
	case "ssl.truststore.password":
		location = "ssl.truststore.location"
	case "ssl.key.password":
		args = []string{"pkcs8", "-topk8"}
	}
	store = filepath.Join(t.TempDir(), "store")
	out, err := exec.Command(kit.Tool(t, "openssl"),
		append(args, "-in", own.File, "-passout", "pass:hunter2")...).Output()
	require.NoError(t, err)
	if key == "ssl.key.password" {
		out = append(out, own.Certificate...)
	}
	require.NoError(t, os.WriteFile(store, out, 0o600))
	return location, store
}

// storePassword takes the password from a config provider.
func storePassword(key string) func(*testing.T) {
	return func(t *testing.T) {
		n, set := tlsSettings(t, key+"=${env:STORE_SECRET}", "config.providers=env",
			"config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider")
		location, store := lockedStore(t, key, n.own)
		set[location] = store
		s := kit.New(t, t.TempDir(), set)
		s.Env("STORE_SECRET=hunter3")
		s.Spawn()
		require.Equal(t, 2, s.Wait(waitTimeout))
		require.Contains(t, s.Log(), "password is wrong")
		require.NotContains(t, s.Log(), "hunter")
		s = kit.New(t, t.TempDir(), set)
		s.Env("STORE_SECRET=hunter2")
		s.MustStart()
	}
}

const dynamicKeyStore = "listener.name.ssl.ssl.keystore.location="

func storeChange(allow, name, host string) func(*testing.T) {
	return func(t *testing.T) {
		n := withTLS(t)
		r := n.alter(ofBroker, "1", dynamicKeyStore+n.beside(n.ca.Issue(name, host)))
		require.NotZero(t, r.ErrorCode)
		require.Contains(t, *r.ErrorMessage, allow)
		n = withTLS(t, allow+"=true")
		n.mustAlter(ofBroker, "1", dynamicKeyStore+n.beside(n.ca.Issue(name, host)))
	}
}

func TestKeyStoresChangeOnlyByRequestToASecuredListener(t *testing.T) {
	t.Parallel()
	n, set := tlsSettings(t)
	listeners := set["listeners"]
	n.running = start(t, set, map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0"})
	next := n.ca.Issue("broker", "127.0.0.1")
	n.mustAlter(ofBroker, "1", dynamicKeyStore+n.beside(next))
	n.Set("listeners", listeners)
	n.Restart(false)
	require.True(t, n.serves(n.own), "a value from before TLS stays inactive")
	n.logs("ssl.keystore.location has no effect: only the key and trust stores")

	for _, outside := range []string{next.File, filepath.Dir(n.own.File) + "/../x.pem", n.own.File + ".missing"} {
		require.NotZero(t, n.alter(ofBroker, "1", dynamicKeyStore+outside).ErrorCode, outside)
	}
	n.mustAlter(ofBroker, "1", dynamicKeyStore+n.beside(next))
	require.True(t, n.serves(next))
	n.Restart(true)
	require.True(t, n.serves(next))
	n.mustAlter(ofBroker, "1", strings.TrimSuffix(dynamicKeyStore, "="))
	require.True(t, n.serves(n.own))

	require.NoError(t,
		filepath.Walk(filepath.Join(n.Dir, "metadata"), func(name string, info os.FileInfo, err error) error {
			if err == nil {
				require.Zero(t, info.Mode()&0o007, "other users may open %s", name)
			}
			return nil
		}))
}

func adminAccess(t *testing.T) {
	n := withTLS(t, "admin.listeners=https://127.0.0.1:0", "admin.token=hunter2", "admin.principals=User:CN=ops",
		"listener.name.admin.ssl.client.auth=required")
	get := func(path, token string, own ...kit.Certificate) int {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.Admin+path, nil)
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := (&http.Transport{TLSClientConfig: n.ca.Client(own...), DisableKeepAlives: true}).RoundTrip(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		require.NotContains(t, string(body), "hunter2")
		return resp.StatusCode
	}
	for _, path := range []string{"/livez", "/readyz"} {
		require.Equal(t, http.StatusOK, get(path, ""))
	}
	for _, path := range []string{"/metrics", "/debug/pprof/cmdline", "/tier/status"} {
		require.Equal(t, http.StatusUnauthorized, get(path, ""))
		require.Equal(t, http.StatusUnauthorized, get(path, "hunter"))
		require.Equal(t, http.StatusForbidden, get(path, "", n.ca.Issue("alice")))
		require.Equal(t, http.StatusOK, get(path, "hunter2"))
		require.Equal(t, http.StatusOK, get(path, "", n.ca.Issue("ops")))
	}
}
