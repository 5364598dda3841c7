package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/integration/kit"
)

// console runs commands with the addresses of all nodes, dead or alive.
type console struct {
	*kit.Cluster
	t *testing.T
}

func (c console) run(code int, stdin, line string) (stdout, stderr string) {
	c.t.Helper()
	stdout, stderr, got := c.Node(1).CLI(stdin, append(strings.Fields(line), "-b", strings.Join(c.Addrs(), ","))...)
	require.Equal(c.t, code, got, "%s: %s%s", line, stdout, stderr)
	return stdout, stderr
}

func (c console) does(line string) string {
	c.t.Helper()
	stdout, _ := c.run(0, "", line)
	return stdout
}

// says requires an exit code and a text on standard error.
func (c console) says(code int, line, want string) {
	c.t.Helper()
	_, stderr := c.run(code, "", line)
	require.Contains(c.t, stderr, want, line)
}

func (c console) awaitStatus(what string, ok func(report.Cluster) bool) (s report.Cluster) {
	c.t.Helper()
	kit.Eventually(c.t, kit.ClusterTimeout, what, func() bool {
		s = report.Cluster{}
		require.NoError(c.t, json.Unmarshal([]byte(c.does("cluster status -o json")), &s))
		return ok(s)
	})
	return s
}

func (c console) awaitVoters() {
	c.t.Helper()
	c.awaitStatus("three nodes vote", func(s report.Cluster) bool {
		return len(s.Nodes) >= 3 && s.Nodes[0].Voter && s.Nodes[1].Voter && s.Nodes[2].Voter
	})
}

// No node has an admin listener, as if the commands ran on another machine.
func TestCommandsSpeakForTheWholeCluster(t *testing.T) {
	tier := t.TempDir()
	c := console{kit.StartCluster(t, 3, map[string]string{
		"admin.listeners":                     "",
		"remote.store.url":                    "file://" + tier,
		"remote.log.manager.task.interval.ms": "100",
		"remote.object.delete.delay.ms":       "100",
		"remote.manifest.interval.ms":         "100",
		"offsets.topic.num.partitions":        "3",
		"group.initial.rebalance.delay.ms":    "0",
	}), t}
	c.awaitVoters()
	c.does("topic create t --partitions 3 --replication-factor 1 --config internal.segment.bytes=2048")
	require.Contains(t, c.does("topic create plain --partitions 3 --config remote.storage.enable=false"),
		"replication factor 3")
	for i := range int32(6) {
		c.Write("t", i%3, strings.Repeat("x", 1500))
	}
	kit.Eventually(t, kit.ClusterTimeout, "each partition has an object", func() bool {
		states := kit.JSONFields(c.does("tier ls t -o json"), "state")
		return len(slices.DeleteFunc(states, func(state string) bool { return state != "live" })) == 3
	})
	require.Equal(t, []string{"2", "2", "2"}, kit.JSONFields(c.does("topic describe t -o json"), "highWatermark"))

	c.says(1, "topic alter t --replication-factor 4", "INVALID_REPLICATION_FACTOR")
	c.says(1, "topic alter typo --replication-factor 2", "there is no topic typo")
	require.Contains(t, c.does("topic alter --all --replication-factor 3"),
		"topic t has replication factor 3: all copies are complete")
	require.Equal(t, []string{"2", "2", "2"}, kit.JSONFields(c.does("tier status t -o json"), "logEndOffset"),
		"one row for each partition")
	require.Regexp(t, `min.insync.replicas +2 `, c.does("topic describe t"))
	c.does("consume t --group g --count 6")

	// The commands start before the cluster has noticed the loss.
	c.Node(1).Kill()
	require.Contains(t, c.does("group describe g"), "Empty")
	require.Equal(t, 6, strings.Count(c.does("consume t --exit-at-end"), "\n"))
	c.run(0, "last\n", "produce t")
	require.Equal(t, "last\n", c.does("consume t --group g --exit-at-end"))
	for _, line := range []string{"topic describe t", "topic list --long", "tier status"} {
		c.says(0, line, "broker 1 did not answer")
	}
	s := c.awaitStatus("all partitions miss a replica", func(s report.Cluster) bool { return s.UnderReplicated == 9 })
	require.Equal(t, []any{report.Fenced, 0, 0}, []any{s.Nodes[0].State, s.UnderMinISR, s.Offline})
	for _, line := range []string{
		"list", "reset-offsets g --all-topics --shift-by -1 --execute", "delete-offsets g --topic t:0", "delete g",
	} {
		c.does("group " + line)
	}
	c.says(1, "cluster status --check", "node 1 is fenced")
	stdout, stderr := c.run(1, "", "topic alter plain --replication-factor 3 --timeout 2s")
	require.Contains(t, stdout, "copies of 3 of 3 partitions are NOT complete")
	require.Contains(t, stderr, ": broker 1 ")
	require.Contains(t, c.does("topic alter plain --replication-factor 2"), "all copies are complete")

	objects := func() []string {
		names, _ := filepath.Glob(filepath.Join(tier, "*/*/*/*/*.seg"))
		return names
	}
	require.NotEmpty(t, objects())
	c.says(0, "topic delete t --wait", "broker 1 did not answer")
	require.Empty(t, objects())

	c.Node(2).Freeze()
	defer c.Node(2).Signal(syscall.SIGCONT)
	// A voter on an empty disk answers, but does not count.
	c.Wipe(1)
	c.Node(1).Spawn()
	kit.Eventually(t, kit.ClusterTimeout, "node 1 listens", func() bool {
		return strings.Contains(c.Node(1).Log(), "waiting for the cluster")
	})
	status := c.does("cluster status")
	require.Contains(t, status, "node 1: it cannot vote yet")
	require.Contains(t, status, "no quorum: node 3 reaches no controller (1 of 3 voters reachable")
}

