package console_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"strandline/admin/configfile"
	"strandline/broker/security/nodeauth"
	"strandline/integration/kit"
	"strandline/internal/cluster"
	"strandline/internal/keystore"
	"strandline/internal/peer"
	"strandline/metadata/config"
)

func TestLoginAndLogout(t *testing.T) {
	t.Parallel()
	b := browse(t, secured(t).Node(1))
	const wanted = "/console/topics?q=login"
	require.Equal(t, http.StatusUnauthorized, b.Open(wanted))
	require.Zero(t, b.Count("nav"))
	b.Shoot("login")

	b.Fill("[name=user]", markup)
	b.Fill("[name=password]", "wrong")
	b.Follow("main form button")
	b.See("[role=alert]", "is wrong")
	require.Equal(t, markup, b.Attr("[name=user]", "value"))
	b.Shoot("login-failed")

	b.Fill("[name=user]", "guest")
	b.Navigating(func() { b.Press(kb.Tab, password, kb.Enter) })
	b.See(".visitor", "User:guest")
	require.Equal(t, wanted, b.Location())
	require.Empty(t, eval[string](b, "document.cookie"))

	b.Follow(".visitor button", "Log out")
	b.See("h1", "Log in")
	require.Equal(t, http.StatusUnauthorized, b.Open(wanted))
}

// The other origin differs only in its port, so the browser sends the administrator's cookie.
func TestAPageOfAnotherOrigin(t *testing.T) {
	t.Parallel()
	c, topic := secured(t), unique(t, "forged")
	b := browse(t, c.Node(1))
	b.LogIn("admin")
	console := b.base
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(
			w,
			`<!doctype html><form method="post" action="%[1]s/console/topics/create"><input name="name" value="%[2]s"><button>Send</button></form>`+
				`<a href="%[1]s/console/topics">Link</a>`,
			console,
			topic,
		)
	}))
	defer other.Close()
	b.base = other.URL

	b.Open("/")
	for _, mode := range []string{"cors", "no-cors"} {
		require.False(t,
			eval[bool](b, fmt.Sprintf(`fetch(%s, {mode: %s, credentials: 'include'}).then(() => true, () => false)`,
				quoted(console), quoted(mode))), mode)
	}
	b.Follow("button")
	b.See("body", "another origin")
	require.NotContains(t, cli(t, c, "topic", "list"), topic)

	b.Open("/")
	b.Follow("a")
	b.See(".visitor", "User:admin")
}

// site is three brokers that run what `security init` wrote, with the client User:CN=billing.
// Their admin listeners also trust the authority foreign.
type site struct {
	*kit.Cluster
	dir     string
	foreign *kit.CA
}

