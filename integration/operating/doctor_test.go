package operating

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/doctor"
	"strandline/integration/kit"
)

// examine runs `doctor`, and returns its findings by their codes, what is unchecked, and the exit code.
func examine(t *testing.T, s *kit.Server, flags ...string) (map[string]doctor.Finding, string, int) {
	t.Helper()
	stdout, stderr, code := s.CLI("", append([]string{"doctor", "-o", "json", "--timeout", "4m"}, flags...)...)
	var r doctor.Report
	require.NoError(t, json.Unmarshal([]byte(stdout), &r), stderr)
	findings := map[string]doctor.Finding{}
	for _, f := range r.Findings {
		findings[string(f.Code)] = f
	}
	return findings, fmt.Sprint(r.Unchecked), code
}

func mustRun(t *testing.T, s *kit.Server, line string) string {
	t.Helper()
	stdout, stderr, code := s.CLI("", strings.Fields(line)...)
	require.Zero(t, code, "%s: %s", line, stderr)
	return stdout
}

// carryOutRemedy waits for a finding, runs each command of its remedy that has arguments, and waits for its end.
func carryOutRemedy(t *testing.T, s *kit.Server, code, topic string) {
	t.Helper()
	var found map[string]doctor.Finding
	kit.Eventually(t, time.Minute, code+" is found", func() bool {
		found, _, _ = examine(t, s)
		return found[code].Code != "" && (topic == "" || slices.Contains(found[code].Topics, topic))
	})
	for _, command := range regexp.MustCompile("`strandline (\\w+ \\w+ [^`]+)`").FindAllStringSubmatch(found[code].Remedy, -1) {
		mustRun(t, s, strings.NewReplacer("TOPIC", topic, "'", "").Replace(command[1]))
	}
	kit.Eventually(t, time.Minute, code+" ends", func() bool {
		found, _, _ = examine(t, s)
		return found[code].Code == ""
	})
}

// startWithPureController starts the controller 1, and the brokers 2 to 5 in the racks a, a, b and c.
// Broker 3 has a shorter retention.
func startWithPureController(t *testing.T) *kit.Cluster {
	c := kit.NewCluster(t, 1, map[string]string{"remote.store.url": "file://" + t.TempDir()})
	c.Node(1).Set("process.roles", "controller")
	c.Node(1).Set("listeners", "CONTROLLER://"+c.Site(1).BindController)
	c.Node(1).Set("admin.listeners", "http://:0")
	for _, rack := range []string{"a", "a", "b", "c"} {
		s := c.Add(map[string]string{"process.roles": "broker", "broker.rack": rack, "default.replication.factor": "3"})
		s.Set("listeners", "PLAINTEXT://"+s.Addr)
	}
	c.Node(2).Set("admin.listeners", "http://:0")
	c.Node(2).Set("admin.token", "t")
	c.Node(3).Set("log.retention.hours", "24")
	c.Start()
	return c
}