// Node 1 is the only voter, so the quorum outlives the brokers that hold the replicas.
func TestStatusNamesTheCommandThatElectsTheLongest(t *testing.T) {
	c := console{kit.NewCluster(t, 1, nil), t}
	c.Node(1).Set("process.roles", "controller")
	c.Node(1).Set("listeners", "CONTROLLER://"+c.Site(1).Controller)
	for range 3 {
		c.Add(nil)
	}
	c.Start()
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic:             "t",
		NumPartitions:     -1,
		ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{4, 2, 3}}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("1")}},
	}}
	_, err := create.RequestWith(t.Context(), c.Client())
	require.NoError(t, err)
	c.AwaitInSync("t")
	c.says(1, "tier ls --admin "+c.Node(1).Admin, "runs no broker")
	c.says(0, "cluster elect t", "nothing to elect")
	for id := int32(2); id <= 4; id++ {
		c.Write("t", 0, fmt.Sprint("until ", id))
		c.Node(id).Stop()
	}
	c.Start(2, 3)
	c.awaitStatus("the partition is offline", func(s report.Cluster) bool { return s.Offline == 1 })
	require.EqualValues(t, 1, c.Node(1).Metric("strandline_cluster_offline_partitions"))
	require.EqualValues(t, 1, c.Node(1).Metric("strandline_cluster_fenced_brokers"))
	require.EqualValues(t, 1, c.Node(1).Metric("strandline_controller_active"))
	require.Zero(t, c.Node(2).Metric("strandline_controller_active"))

	c.says(1, "cluster elect --all", "--without 4")
	c.says(1, "cluster elect t --partition 1", "no partition 1")
	require.Contains(t, c.does("cluster elect t --without 4 --dry-run"), "would elect broker 3")
	status := c.does("cluster status")
	require.Regexp(t, `t-0 +2 +\d+ +1 *\nt-0 +3 +\d+ +2 +longest`, status)
	require.Contains(t, c.does(regexp.MustCompile(`cluster elect .*`).FindString(status)), "from offset 2 on are lost")
	require.Equal(t, []string{"until 2", "until 3"}, c.Read("t", 0, 2))
	require.EqualValues(t, 1, c.Node(1).Metric("strandline_unclean_leader_elections_total"))

	c.says(1, "cluster forget 4", "still has 1 replica")
	c.says(1, "cluster forget 2", "is running")
	c.does("topic alter t --replication-factor 2")
	c.does("cluster forget 4")
	c.does("cluster add-voter 2@" + c.Site(2).Controller)
	c.says(1, "cluster add-voter 2@"+c.Site(2).Controller, "DUPLICATE_VOTER")
	c.does("cluster remove-voter 1")
	// Node 1 was the controller, so there is none until node 2 has won an election.
	c.awaitStatus("node 2 alone votes", func(s report.Cluster) bool {
		return len(s.Nodes) == 3 && s.Controller == 2 && !s.Nodes[0].Voter
	})
	c.says(1, "cluster remove-voter 1", "VOTER_NOT_FOUND")
}

