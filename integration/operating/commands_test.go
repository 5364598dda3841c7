package operating

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/integration/kit"
)

// TestAddingAndRetiringABroker follows the examples of docs/cluster.md.
func TestAddingAndRetiringABroker(t *testing.T) {
	t.Parallel()
	d := newDesk(t, nil, "", "", "", "")
	d.Start(1, 2, 3)
	d.CreateTopic("orders", 8, 3)
	check := d.fill("orders", 8, 2)
	d.fails(1, "cluster drain 2", "orders|vote")
	d.fails(1, "cluster drain 4", "no node 4")
	require.Empty(t, d.status().Nodes[1].Drain)

	d.Start(4)
	d.awaitHealth()
	plan := d.plan()
	require.InDelta(t, 6*128<<10, plan.Bytes, 6<<10, "six replicas of two records each")
	require.Equal(t, report.BrokerLoad{ID: 4, ReplicasAfter: 6, LeadersAfter: 2}, plan.Brokers[3])
	require.Regexp(t,
		`(?s)\n4 +- +0 -> 6 +0 -> 2 .*\norders .*B +topic\n.*even out a topic's replicas.*rebalance --execute --rate 1GiB`,
		d.run("cluster rebalance --rate 1GiB"))
	require.Equal(t, []int{8, 8, 8, 0}, d.replicas())
	result := d.run("cluster rebalance --execute -o json")
	require.Contains(t, kit.JSONFields(result, "executed"), "true")
	require.Contains(t, kit.JSONFields(result, "complete"), "true")
	require.Equal(t, []int{6, 6, 6, 6}, d.replicas())
	require.Contains(t, d.run("cluster rebalance"), "Nothing to move.")
	require.Contains(t, d.run("cluster rebalance --cancel"), "No rebalance is running.")

	// The advice must not name the drained node as the bootstrap server.
	via2 := desk{d.Cluster, t, []string{"-b", d.Node(2).Addr}}
	out := via2.run("cluster drain 2")
	require.Regexp(t, `Its machine may go.*\n  strandline cluster forget 2 -b `, out)
	require.Contains(t, out, "clients' bootstrap.servers")
	require.NotContains(t, out, d.Node(2).Addr)
	require.Contains(t, out, fmt.Sprintf("controller.quorum.voters=1@%s,3@%s,4@%s\n", d.Site(1).Controller,
		d.Site(3).Controller, d.Site(4).Controller))
	d.CreateTopic("later", 4, 3)
	require.Equal(t, []int{12, 0, 12, 12}, d.replicas())
	require.Contains(t, d.run("cluster status"), "node 2: drained")
	require.JSONEq(t, `{"node":2,"replicas":0,"complete":true}`, d.run("cluster drain 2 -o json"))

	// The drained broker has the fewest replicas, and gets none.
	d.CreateTopic("single", 4, 1)
	d.run("topic alter single --replication-factor 3 --timeout 2m")
	d.fails(1, "topic alter single --replication-factor 4", "4 replicas need as many brokers")
	require.Equal(t, []int{16, 0, 16, 16}, d.replicas())

	require.JSONEq(t, `{"node":2,"cancelled":true}`, d.run("cluster drain 2 --cancel -o json"))
	require.Equal(t, 12, d.plan().Brokers[1].ReplicasAfter)
	d.run("cluster drain 2")
	require.Zero(t, d.Node(2).Stop())
	d.forget(2)
	d.awaitHealth()
	check()
}