func TestTheRemediesOfDoctorEndItsFindings(t *testing.T) {
	t.Parallel()
	c := startWithPureController(t)
	s := c.Node(2)
	mustRun(t, s, "topic create strict --config min.insync.replicas=3")
	mustRun(t, s, "topic create single --replication-factor 1")
	mustRun(t, s, "topic create local --config cleanup.policy=compact --config remote.storage.enable=false")
	mustRun(t, s, "topic create lossy --config min.insync.replicas=1 --config unclean.leader.election.enable=true")
	mustRun(t, s, "topic create crowded")
	mustRun(t, s, "topic reassign crowded --partition 0 --replicas 2,3,4")
	kit.Eventually(t, time.Minute, "the check passes, and names the strict topic", func() bool {
		stdout, _, code := s.CLI("", "cluster", "status", "--check")
		return code == 0 && strings.Contains(stdout, "1 replicated topic: strict.")
	})

	found, unchecked, code := examine(t, s)
	require.Equal(t, 1, code)
	require.NotContains(t, unchecked, "keys")
	require.NotContains(t, unchecked, "clock")
	require.Equal(t, "[1]", fmt.Sprint(found["admin-listener-is-open"].Nodes))
	rest, _, code := examine(t, s, "--ignore", "retention-differs", "--ignore", "min-isr-is-one:lossy")
	require.NotContains(t, rest, "min-isr-is-one")
	require.Zero(t, code)

	for _, step := range []struct{ code, affected, remedy string }{
		{"retention-differs", "[3] []", "cluster config set log.retention.ms=604800000"},
		{"no-recovery-window", "[1 2 3 4 5] []", "cluster config set remote.recovery.window.ms=1d"},
		{"topic-has-no-backup", "[] [local]", "topic alter local --config remote.storage.enable=true --config local.retention.bytes=-1"},
		{"topic-needs-all-replicas", "[] [strict]", "topic alter strict --config min.insync.replicas=2"},
		{"min-isr-is-one", "[] [lossy]", "topic alter lossy --config min.insync.replicas=2"},
		{"unclean-election-is-allowed", "[] [lossy]", "topic alter lossy --config unclean.leader.election.enable=false"},
		{"topic-has-one-replica", "[] [single]", "topic alter single --replication-factor 3"},
		{"replicas-share-a-rack", "[] [crowded]", "cluster rebalance --execute"},
	} {
		require.Equal(t, step.affected, fmt.Sprint(found[step.code].Nodes, found[step.code].Topics), step.code)
		mustRun(t, s, step.remedy)
		kit.Eventually(t, time.Minute, step.code+" ends", func() bool {
			now, _, _ := examine(t, s)
			return now[step.code].Code == ""
		})
	}

	mustRun(t, s, "cluster config set min.insync.replicas=1 unclean.leader.election.enable=true")
	carryOutRemedy(t, s, "min-isr-is-one", "crowded")
	carryOutRemedy(t, s, "unclean-election-is-allowed", "crowded")

	mustRun(t, s, "cluster drain 3")
	mustRun(t, s, "cluster config set cordoned.log.dirs=* --node 4")
	carryOutRemedy(t, s, "cordon-stops-new-topics", "")
	mustRun(t, s, "topic create later --partitions 3")
	mustRun(t, s, "cluster drain 3 --cancel")
	carryOutRemedy(t, s, "broker-has-no-replicas", "")

	c.Node(5).Kill()
	found, unchecked, code = examine(t, s)
	require.Zero(t, code)
	require.Equal(t, "[5]", fmt.Sprint(found["node-is-down"].Nodes))
	require.Contains(t, unchecked, "keys of node 5: no answer")
}

func TestDoctorCountsTheVotersOfEachRack(t *testing.T) {
	t.Parallel()
	d := newDesk(t, nil, "a", "a", "b", "c")
	d.Node(2).Set("process.roles", "controller") // only its file tells its rack
	d.Node(2).Set("listeners", "CONTROLLER://"+d.Site(2).BindController)
	d.flags = []string{"-b", d.Node(1).Addr}
	d.Start()
	awaitDetails := func(want ...string) {
		kit.Eventually(t, time.Minute, fmt.Sprint("the crowded racks are ", want), func() bool {
			found, _, _ := examine(t, d.Node(1))
			return found["too-few-voters"].Code == "" && slices.Equal(want, found["voters-share-a-rack"].Details)
		})
	}
	awaitDetails("nodes 1,2: rack a")
	d.run("cluster add-voter 4@" + d.Site(4).Controller)
	d.run("cluster remove-voter 2")
	awaitDetails()
}