func TestCheckWaitsForTheConfiguredVoters(t *testing.T) {
	c := console{kit.NewCluster(t, 3, nil), t}
	c.Node(1).Set("controller.quorum.voters", "-")
	c.Node(1).MustStart()
	c.does("cluster status --check")
	c.Node(1).Set("controller.quorum.voters", c.Voters)
	c.Node(1).Restart(false)
	c.says(1, "cluster status --check", "voters that have not joined the quorum: 2,3")
	c.Node(2).MustStart() // gets its vote only together with node 3
	c.says(1, "cluster status --check", "voters that have not joined the quorum: 2,3")
	c.Node(3).MustStart()
	c.awaitVoters()
	c.does("cluster status --check")

	// The check paces the restarts that take a removed voter out of the files.
	c.does("cluster remove-voter 3")
	c.does("cluster status --check")
	c.Node(3).Stop()
	c.does("cluster forget 3")
	c.does("cluster status --check")
}

func TestStatusOfALoneBrokerShowsNoSecret(t *testing.T) {
	const secret = "hunter2hunter2"
	s := kit.Start(t, map[string]string{"remote.store.access.key.id": "id", "remote.store.secret.access.key": secret})
	out, stderr, code := s.CLI("", "cluster", "status", "--check", "-o", "json")
	require.Zero(t, code, stderr)
	for field, want := range map[string]string{
		"clusterId":       s.Ready.ClusterID,
		"controller":      "1",
		"id":              "1",
		"roles":           `["broker","controller"]`,
		"state":           "active",
		"rack":            "",
		"host":            s.Addr,
		"admin":           s.Admin,
		"underReplicated": "0",
		"underMinIsr":     "0",
		"offline":         "0",
		"moving":          "0",
	} {
		require.Equal(t, []string{want}, kit.JSONFields(out, field), field)
	}
	require.Len(t, kit.JSONFields(out, "version"), 1)
	for _, path := range []string{
		"/debug/pprof/cmdline", "/debug/pprof/goroutine?debug=2", "/metrics", "/readyz", "/tier/status", report.ClusterPath,
		report.SizesPath,
	} {
		code, body := s.Get(path)
		require.Equal(t, 200, code, path)
		require.NotContains(t, body, secret, path)
	}
}

func TestKafkaToolsMoveReplicasAndLeaders(t *testing.T) {
	c := console{kit.NewCluster(t, 1, nil), t}
	tool := func(class string, args ...string) string {
		t.Helper()
		stdout, stderr, code := kit.KafkaTool(t, "", "org.apache.kafka.tools."+class,
			append(args, "--bootstrap-server", c.Site(1).Client)...)
		require.Zero(t, code, "%s%s", stdout, stderr)
		return stdout
	}
	const reassign = "reassign.ReassignPartitionsCommand"
	c.Start()
	c.CreateTopic("t", 1, 1)
	c.Write("t", 0, "kept")
	c.Add(nil).MustStart()
	c.Node(2).Stop()
	plan := filepath.Join(t.TempDir(), "plan.json")
	require.NoError(t,
		os.WriteFile(plan, []byte(`{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[2,1]}]}`), 0o600))

	// The tool refuses a broker that is down, and only such a move lasts.
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("t", 0, []int32{2, 1})
	_, err := kadm.NewClient(c.Client()).AlterPartitionAssignments(t.Context(), move)
	require.NoError(t, err)
	require.Contains(t, tool(reassign, "--list"), "adding: 2")
	require.Contains(t, c.does("cluster status"), "0 under-replicated, 0 below min ISR, 0 offline, 1 moving")
	require.Contains(t, c.does("topic alter t --replication-factor 2 --no-wait"), "NOT complete")
	require.Contains(t, tool(reassign, "--cancel", "--preserve-throttles", "--reassignment-json-file", plan),
		"Successfully cancelled")

	c.Start(2)
	require.Contains(t, tool(reassign, "--execute", "--reassignment-json-file", plan), "Successfully started")
	c.AwaitInSync("t")
	require.Contains(t, tool(reassign, "--verify", "--reassignment-json-file", plan), "is completed")
	tool("LeaderElectionCommand", "--election-type", "preferred", "--all-topic-partitions")
	require.EqualValues(t, 2, kit.PartitionsOf(c.Metadata(1), "t")[0].Leader)
	require.Equal(t, []string{"kept"}, c.Read("t", 0, 1))
}
