package security

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

func TestTheRegistryTakesLoginsAndACLs(t *testing.T) {
	t.Parallel()
	s := startSite(t, map[string]string{"schema.registry.listeners": "https://" + kit.FreeAddr(t)})
	for _, line := range []string{
		"user set writer", "user set other",
		"acl grant --principal User:writer --operation Write --topic orders",
		"acl grant --principal User:other --operation Write --operation Alter --topic clicks",
		"acl grant --principal User:CN=billing --operation Describe --topic orders",
	} {
		s.administer(t, line)
	}
	authority, err := os.ReadFile(s.file("ca/ca.pem"))
	require.NoError(t, err)
	settings := &tls.Config{RootCAs: x509.NewCertPool()}
	settings.RootCAs.AppendCertsFromPEM(authority)
	ask := func(login, line, body string) string {
		method, path, _ := strings.Cut(line, " ")
		r, err := http.NewRequestWithContext(t.Context(), method, s.Ready.Schemas+path, strings.NewReader(body))
		require.NoError(t, err)
		if user, password, ok := strings.Cut(login, ":"); ok {
			r.SetBasicAuth(user, password)
		}
		resp, err := (&http.Transport{TLSClientConfig: settings, DisableKeepAlives: true}).RoundTrip(r)
		require.NoError(t, err)
		defer resp.Body.Close()
		answer, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return resp.Status[:4] + string(answer)
	}
	const schema, writer, other = `{"schema":"\"int\""}`, "writer:" + sitePassword, "other:" + sitePassword
	for _, c := range [][4]string{
		{"", "GET /subjects", "", "^401 .*40101"},
		{"writer:wrong", "GET /subjects", "", "^401 .*40101"},
		{writer, "POST /subjects/orders-value/versions", schema, `^200 {"id":1}`},
		{writer, "GET /schemas/ids/1", "", "^200 "},
		{writer, "POST /subjects/clicks-key/versions", schema, "^403 .*lacks Write on the topic clicks"},
		{writer, "DELETE /subjects/orders-value", "", "^403 .*lacks Alter on the topic orders"},
		{writer, "PUT /config/orders-value", `{"compatibility":"NONE"}`, "^403 "},
		{other, "GET /subjects", "", `^200 \[\]$`},
		{other, "GET /schemas", "", `^200 \[\]$`},
		{other, "GET /schemas/ids/1", "", "^403 .*the subjects that have schema 1"},
		{
			other, "POST /subjects/clicks-value/versions",
			`{"schema":"\"long\"","references":[{"name":"n","subject":"orders-value","version":1}]}`, "^403 .*Describe",
		},
		{other, "PUT /config/clicks-value", `{"compatibility":"NONE"}`, "^200 "},
		{other, "PUT /config", `{"compatibility":"NONE"}`, "^403 .*Alter on the cluster"},
		{other, "PUT /mode/clicks-value", `{"mode":"IMPORT"}`, "^403 .*Alter on the cluster"},
		{other, "POST /subjects/clicks-value/versions", `{"schema":"\"long\"","id":9}`, "^403 .*Alter on the cluster"},
		{other, "POST /subjects/clicks-value/versions", schema, `^200 {"id":1}`},
		{other, "GET /schemas/ids/1/subjects", "", `^200 \["clicks-value"\]$`},
		{other, "POST /subjects/clicks-key/versions", `{"schema":"\"long\""}`, "^200 "},
		{writer, "GET /subjects/clicks-key/versions/1", "", "^403 "},
	} {
		require.Regexp(t, c[3], ask(c[0], c[1], c[2]), "%s as %s", c[1], c[0])
	}
	require.Regexp(
		t,
		`audit=change principal=User:writer .*api=SchemaRegistry item="register \\"orders-value\\", versions \[1\]" result=NONE`,
		s.Log(),
	)
	require.Regexp(t, `audit=denied principal=User:writer .*api=SchemaRegistry`, s.Log())

	outer := clientFile(t, `["null","string"]`)
	s.administer(t, "schema register orders-key "+outer+" --type avro --reference n=clicks-key:1")
	require.Regexp(t, "^200 ", ask(writer, "GET /subjects/clicks-key/versions/1", ""), "a reader of orders needs it")
	require.Regexp(t, "^403 ", ask(writer, "GET /subjects/clicks-key/versions/latest", ""))

	s.administer(t, "user delete writer")
	require.Regexp(t, "^401 ", ask(writer, "GET /subjects", ""), "the remembered login ends with the password")

	// A command has the rights of its Kafka login, and a certificate is a login over HTTPS.
	out, code := runAs(t, s.file("billing/client.properties"), "", "schema", "list")
	require.Zero(t, code, out)
	require.Contains(t, out, "orders-value")
	require.NotContains(t, out, "clicks-value")
	pair, err := tls.LoadX509KeyPair(s.file("billing/client.pem"), s.file("billing/client.pem"))
	require.NoError(t, err)
	settings.Certificates = []tls.Certificate{pair}
	require.Equal(t, `200 ["orders-key","orders-value"]`, ask("", "GET /subjects", ""))
}