// TestAVoterGivesUpItsBrokerRole follows the steps of docs/cluster.md. Node 4 could take the vote.
func TestAVoterGivesUpItsBrokerRole(t *testing.T) {
	t.Parallel()
	d := newDesk(t, nil, "", "", "", "")
	d.Node(1).Set("log.retention.hours", "999")
	d.Start()
	d.CreateTopic("orders", 4, 3)
	check := d.fill("orders", 4, 2)
	d.flags = []string{"-b", d.Node(2).Addr}
	voter := d.Node(1)
	restart := func(roles, listeners string) {
		require.Zero(t, voter.Stop())
		voter.Set("process.roles", roles)
		voter.Set("listeners", listeners)
		voter.Set("advertised.listeners", "-")
		voter.Spawn()
	}
	controller := "CONTROLLER://" + d.Site(1).BindController
	restart("controller", controller)
	d.awaitStatus("the role is missing", func(s report.Cluster) bool {
		return s.Quorum && s.Nodes[0].StaysAsController() && s.Nodes[0].State == report.Active
	})
	require.Regexp(t, `Not healthy: node 1: process.roles lacks the broker role.*drain 1.*forget 1(?s).*3 of 3 voters`,
		d.run("cluster status"))
	// The placement breaks ties at random, so node 1 has two to four replicas.
	d.fails(1, "cluster forget 1", fmt.Sprintf("still has %d replicas", d.replicas()[0]))
	require.Regexp(t, `keep it running.*log.retention.ms.*\n  strandline cluster forget 1`, d.run("cluster drain 1"))
	d.awaitHealth()
	out, warning, code := d.try("cluster forget 1")
	require.Zero(t, code, warning)
	require.Contains(t, warning, "log.retention.ms")
	require.Contains(t, out, "stays a controller")
	d.awaitStatus("only a voter is left", func(s report.Cluster) bool {
		n := s.Nodes[0]
		return n.Voter && n.Answers && !n.FormerBroker && n.Drain == "" && !s.Nodes[3].Voter
	})
	d.fails(1, "cluster forget 1", "is running")
	require.Equal(t, []int{0, 4, 4, 4}, d.replicas())

	restart("broker,controller", "PLAINTEXT://"+voter.Addr+","+controller)
	d.awaitStatus("it is a broker again", func(s report.Cluster) bool {
		return s.Quorum && s.Nodes[0].Host == voter.Addr && s.Nodes[0].State == report.Active
	})
	d.run("cluster rebalance --execute")
	require.Equal(t, []int{3, 3, 3, 3}, d.replicas())
	d.awaitHealth()
	check()
}

func TestAPlanCountsOnlyWhatTheTierLacks(t *testing.T) {
	t.Parallel()
	d := newDesk(t, map[string]string{
		"remote.store.url":                    "file://" + t.TempDir(),
		"remote.log.manager.task.interval.ms": "200",
	}, "", "", "", "")
	d.Start(1, 2, 3)
	d.CreateTopic("orders", 4, 3)
	d.fill("orders", 4, 4)
	d.run("tier flush orders --timeout 2m")
	d.fill("orders", 4, 1)
	d.Start(4)
	d.awaitHealth()
	kit.Eventually(t, kit.ClusterTimeout, "the plan has three replicas of one record", func() bool {
		return d.plan().Bytes>>16 == 3
	})
	d.run("cluster rebalance --execute")
	dirs, err := kadm.NewClient(d.Client()).DescribeBrokerLogDirs(t.Context(), 4, nil)
	require.NoError(t, err)
	require.EqualValues(t, 3, dirs.Size()>>16, "that is what was copied")
}

func TestMovesKeepTheSpreadOverRacks(t *testing.T) {
	t.Parallel()
	racks := []string{"a", "b", "c", "a"}
	d := newDesk(t, nil, racks...)
	d.Start(1, 2, 3)
	d.CreateTopic("orders", 6, 3)
	check := d.fill("orders", 6, 1)
	d.Start(4)
	d.awaitHealth()
	d.run("cluster rebalance --execute")
	require.Equal(t, []int{3, 6, 6, 3}, d.replicas(), "only the brokers of one rack share")
	d.Await("each partition is in all racks", func(m *kmsg.MetadataResponse) bool {
		return !slices.ContainsFunc(kit.PartitionsOf(m, "orders"), func(p kmsg.MetadataResponseTopicPartition) bool {
			return len(p.Replicas) != 3 || slices.Contains(p.Replicas, 1) == slices.Contains(p.Replicas, 4)
		})
	})
	require.Empty(t, d.plan().Moves)
	d.fails(1, "cluster drain 2", "rack")

	d.Node(4).Kill()
	d.fails(1, "cluster forget 4", "strandline cluster drain 4")
	d.awaitStatus("the broker is fenced", func(s report.Cluster) bool { return s.Nodes[3].State == report.Fenced })
	d.run("cluster forget 4 --force")
	d.run("cluster drain 4")
	require.Equal(t, []int{6, 6, 6}, d.replicas())
	check()
}

