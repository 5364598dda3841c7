package security

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

// scramBroker is a lone broker with passwords, tokens and ACLs, and without admin.token. root is its super user.
type scramBroker struct {
	*kit.Server
	t        *testing.T
	provider *kit.Provider
}

func startSCRAMBroker(t *testing.T) scramBroker {
	provider := kit.NewProvider(t)
	set := provider.Settings()
	set["listeners"] = "SASL_PLAINTEXT://127.0.0.1:0"
	set["sasl.enabled.mechanisms"] = "SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER"
	set["sasl.scram.initial.users.file"] = clientFile(t, "root=first", "ann=first")
	set["authorizer.class.name"] = config.StandardAuthorizer
	set["super.users"] = "User:root"
	set["admin.token"] = ""
	set["remote.store.url"] = "mem:"
	set["offsets.topic.num.partitions"] = "1"
	set["transaction.state.log.num.partitions"] = "1"
	set["group.initial.rebalance.delay.ms"] = "0"
	return scramBroker{kit.Start(t, set), t, provider}
}

func (b scramBroker) loginFile(mechanism, user, password string) string {
	return clientFile(b.t, "bootstrap.servers="+b.Addr, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism="+mechanism,
		"sasl.username="+user, "sasl.password="+password)
}

// run runs a command line with a client file, and requires its success.
func (b scramBroker) run(file, stdin, line string) string {
	b.t.Helper()
	out, code := runAs(b.t, file, stdin, strings.Fields(line)...)
	require.Zero(b.t, code, "%s: %s", line, out)
	return out
}

// page reads a path of the admin listener, with a password unless user is "".
func (b scramBroker) page(path, user, password string) (int, string) {
	b.t.Helper()
	req, err := http.NewRequestWithContext(b.t.Context(), http.MethodGet, b.Admin+path, nil)
	require.NoError(b.t, err)
	if user != "" {
		req.SetBasicAuth(user, password)
	}
	resp, err := http.DefaultClient.Do(req)
	require.NoError(b.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(b.t, err)
	return resp.StatusCode, string(body)
}

func TestTheAdminListenerTakesKafkaLogins(t *testing.T) {
	t.Parallel()
	b := startSCRAMBroker(t)
	root := b.loginFile(config.SCRAM512, "root", "first")
	statuses := func(user, password string) (all []int) {
		for _, path := range []string{"/readyz", "/tier/status", "/tier/segments", "/metrics", "/debug/pprof/cmdline"} {
			status, _ := b.page(path, user, password)
			all = append(all, status)
		}
		return all
	}
	b.run(root, "", "topic create payroll")
	b.run(root, "x\n", "produce payroll")
	b.run(root, "", "tier flush payroll")
	require.Equal(t, []int{200, 401, 401, 401, 401}, statuses("", ""))
	require.Equal(t, []int{200, 401, 401, 401, 401}, statuses("root", "wrong"))
	require.Equal(t, []int{200, 200, 200, 200, 200}, statuses("root", "first"))
	require.Equal(t, []int{200, 403, 403, 403, 403}, statuses("ann", "first"))

	b.run(root, "", "acl grant --principal ann --operation Describe --cluster")
	require.Equal(t, []int{200, 200, 200, 403, 403}, statuses("ann", "first"))
	for _, path := range []string{"/tier/status", "/tier/segments"} {
		_, body := b.page(path, "ann", "first")
		require.NotContains(t, body, "payroll", path)
		_, body = b.page(path, "root", "first")
		require.Contains(t, body, "payroll", path)
	}
	b.run(root, "", "acl grant --principal ann --operation Describe --topic *")
	require.Equal(t, []int{200, 200, 200, 200, 403}, statuses("ann", "first"))
	b.run(root, "second\n", "user set ann")
	require.Equal(t, []int{200, 401, 401, 401, 401}, statuses("ann", "first"))

	byToken := clientFile(
		t,
		"bootstrap.servers="+b.Addr,
		"security.protocol=SASL_PLAINTEXT",
		"sasl.mechanism=OAUTHBEARER",
		"sasl.oauthbearer.token.endpoint.url="+b.provider.URL+"/token",
		"sasl.oauthbearer.client.id=root",
		"sasl.oauthbearer.client.secret="+kit.ProviderSecret,
	)
	for _, line := range []string{"tier status", "tier ls", "topic describe payroll", "topic list --long"} {
		require.Contains(t, b.run(root, "", line), "payroll")
	}
	for _, file := range []string{root, byToken} {
		require.Contains(t, b.run(file, "", "tier ls --admin "+b.Admin), "payroll")
	}
	b.run(root, "", "health --admin "+b.Admin)
	b.run(root, "", "doctor")
}
