package admin

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"strandline/broker/security/audit"
	"strandline/broker/security/authorizer"
	"strandline/metadata/access"
	"strandline/metadata/config"
)

// anyPassword logs every user in.
type anyPassword struct{ acls *authorizer.Authorizer }

func (a anyPassword) Authenticate(r *http.Request) (authorizer.Rights, *Refusal) {
	user, _, ok := r.BasicAuth()
	if !ok {
		return authorizer.Rights{}, &Refusal{http.StatusUnauthorized, "log in"}
	}
	return authorizer.Rights{Caller: audit.Caller{Principal: "User:" + user}, Authorizer: a.acls}, nil
}

func (anyPassword) Challenges(*http.Request) []string { return nil }

func brokerWith(t *testing.T, lines ...string) *config.Broker {
	keys := map[string]string{}
	for _, line := range lines {
		for pair := range strings.FieldsSeq(line) {
			key, value, _ := strings.Cut(pair, "=")
			keys[key] = value
		}
	}
	b, _, err := config.ParseBroker(keys)
	require.NoError(t, err)
	return &b
}

const (
	withSCRAM = "listeners=SASL_PLAINTEXT://localhost:1 sasl.enabled.mechanisms=SCRAM-SHA-512"
	withTLS   = "listeners=SSL://localhost:1 ssl.keystore.location=node.pem ssl.truststore.location=ca.pem"
	withACLs  = "authorizer.class.name=" + config.StandardAuthorizer
)

func TestOnlyLoginsCloseTheListener(t *testing.T) {
	const quorum = "node.id=1 controller.listener.names=C controller.quorum.voters=1@localhost:2 ssl.client.auth=required " +
		"listener.security.protocol.map=C:SSL,PLAINTEXT:PLAINTEXT"
	for name, c := range map[string]struct {
		settings []string
		closed   bool
	}{
		"plaintext":      {nil, false},
		"TLS alone":      {[]string{withTLS}, false},
		"certificates":   {[]string{withTLS, "ssl.client.auth=required"}, true},
		"passwords":      {[]string{withSCRAM}, true},
		"only the nodes": {[]string{withTLS, quorum, "listeners=PLAINTEXT://localhost:1,C://localhost:2"}, false},
		"a controller":   {[]string{withTLS, quorum, "listeners=C://localhost:2 process.roles=controller"}, true},
	} {
		require.Equal(t, c.closed, Config{Access: AccessOf(brokerWith(t, c.settings...))}.needsCredentials(), name)
	}
}

func TestWithACLsNotEveryCertificateOpensEveryPath(t *testing.T) {
	require.True(t, AccessOf(brokerWith(t, withSCRAM)).AnyCertificate)
	require.False(t, AccessOf(brokerWith(t, withSCRAM, withACLs)).AnyCertificate)
	require.False(t, AccessOf(brokerWith(t, withSCRAM, "super.users=User:root")).AnyCertificate)
}

func describeACL(user string, permission access.Permission, resource access.ResourceType, name string) access.Row {
	return access.ACL{
		Principal: "User:" + user, Host: "*", Operation: access.Describe, Permission: permission,
		Resource: resource, Name: name, Pattern: access.Literal,
	}.Row()
}

func TestALoginHasOnlyItsKafkaRights(t *testing.T) {
	tables, err := access.Tables{}.Apply([]access.Row{
		describeACL("monitor", access.Allow, access.Cluster, access.ClusterName),
		describeACL("monitor", access.Allow, access.Topic, "*"),
		describeACL("topics", access.Allow, access.Topic, "*"),
		describeACL("most", access.Allow, access.Cluster, access.ClusterName),
		describeACL("most", access.Allow, access.Topic, "*"),
		describeACL("most", access.Deny, access.Topic, "payroll"),
	})
	require.NoError(t, err)
	// readers returns the users that may read a path.
	readers := func(path string, settings ...string) (users []string) {
		b := brokerWith(t, append(settings, withSCRAM, "super.users=User:root")...)
		logger := slog.New(slog.DiscardHandler)
		acls := authorizer.New(*b, func() access.Table[access.ACL] { return tables.ACLs },
			audit.New(logger, prometheus.NewRegistry()))
		acls.MarkLoaded()
		cfg := Config{
			Access: AccessOf(b), Logins: anyPassword{acls}, Logger: logger,
			Profiles: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
		}
		for _, user := range []string{"", "topics", "most", "monitor", "root"} {
			r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
			if user != "" {
				r.SetBasicAuth(user, "")
			}
			requireCredentials(cfg, routes(cfg)).ServeHTTP(w, r)
			if w.Code == http.StatusOK {
				users = append(users, user)
			}
		}
		return users
	}
	const reportOnly = withACLs + " authorizer.report.only=true"
	logins := []string{"topics", "most", "monitor", "root"}
	require.Equal(t, append([]string{""}, logins...), readers("/livez", withACLs))
	require.Equal(t, []string{"monitor", "root"}, readers("/metrics", withACLs))
	require.Equal(t, logins, readers("/metrics", reportOnly))
	require.Equal(t, logins, readers("/metrics"))
	for _, settings := range []string{withACLs, reportOnly, ""} {
		require.Equal(t, []string{"root"}, readers("/debug/pprof/heap", settings))
		require.Equal(t, []string{"root"}, readers("/debug/pprof/cmdline", settings))
	}
}