func TestMovingOnASecuredCluster(t *testing.T) {
	t.Parallel()
	ca := kit.NewCA(t)
	set := ca.Stores(ca.Issue("admin", "127.0.0.1"))
	maps.Copy(set, map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:SSL,CONTROLLER:SSL", "ssl.client.auth": "required",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:CN=admin",
	})
	d := newDesk(t, set, "", "", "", "")
	as := func(name string) desk {
		file, text := filepath.Join(t.TempDir(), "client.properties"), "security.protocol=SSL\n"
		for key, value := range ca.Stores(ca.Issue(name)) {
			text += key + "=" + value + "\n"
		}
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		return desk{d.Cluster, t, append([]string{"--command-config", file}, d.flags...)}
	}
	admin, viewer, operator := as("admin"), as("viewer"), as("operator")
	d.Start(1, 2, 3)
	admin.run("topic create payroll --partitions 4")
	admin.run("acl grant --principal User:CN=viewer --operation Describe --cluster")
	admin.run("acl grant --principal User:CN=operator --operation Alter --cluster")
	d.Start(4)
	admin.awaitHealth()

	as("stranger").fails(1, "cluster rebalance", "CLUSTER_AUTHORIZATION_FAILED")
	require.Contains(t, admin.run("cluster rebalance"), "payroll")
	require.NotContains(t, viewer.run("cluster rebalance -o json"), "payroll")
	require.NotEmpty(t, viewer.plan().Moves)
	for _, line := range []string{"rebalance --execute", "rebalance --cancel", "drain 4", "drain 4 --cancel"} {
		viewer.fails(1, "cluster "+line, "CLUSTER_AUTHORIZATION_FAILED")
	}
	require.Equal(t, []int{4, 4, 4, 0}, admin.replicas())
	operator.run("cluster rebalance --execute")
	require.Equal(t, []int{3, 3, 3, 3}, admin.replicas())
	require.Contains(t, operator.run("cluster drain 3"), "--command-config")
	require.Equal(t, []int{4, 4, 0, 4}, admin.replicas())
	require.True(t, slices.ContainsFunc(d.Nodes, func(n *kit.Server) bool { return drainAudit.MatchString(n.Log()) }),
		"the audit log names the node")
}

var drainAudit = regexp.MustCompile(`CN=operator.*action /cluster/drain, broker \\?"3`)

func TestMovesOnALoneBroker(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, nil)
	d := desk{t: t, flags: []string{"-b", s.Addr}}
	d.run("topic create orders")
	require.Contains(t, d.run("cluster rebalance --execute"), "nothing to even out")
	require.Contains(t, d.run("cluster rebalance --cancel"), "No rebalance")
	require.Contains(t, d.run("cluster drain 1 --cancel"), "not drained")
	d.fails(1, "cluster drain 1", ".")
	for line, pattern := range map[string]string{
		"rebalance --execute --cancel":    "not both",
		"rebalance --execute --rate fast": "--rate",
		"rebalance 4":                     "no argument",
		"drain":                           "one node id",
		"drain four":                      "want a node id",
		"drain 1 --cancel --rate 1MiB":    "no --rate",
	} {
		d.fails(2, "cluster "+line, pattern)
	}
}
