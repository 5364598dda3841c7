package mirror

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/mirror"
	"strandline/integration/kit"
	"strandline/metadata/config"
)

func TestACLsFollowTheSource(t *testing.T) {
	t.Parallel()
	set := []string{"authorizer.class.name=" + config.StandardAuthorizer, "super.users=User:ANONYMOUS"}
	source, here := start(t, 1, set...), start(t, 1, set...)
	source.CreateTopic("orders", 1, 1)
	here.CreateTopic("own", 1, 1)
	here.run("acl grant --principal both --operation Read --topic orders")
	for _, acl := range []string{
		"both --operation Read --topic orders", "reader --operation Read --topic orders",
		"member --operation Read --group shop",
		"banned --operation Write --topic orders --deny", "operator --operation Alter --cluster",
		"wide --operation Read --topic o --prefixed",
	} {
		source.run("acl grant --principal " + acl)
	}
	principals := func() (found []string) {
		list := here.run("acl list")
		for _, name := range []string{"both", "reader", "member", "banned", "operator", "wide", "fenced"} {
			if strings.Contains(list, "User:"+name) {
				found = append(found, name)
			}
		}
		return found
	}
	here.create(source, "--acls")
	require.True(t, has(here.awaitTopic("orders", mirror.TopicCaughtUp).Notes, "acl-is-not-copied"))
	require.Equal(t, []string{"both", "reader", "member", "banned"}, principals())

	source.run("acl revoke --principal both --all")
	source.run("acl revoke --principal reader --all")
	require.True(t, has(here.promotion(0, "promote old").Notes, "acl-denies-writes")) // the plan runs a full round
	require.Equal(t, []string{"both", "member", "banned"}, principals())

	here.run("mirror alter old --acls=false")
	source.run("acl grant --principal fenced --operation Write --topic orders --deny")
	require.True(t, has(here.promotion(0, "promote old").Notes, "acl-denies-writes"))
	require.Equal(t, []string{"both", "member", "banned"}, principals())
}

func TestMirrorsShowNoCredentialsOrHiddenNames(t *testing.T) {
	t.Parallel()
	const password = "s3cr3t-pw"
	login := func(user string) string {
		file := filepath.Join(t.TempDir(), "client.properties")
		require.NoError(t,
			os.WriteFile(file, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username="+user+
				"\nsasl.password="+password), 0o600))
		return file
	}
	secured := func() side {
		s := kit.Start(t, map[string]string{
			"listeners":                    "SASL_PLAINTEXT://127.0.0.1:0",
			"sasl.enabled.mechanisms":      "PLAIN",
			"offsets.topic.num.partitions": "1",
			"authorizer.class.name":        config.StandardAuthorizer,
			"super.users":                  "User:root",

			"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_root="` +
				password + `" user_alice="` + password + `";`,
		})
		s.CommandConfig = login("root")
		return side{Cluster: &kit.Cluster{Nodes: []*kit.Server{s}}, t: t}
	}
	source, here := secured(), secured()
	for _, topic := range []string{"orders", "salaries", "salaries-taken"} {
		source.run("topic create " + topic)
	}
	here.run("topic create salaries-taken")
	here.create(source, "--source-config "+login("root"))
	here.awaitTopic("salaries", mirror.TopicCaughtUp)
	here.refuses("mirror alter old --source "+here.Node(1).Addr, "--source-config")
	_, page := here.Node(1).Get("/mirrors/status")
	require.NotContains(t, page+here.run("mirror promote old -o json")+here.Node(1).Log(), password)
	require.Regexp(t, `action /mirrors/create, name \W+old`, here.Node(1).Log())

	here.run("acl grant --principal alice --operation Describe --cluster")
	here.run("acl grant --principal alice --operation Describe --topic orders")
	here.Node(1).CommandConfig = login("alice")
	shown, _, _ := here.Node(1).CLI("", "mirror", "status", "-o", "json")
	require.Contains(t, shown, "orders")
	require.Contains(t, shown, mirror.CodeNameTaken)
	require.NotContains(t, shown, "salaries")
	here.refuses("mirror failover old --execute", "CLUSTER_AUTHORIZATION_FAILED")
	here.refuses("mirror delete old", "CLUSTER_AUTHORIZATION_FAILED")
}
