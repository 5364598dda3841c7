package security

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestCommandsOnASecuredCluster(t *testing.T) {
	t.Parallel()
	s, provider := startSiteWithEveryMechanism(t)

	t.Run("every family works", func(t *testing.T) {
		for _, step := range [][2]string{
			{"topic create orders", "orders"},
			{"produce orders", ""},
			{"consume orders --group g --offset earliest --exit-at-end", sitePassword},
			{"topic list", "orders"},
			{"topic describe orders", "orders"},
			{"topic describe orders --admin " + s.Admin, "orders"},
			{"group describe g", "orders"},
			{"group delete g", ""},
			{"txn list", ""},
			{"txn find-hanging", ""},
			{"tier status", ""},
			{"tier status --admin " + s.Admin, ""},
			{"cluster status --check", s.logins},
			{"health --admin " + s.Admin, "ready"},
			{"whoami", "User:admin"},
			{"user list", "app"},
			{"acl list", ""},
			{"quota top", ""},
			{"topic create old", ""},
			{"topic delete old --wait", ""},
		} {
			require.Contains(t, s.administer(t, step[0]), step[1], step[0])
		}
	})

	t.Run("settings of Java and librdkafka", func(t *testing.T) {
		certificate := "bootstrap.servers=SSL://" + s.certificates + "\nsecurity.protocol=ssl\nssl.ca.location=" +
			s.file("ca/ca.pem")
		stores := t.TempDir()
		p12, jks := filepath.Join(stores, "client.p12"), filepath.Join(stores, "client.jks")
		for _, line := range [][]string{
			{
				kit.Tool(t, "openssl"), "pkcs12", "-export", "-in", s.file("billing/client.pem"), "-out", p12,
				"-passout", "pass:" + sitePassword,
			},
			{
				kit.Tool(t, "keytool"), "-importkeystore", "-srckeystore", p12, "-srcstorepass", sitePassword,
				"-destkeystore", jks, "-deststoretype", "JKS", "-deststorepass", sitePassword,
			},
		} {
			_, stderr, code := kit.Run(line[0], line[1:]...)
			require.Zero(t, code, stderr)
		}
		for principal, files := range map[string][]string{
			"User:admin": {s.file("admin/librdkafka.properties")},
			"User:CN=billing": {
				s.file("billing/client.properties"), s.file("billing/librdkafka.properties"),
				clientFile(t, certificate, "ssl.keystore.location="+p12, "ssl.keystore.password="+sitePassword),
				clientFile(t, certificate, "ssl.keystore.location="+jks, "ssl.keystore.password="+sitePassword,
					"ssl.keystore.type=JKS"),
			},
			"User:app": {
				clientFile(t, s.javaSCRAM("app")), clientFile(t, s.javaOAuth(provider)),
				clientFile(t, s.javaLogin("PLAIN", "plain.PlainLoginModule", "username='app' password='"+sitePassword+"'")),
				clientFile(t, s.librdkafkaLogin("SCRAM-SHA-256", "")),
				clientFile(t, s.librdkafkaLogin("OAUTHBEARER", provider)),
			},
		} {
			for _, file := range files {
				out, code := runAs(t, file, "", "whoami")
				require.Zero(t, code, out)
				require.Contains(t, out, principal)
				require.NotContains(t, out, "warning")
			}
		}
	})

	t.Run("failures name their cause", func(t *testing.T) {
		ca := kit.NewCA(t)
		plain := kit.Start(t, nil)
		settings := ca.Stores(ca.Issue("broker", "elsewhere.example"))
		settings["listeners"], settings["ssl.client.auth"] = "SSL://127.0.0.1:0", "required"
		misnamed := kit.Start(t, settings)
		toMisnamed := "bootstrap.servers=" + misnamed.Addr + "\nsecurity.protocol=SSL\nssl.ca.location=" + ca.File
		anyName := toMisnamed + "\nssl.endpoint.identification.algorithm="
		app, wrong := s.javaSCRAM("app"), rand.Text()
		content, err := os.ReadFile(s.file("billing/client.properties"))
		require.NoError(t, err)
		billing := string(content)

		for _, c := range []struct{ settings, line, want string }{
			{"bootstrap.servers=" + s.logins, "topic list", "uses TLS, but this command uses PLAINTEXT"},
			{"bootstrap.servers=" + s.logins + "," + s.certificates, "produce orders", "uses TLS"},
			{billing + "bootstrap.servers=" + s.logins, "consume orders", "uses SASL_SSL, but this command uses SSL"},
			{
				billing + app + "\nbootstrap.servers=" + s.certificates, "topic list",
				"uses SSL, but this command uses SASL_SSL",
			},
			{app + "\nbootstrap.servers=" + plain.Addr, "cluster status", "uses PLAINTEXT, but this command uses SASL_SSL"},
			{
				app + "\nsecurity.protocol=SASL_PLAINTEXT\nbootstrap.servers=" + plain.Addr, "topic list",
				"uses PLAINTEXT, but",
			},
			{app + "\nssl.truststore.location=" + ca.File, "topic list", "unknown authority"},
			{toMisnamed, "topic list", "lacks the name 127.0.0.1"},
			{anyName, "topic list", "requires a client certificate"},
			{
				anyName + "\nssl.keystore.location=" + ca.IssueAt(time.Now().AddDate(0, 0, -2), "late").File,
				"topic list", "expired",
			},
			{app + "\nsasl.password=" + wrong, "produce orders", "SASL_AUTHENTICATION_FAILED"},
			{app + "\nsasl.password=" + wrong, "consume orders --group g", "SASL_AUTHENTICATION_FAILED"},
			{
				s.javaOAuth(provider) + "\nsasl.oauthbearer.client.secret=" + wrong, "topic list",
				"token endpoint answered with status 401",
			},
			{app, "produce orders", "the ACLs do not allow this"},
			{app, "consume orders", "the ACLs do not allow this"},
			{app, "topic describe orders", "the ACLs do not allow this"},
			{app, "topic create mine", "the ACLs do not allow this"},
			{app, "topic delete orders", "the ACLs do not allow this"},
			{app, "group describe g", "the ACLs do not allow this"},
			{app, "txn describe x", "the ACLs do not allow this"},
			{app, "cluster status", "the ACLs do not allow this"},
			{app, "tier status", "the ACLs do not allow this"},
			{app, "topic erase orders --key k --execute", "needs Alter on the cluster"},
			{billing, "tier status --admin " + s.Admin, "admin.principals"},
			{"", "health --wait --admin " + s.Admin, "unknown authority"},
			{"", "health --wait --admin " + strings.Replace(s.Admin, "https", "http", 1), "uses TLS"},
		} {
			// A command that waited for its timeout would outlast the test.
			out, code := runAs(t, clientFile(t, c.settings), "record\n", append(strings.Fields(c.line), "--timeout", "1h")...)
			t.Logf("%s: %s", c.line, out)
			if code != 1 || !strings.Contains(out, c.want) || strings.Contains(out, wrong) ||
				strings.Contains(out, sitePassword) || strings.Contains(out, "acl explain") {
				t.Errorf("%s: exit code %d; want 1, %q, no secret and no administrator's command", c.line, code, c.want)
			}
		}
	})
}
