package security

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/metadata/force"
)

// Two of three dedicated controllers are lost. The third has no login at the brokers, so a broker's metadata serves.
func TestASecuredBrokerForcesTheQuorum(t *testing.T) {
	t.Parallel()
	ca := kit.NewCA(t)
	c := kit.NewCluster(t, 3, map[string]string{
		"listener.security.protocol.map":                          "CONTROLLER:SASL_PLAINTEXT,BROKER:SSL",
		"sasl.enabled.mechanisms":                                 "SCRAM-SHA-512",
		"sasl.mechanism.controller.protocol":                      "SCRAM-SHA-512",
		"listener.name.controller.scram-sha-512.sasl.jaas.config": nodesScram,
	})
	for id := int32(1); id <= 3; id++ {
		setOnNode(c.Node(id), map[string]string{
			"process.roles": "controller",
			"listeners":     "CONTROLLER://" + c.Site(id).Controller,
		})
	}
	broker := ca.Stores(ca.Issue("broker", "127.0.0.1"))
	maps.Copy(broker, map[string]string{
		"process.roles":              "broker",
		"inter.broker.listener.name": "BROKER",
		"ssl.client.auth":            "required",
	})
	for id := int32(4); id <= 5; id++ {
		c.Add(broker).Set("listeners", "BROKER://"+c.Site(id).Client)
	}
	c.Start()
	login := []kgo.Opt{kgo.SeedBrokers(c.Addrs()[3:]...), kgo.DialTLSConfig(ca.Client(ca.Issue("alice")))}
	client := c.Client(login...)
	_, err := kadm.NewClient(client).
		CreateTopic(t.Context(), 1, 2, map[string]*string{"min.insync.replicas": new("2")}, "t")
	require.NoError(t, err)
	awaitReplicas(t, client, "t", 2)
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("before")}).FirstErr())

	c.Wipe(1)
	c.Wipe(2)
	controller, survivor, other := c.Node(3), c.Node(4), c.Node(5)
	controller.Kill()
	refusedUntil := func(s *kit.Server, text string) (output string) { // a node may still name the lost controller
		kit.Eventually(t, kit.ClusterTimeout, text, func() bool {
			output, _ = s.ForceQuorum("--without", "1,2", "-o", "json")
			return strings.Contains(output, text)
		})
		return output
	}
	refusedUntil(controller, "run the command on a stopped broker")
	output, code := survivor.ForceQuorum("--without", "1,2", "--execute")
	require.Equal(t, 3, code)
	require.Contains(t, output, "locked by process")

	require.Zero(t, survivor.Stop())
	refusedUntil(survivor, "node 3 does not answer")
	controller.Spawn()
	var plan force.Plan
	require.NoError(t, json.Unmarshal([]byte(refusedUntil(survivor, `"executed":false`)), &plan))
	require.Contains(t, plan.Settings, "process.roles=broker,controller")
	require.Contains(t, plan.Settings, plan.VotersSetting)
	output, code = survivor.ForceQuorum("--without", "1,2", "--execute")
	require.Zero(t, code, output)

	// These are the printed settings, but with a port that this test has reserved.
	voters := c.Voters + ",4@" + c.Site(4).Controller
	setOnNode(survivor, map[string]string{
		"process.roles":            "broker,controller",
		"listeners":                "BROKER://" + c.Site(4).Client + ",CONTROLLER://" + c.Site(4).Controller,
		"controller.quorum.voters": voters,
	})
	c.Node(1).Set("controller.quorum.voters", voters)
	c.Node(2).Set("controller.quorum.voters", voters)
	running := other.Pid()
	c.Start(4, 1, 2)
	awaitReplicas(t, client, "t", 2)
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("after")}).FirstErr())
	require.Equal(t, []string{"before", "after"}, c.Read("t", 0, 2, login...))
	require.True(t, other.Running())
	require.Equal(t, running, other.Pid())

	lines := []string{"security.protocol=SSL"}
	for key, value := range ca.Stores(ca.Issue("alice")) {
		lines = append(lines, key+"="+strings.ReplaceAll(value, "\n", `\n`))
	}
	other.CommandConfig = clientFile(t, lines...)
	succeeds := func(args ...string) (stdout string) {
		kit.Eventually(t, kit.ClusterTimeout, strings.Join(args, " "), func() bool {
			stdout, _, code = other.CLI("", args...)
			return code == 0
		})
		return stdout
	}
	stdout, _, code := other.CLI("", "cluster", "status", "--check")
	require.Equal(t, 1, code)
	require.Contains(t, stdout, "the quorum was forced")
	succeeds("tier", "resume")
	succeeds("cluster", "status", "--check")
	succeeds("cluster", "remove-voter", "4")
	require.Contains(t, succeeds("cluster", "events", "--kind", "forced-quorum"), "the quorum was forced")
}