// startWithCertificates starts a broker with ACLs, whose super user is admin. fileOf writes a user's client properties.
func startWithCertificates(t *testing.T, more map[string]string) (_ *kit.Server, fileOf func(name string) string) {
	ca := kit.NewCA(t)
	set := ca.Stores(ca.Issue("admin", "127.0.0.1"))
	set["listeners"] = "SSL://127.0.0.1:0"
	set["ssl.client.auth"] = "required"
	set["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	set["super.users"] = "User:CN=admin"
	maps.Copy(set, more)
	return kit.Start(t, set), func(name string) string {
		text := "security.protocol=SSL\n"
		for key, value := range ca.Stores(ca.Issue(name)) {
			text += key + "=" + value + "\n"
		}
		file := filepath.Join(t.TempDir(), "client.properties")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		return file
	}
}

func TestDoctorListsWhatRightsHide(t *testing.T) {
	t.Parallel()
	s, fileOf := startWithCertificates(t, map[string]string{"offsets.retention.minutes": "10080"})
	admin, viewer := fileOf("admin"), fileOf("viewer")
	s.CommandConfig = admin
	mustRun(t, s, "topic create payroll --config retention.ms=-1")
	for _, step := range []struct{ unchecked, grant string }{
		{"you need Describe on the cluster", "Describe --cluster"},
		{"you need Describe on all topics", "Describe --topic *"},
		{"topic payroll: you need DescribeConfigs", "DescribeConfigs --topic *"},
		{"you need DescribeConfigs on the cluster", "DescribeConfigs --cluster"},
	} {
		s.CommandConfig = viewer
		found, unchecked, code := examine(t, s)
		require.Equal(t, 1, code)
		require.Contains(t, found["config-is-unreadable"].Remedy, "DescribeConfigs on the cluster")
		require.Contains(t, unchecked, step.unchecked)
		s.CommandConfig = admin
		mustRun(t, s, "acl grant --principal User:CN=viewer --operation "+step.grant)
	}
	s.CommandConfig = viewer
	found, unchecked, code := examine(t, s)
	require.Zero(t, code)
	require.NotContains(t, unchecked, "you need")
	require.Equal(t, []string{"payroll"}, found["offsets-expire-before-records"].Topics)
	require.NotContains(t, s.Log(), "operation=DescribeConfigs", "it asks for no configs that would be denied")

	s.CommandConfig = admin
	mustRun(t, s, "acl grant --principal User:* --operation All --topic *")
	carryOutRemedy(t, s, "every-user-has-all-rights", "")
}

func TestAKeyThatKeepsGroupsFromWorkingIsNamed(t *testing.T) {
	t.Parallel()
	const key, code = "offsets.topic.replication.factor", "internal-topic-needs-brokers"
	s := kit.Start(t, map[string]string{key: "3", "offsets.topic.num.partitions": "1"})
	found, _, exit := examine(t, s)
	require.Contains(t, fmt.Sprint(found[code].Details), key+"=3")
	require.Zero(t, exit)
	require.Contains(t, mustRun(t, s, "cluster status --check"), key+"=3")
	require.NotContains(t, mustRun(t, s, "cluster status"), "Healthy")
	kit.Eventually(t, time.Minute, "the log names the key", func() bool {
		s.CLI("", "group", "describe", "g", "--timeout", "1s")
		return strings.Contains(s.Log(), "key="+key)
	})

	s.Set(key, "-")
	s.Restart(false)
	found, _, _ = examine(t, s)
	require.NotContains(t, found, code)
	require.Contains(t, mustRun(t, s, "cluster status"), "Healthy")
	_, stderr, exit := s.CLI("hello\n", "produce", "t")
	require.Zero(t, exit, stderr)
	require.Equal(t, "hello\n", mustRun(t, s, "consume t --group g --exit-at-end"))
}

func TestAFileInPlaceOfTheStoreGivesOneFinding(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "tier")
	s := kit.Start(t, map[string]string{"remote.store.url": "file://" + store, "remote.recovery.window.ms": "60000"})
	requireOneCause := func() {
		s.CLI("hello\n", "produce", "t")
		s.CLI("", "tier", "flush", "--timeout", "1s")
		var out string
		kit.Eventually(t, time.Minute, "doctor names the store", func() bool {
			out, _, _ = s.CLI("", "doctor")
			return strings.Contains(out, "not a directory")
		})
		require.Len(t, regexp.MustCompile(`(?m)^(warning|failure) `).FindAllString(out, -1), 1, out)
	}
	s.CLI("hello\n", "produce", "t")
	mustRun(t, s, "tier flush")
	s.Freeze()
	require.NoError(t, os.RemoveAll(store))
	require.NoError(t, os.WriteFile(store, nil, 0o600))
	s.Signal(syscall.SIGCONT)
	requireOneCause()
	s.Restart(true)
	requireOneCause()
}