func TestTheRegistryTakesTheTokensOfOAuthBearer(t *testing.T) {
	t.Parallel()
	p := kit.NewProvider(t)
	settings := p.Settings()
	maps.Copy(settings, map[string]string{
		"listeners":                 "SASL_PLAINTEXT://127.0.0.1:0",
		"sasl.enabled.mechanisms":   "OAUTHBEARER",
		"schema.registry.listeners": "http://" + kit.FreeAddr(t),
		"authorizer.class.name":     config.StandardAuthorizer,
		"super.users":               "User:alice",
	})
	s := kit.New(t, t.TempDir(), settings)
	s.MustStart()
	login := "bootstrap.servers=" + s.Addr +
		"\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.client.id=alice" +
		"\nsasl.oauthbearer.client.secret=" + kit.ProviderSecret + "\nsasl.oauthbearer.token.endpoint.url=" +
		p.URL + "/token"
	register := func(lines string) string {
		out, _ := runAs(t, clientFile(t, login, lines), `"int"`, "schema", "register", "orders-value", "-")
		require.NotContains(t, out, "warning")
		return out
	}
	require.Contains(t, register(""), "with id 1", "through the Kafka listener")
	login += "\nschema.registry.url=" + s.Ready.Schemas
	const inherit, own, fixed = "bearer.auth.credentials.source=SASL_OAUTHBEARER_INHERIT", "bearer.auth.credentials.source=OAUTHBEARER", "bearer.auth.token="
	for _, c := range [][2]string{
		{inherit, "with id 1"},
		{inherit + "\nbearer.auth.client.id=bob", "User:bob lacks Write"},
		{
			inherit + "\nbearer.auth.client.secret=wrong",
			"strandline: no token for the schema registry: the token endpoint answered with status 401",
		},
		{own, "needs bearer.auth.issuer.endpoint.url"},
		{
			own + "\nbearer.auth.client.id=alice\nbearer.auth.client.secret=" + kit.ProviderSecret +
				"\nbearer.auth.issuer.endpoint.url=" + p.URL + "/token", "with id 1",
		},
		{"", "refuses the login"},
		{"basic.auth.user.info=alice:x", "refuses the login"},
		{fixed + p.Token(nil), "with id 1"},
		{fixed + p.Token(nil) + "AAAA", "refuses the login"},
		{fixed + p.Token(map[string]any{"aud": "elsewhere"}), "refuses the login"},
	} {
		require.Contains(t, register(c[0]), c[1], c[0])
	}
	brief := fixed + p.Token(map[string]any{"exp": time.Now().Unix() + 3})
	kit.Eventually(t, time.Minute, "a remembered token expires", func() bool {
		return strings.Contains(register(brief), "refuses the login")
	})
	require.Contains(t, s.Log(), "the token has expired")
	require.NotContains(t, s.Log(), strings.TrimPrefix(brief, fixed))
}