func startSite(t *testing.T) site {
	s := site{Cluster: kit.NewCluster(t, 3, nil), dir: filepath.Join(t.TempDir(), "security"), foreign: kit.NewCA(t)}
	args := []string{"security", "init", s.dir, "--client", "billing"}
	for i := range s.Nodes {
		args = append(args, "--node", fmt.Sprintf("%d=127.0.0.1:%d", i+1, kit.FreePorts(t, 3)))
	}
	_, stderr, code := kit.Run(kit.Binary(t), args...)
	require.Zero(t, code, stderr)
	own, err := os.ReadFile(s.file("ca/ca.pem"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(s.file("both.pem"), slices.Concat(own, s.foreign.Certificate), 0o600))
	for i, node := range s.Nodes {
		for key, value := range s.properties(t, fmt.Sprintf("node-%d/server.properties", i+1)) {
			node.Set(key, value)
		}
		node.Set("admin.listeners", "https://127.0.0.1:0")
		node.Set("listener.name.admin.ssl.truststore.location", s.file("both.pem"))
		node.CommandConfig = s.file("admin/client.properties")
	}
	s.Start()
	return s
}

func (s site) file(name string) string { return filepath.Join(s.dir, name) }

func (s site) properties(t *testing.T, name string) map[string]string {
	values, _, err := configfile.ReadClientProperties(s.file(name))
	require.NoError(t, err)
	return values
}

func (s site) setPassword(t *testing.T, user string) {
	_, stderr, code := s.Node(1).CLI(password+"\n", "user", "set", user, "--password-file", "-")
	require.Zero(t, code, stderr)
}

// keys opens the site's authority, with the key store in a file if one is named.
func (s site) keys(t *testing.T, keyStore string) *keystore.Store {
	settings, err := config.ClientTLS(map[string]string{
		"ssl.truststore.location": s.file("ca/ca.pem"),
		"ssl.keystore.location":   keyStore,
	})
	require.NoError(t, err)
	store, err := keystore.Open(settings)
	require.NoError(t, err)
	return store
}

// agent is a browser without pages, at one of this machine's loopback addresses.
type agent struct {
	*http.Client
	t    *testing.T
	base string
}

func (s site) agent(t *testing.T, from string, trust *tls.Config) agent {
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	return agent{
		&http.Client{
			Jar:       jar,
			Transport: &http.Transport{TLSClientConfig: trust, DialContext: dialer.DialContext, DisableKeepAlives: true},
		}, t, s.Node(1).Admin,
	}
}

var formGuards = regexp.MustCompile(`name="(once|topic-id)" value="([^"]+)"`)

// ask returns the status and the text of a page. With a form, it opens the page and posts.
func (a agent) ask(path string, form ...url.Values) (int, string) {
	a.t.Helper()
	send := a.Get
	if len(form) > 0 {
		_, page := a.ask(path)
		for _, field := range formGuards.FindAllStringSubmatch(page, -1) {
			form[0].Set(field[1], field[2])
		}
		send = func(target string) (*http.Response, error) { return a.PostForm(target, form[0]) }
	}
	resp, err := send(a.base + path)
	require.NoError(a.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(a.t, err)
	return resp.StatusCode, string(text)
}

// await asks until the page holds a text.
func (a agent) await(text, path string, form ...url.Values) {
	a.t.Helper()
	var page string
	defer func() {
		if !strings.Contains(page, text) {
			a.t.Logf("the page: %.6000s", page)
		}
	}()
	kit.Eventually(a.t, waitTimeout, path+" shows "+text, func() bool {
		_, page = a.ask(path, form...)
		return strings.Contains(page, text)
	})
}

func (a agent) logIn(user, password string) {
	a.t.Helper()
	a.await("User:"+user, "/console/login", url.Values{
		"user":     {user},
		"password": {password},
		"next":     {"/console/topics"},
	})
}

func TestTheConsoleOfSecurityInit(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	trust := s.keys(t, "").ClientConfig("127.0.0.1")

	t.Run("a session opens the console and nothing else", func(t *testing.T) {
		a := s.agent(t, "127.0.0.1", trust)
		a.logIn("admin", s.properties(t, "ca/cluster.properties")["admin.password"])
		for _, path := range []string{"/metrics", "/debug/pprof/", "/tier/status"} {
			status, _ := a.ask(path)
			require.Equal(t, http.StatusUnauthorized, status, path)
		}
	})

	t.Run("every broker sees the user and the browser's address", func(t *testing.T) {
		s.setPassword(t, "shop")
		cli(t, s.Cluster, "topic", "create", "orders", "--partitions", "3", "--replication-factor", "1")
		cli(t, s.Cluster, "acl", "grant", "--principal", "shop", "--operation", "Describe", "--topic", "orders")
		cli(t, s.Cluster, "acl", "grant", "--principal", "shop", "--operation", "Read,Write", "--topic", "orders",
			"--host", "127.0.0.2")
		permitted, denied := s.agent(t, "127.0.0.2", trust), s.agent(t, "127.0.0.3", trust)
		permitted.logIn("shop", password)
		denied.logIn("shop", password)
		for p := range 3 {
			value, record := fmt.Sprint("parcel-", p), fmt.Sprintf("/console/record?topic=orders&partition=%d&offset=0", p)
			kit.Eventually(t, waitTimeout, "the record is written", func() bool {
				status, _ := permitted.ask("/console/produce?topic=orders", url.Values{
					"partition": {fmt.Sprint(p)},
					"value":     {value},
				})
				return status == http.StatusOK
			})
			permitted.await(value, record)
			denied.await("TOPIC_AUTHORIZATION_FAILED", record)
		}
		for _, node := range s.Nodes {
			require.Regexp(t, `audit=denied principal=User:shop remote=127\.0\.0\.3:\d+ listener=CLIENT api=Fetch`,
				node.Log())
		}
		kit.Eventually(t, waitTimeout, "the quotas count the user", func() bool {
			return strings.Contains(cli(t, s.Cluster, "quota", "top"), "shop")
		})
	})

	t.Run("the doctor has the user's rights", func(t *testing.T) {
		cli(t, s.Cluster, "topic", "create", "payroll", "--config", "min.insync.replicas=3")
		s.setPassword(t, "guest")
		admin, guest := s.agent(t, "127.0.0.1", trust), s.agent(t, "127.0.0.1", trust)
		admin.logIn("admin", s.properties(t, "ca/cluster.properties")["admin.password"])
		admin.await("topic payroll", "/console/doctor")
		guest.logIn("guest", password)
		guest.await("you need DescribeConfigs on the cluster", "/console/doctor")
		_, page := guest.ask("/console/doctor")
		require.NotContains(t, page, "payroll")
		require.NotContains(t, page, "no-backup-store")
	})

	t.Run("a session ends with its password", func(t *testing.T) {
		s.setPassword(t, "clerk")
		a := s.agent(t, "127.0.0.1", trust)
		a.logIn("clerk", password)
		s.setPassword(t, "clerk")
		a.await(`name="password"`, "/console/topics")
		a.logIn("clerk", password)
		cli(t, s.Cluster, "user", "delete", "clerk")
		a.await(`name="password"`, "/console/topics")
	})

	t.Run("a certificate counts if a Kafka listener takes it", func(t *testing.T) {
		billing := s.agent(t, "127.0.0.1", s.keys(t, s.file("billing/client.pem")).ClientConfig("127.0.0.1"))
		billing.await("User:CN=billing", "/console/topics")
		billing.await("AUTHORIZATION_FAILED", "/console/topics/create", url.Values{"name": {"bills"}})
		status, page := s.agent(t, "127.0.0.1", s.keys(t, s.foreign.Issue("admin").File).ClientConfig("127.0.0.1")).ask(
			"/console/topics")
		require.Equal(t, http.StatusUnauthorized, status)
		require.Contains(t, page, "listener INTERNAL refuses it")
	})

	t.Run("only a node may name a user", func(t *testing.T) {
		_, internal, _ := strings.Cut(s.Node(2).Ready.Listeners[1], "://")
		open := func(keyStore string) error {
			mesh := peer.New(peer.TCP{}, peer.Identity{Node: cluster.NoBroker})
			defer mesh.Close()
			mesh.SetSecurity(peer.Security{Credentials: func(peer.Endpoint) (peer.Credentials, bool) {
				return peer.Credentials{TLS: nodeauth.TLSConnector(s.keys(t, s.file(keyStore)))}, false
			}})
			stream, _, err := mesh.Open(t.Context(), peer.Endpoint{Node: 2, Address: internal}, "client")
			if err != nil {
				return err
			}
			return stream.Close()
		}
		require.NoError(t, open("node-1/node.pem"))
		require.ErrorContains(t, open("billing/client.pem"), "may not act as a node")
	})
}
