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

// startWithLogins starts a source on which commands run as a super user. It also returns the login file of the user
// mirror.
func startWithLogins(t *testing.T, allowEveryone string) (source side, mirrorLogin string) {
	login := func(user string) string {
		file := filepath.Join(t.TempDir(), "client.properties")
		require.NoError(t,
			os.WriteFile(file, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username="+user+
				"\nsasl.password=pw"), 0o600))
		return file
	}
	s := kit.Start(t, map[string]string{
		"listeners":                      "SASL_PLAINTEXT://127.0.0.1:0",
		"sasl.enabled.mechanisms":        "PLAIN",
		"offsets.topic.num.partitions":   "1",
		"authorizer.class.name":          config.StandardAuthorizer,
		"super.users":                    "User:root",
		"allow.everyone.if.no.acl.found": allowEveryone,

		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_root="pw" user_mirror="pw";`,
	})
	s.CommandConfig = login("root")
	return side{Cluster: &kit.Cluster{Nodes: []*kit.Server{s}}, t: t}, login("mirror")
}

// pipe runs a command with a standard input.
func (s side) pipe(stdin, line string) {
	s.t.Helper()
	_, stderr, code := s.Node(1).CLI(stdin, strings.Fields(line)...)
	require.Zero(s.t, code, stderr)
}

func TestThePlanNamesWhatIsHiddenOrStaysBehind(t *testing.T) {
	t.Parallel()
	source, login := startWithLogins(t, "false")
	here := start(t, 1)
	source.run("topic create jobs --partitions 1 --config segment.ms=3600000")
	source.pipe("a\nb\nc\n", "produce jobs")
	source.pipe("a-long-password\n", "user set shop")
	source.run("group reset-offsets billing --topic jobs --to 1 --execute")
	source.run("group reset-offsets mailers --share --topic jobs --to 1 --execute")
	source.run("group alter mailers --config share.delivery.count.limit=3")
	source.run("quota set producer_byte_rate=1048576 --user shop")
	source.run("acl grant --principal mirror --operation Read,DescribeConfigs --topic *")

	require.Contains(t, here.run("mirror create old --source "+source.Node(1).Addr+" --source-config "+login),
		"lacks Describe on the source's cluster")
	here.awaitTopic("jobs", mirror.TopicCaughtUp)
	here.refuses("mirror promote old --execute", "--allow-hidden-groups")
	p := here.promotion(0, "promote old --allow-hidden-groups")
	require.False(t, has(p.Obstacles, mirror.CodeGroupsHidden))
	require.True(t, has(p.Notes, "user-may-not-look"))
	here.run("mirror alter old --groups billing")
	require.True(t, has(here.promotion(0, "promote old").Obstacles, mirror.CodeGroupsHidden))
	source.run("acl grant --principal mirror --operation Describe --group billing")
	require.False(t, has(here.promotion(0, "promote old").Obstacles, mirror.CodeGroupsHidden))

	// With Describe on the cluster, the source lists groups whose offsets it denies.
	source.run("group reset-offsets audit --topic jobs --to 1 --execute")
	source.run("acl grant --principal mirror --operation Describe --cluster")
	here.run("mirror alter old --groups billing|audit")
	kit.Eventually(t, kit.ClusterTimeout, "the plan names the missing right", func() bool {
		return strings.Contains(here.run("mirror promote old"),
			"group audit: the source denies access; give the mirror's user Describe on the group")
	})

	source.run("acl grant --principal mirror --operation Describe,DescribeConfigs --cluster --group *")
	left := []string{
		"1 of the 1 topics", "share group mailers", "(2 in jobs)", "mailers (share.delivery.count.limit=3)",
		"shop (SCRAM-SHA-256 SCRAM-SHA-512)",
		"user shop (producer_byte_rate=1048576)", "jobs (segment.ms=3600000)", "User:mirror",
	}
	namesAll := func(plan string) bool {
		for _, text := range left {
			if !strings.Contains(plan, text) {
				t.Logf("the plan lacks %q:\n%s", text, plan)
				return false
			}
		}
		return true
	}
	kit.Eventually(t, kit.ClusterTimeout, "the plan names all", func() bool {
		return namesAll(here.run("mirror promote old"))
	})
	require.False(t, has(here.promotion(0, "promote old").Notes, "user-may-not-look"))

	// The remedy for a share group.
	here.pipe(source.run("group describe mailers -o json"), "group reset-offsets mailers --share --from-file - --execute")
	require.Contains(t, kit.JSONFields(here.run("group describe mailers -o json"), "committedOffset"), "1")
	require.False(t, has(here.promotion(0, "promote old").Notes, "share-group-is-not-copied"))
	here.run("group reset-offsets mailers --share --topic jobs --to 0 --execute")

	source.Node(1).Stop()
	require.True(t, namesAll(here.run("mirror failover old --execute")))
}

func TestAGrantWarnsBeforeItClosesAnOpenResource(t *testing.T) {
	t.Parallel()
	source, login := startWithLogins(t, "true")
	warns := func(flags string) bool {
		_, stderr := source.exits(0, "acl grant --operation Read --principal "+flags)
		return strings.Contains(stderr, "allow.everyone.if.no.acl.found=true")
	}
	require.True(t, warns("a --topic orders --dry-run"))
	require.True(t, warns("a --topic orders"))
	require.False(t, warns("b --topic orders"))
	require.True(t, warns("* --deny --topic * --dry-run"))

	// This administrator may not read the brokers' configs, but sees a topic that has no ACL.
	source.run("topic create open")
	source.run("acl grant --principal mirror --operation Alter --cluster")
	source.Node(1).CommandConfig = login
	require.True(t, warns("a --topic open"))
}

func TestAGrantDoesNotLockItsCallerOut(t *testing.T) {
	t.Parallel()
	source, login := startWithLogins(t, "true")
	source.Node(1).CommandConfig = login
	const grant = "acl grant --principal other --operation Describe --cluster"
	source.refuses(grant, "--allow-lockout")
	_, warnings := source.exits(0, grant+" --dry-run")
	require.Contains(t, warnings, "would be refused")
	require.NotContains(t, warnings, "undoes it")
	source.run("acl grant --principal mirror --operation Alter,DescribeConfigs --cluster")
	source.run(grant)
	source.refuses("acl revoke --principal mirror --all", "--allow-lockout")
	source.run("acl revoke --principal other --all")
	source.run("acl revoke --principal mirror --all")
}
