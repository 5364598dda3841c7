package console_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

// password is that of every user of the secured cluster.
const password = "console-secret"

// newCluster prepares three brokers whose tier works within moments.
func newCluster(t testing.TB, more map[string]string) *kit.Cluster {
	set := map[string]string{
		"remote.store.url":                     "file://" + t.TempDir(),
		"log.remote.storage.compacted.enable":  "true",
		"log.initial.task.delay.ms":            "100",
		"log.retention.check.interval.ms":      "500",
		"remote.log.manager.task.interval.ms":  "500",
		"group.initial.rebalance.delay.ms":     "0",
		"offsets.topic.num.partitions":         "3",
		"transaction.state.log.num.partitions": "3",
		"schema.registry.listeners":            "http://127.0.0.1:0",
	}
	maps.Copy(set, more)
	c := kit.NewCluster(t, 3, set)
	for i, s := range c.Nodes {
		s.Set("broker.rack", "zone-"+string(rune('a'+i)))
	}
	return c
}

// plain has no logins and no ACLs. A transaction can be made to hang on it.
var plain = kit.Shared(func(t testing.TB) *kit.Cluster {
	c := newCluster(t, map[string]string{"transaction.partition.verification.enable": "false"})
	c.Start()
	return c
})

// secured has the super user admin, as which the kit's clients act. The user guest never has
// a right. Tests grant alice, bob, carol and dave rights to names of their own.
var secured = kit.Shared(func(t testing.TB) *kit.Cluster {
	c := newSecuredCluster(t)
	c.Start()
	return c
})

// newSecuredCluster prepares a cluster like secured.
func newSecuredCluster(t testing.TB) *kit.Cluster {
	login := fmt.Sprintf(
		`org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="%s"`, password)
	users := login
	for _, user := range []string{"admin", "guest", "alice", "bob", "carol", "dave"} {
		users += fmt.Sprintf(` user_%s="%s"`, user, password)
	}
	c := newCluster(t, map[string]string{
		"listener.security.protocol.map":                  "CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
		"inter.broker.listener.name":                      "CLIENT",
		"sasl.enabled.mechanisms":                         "PLAIN",
		"sasl.mechanism.inter.broker.protocol":            "PLAIN",
		"sasl.mechanism.controller.protocol":              "PLAIN",
		"listener.name.client.plain.sasl.jaas.config":     users + ";",
		"listener.name.controller.plain.sasl.jaas.config": users + ";",
		"authorizer.class.name":                           config.StandardAuthorizer,
		"super.users":                                     "User:admin",
	})
	c.Login = []kgo.Opt{kgo.SASL(saslplain.Auth{User: "admin", Pass: password}.AsMechanism())}
	file := filepath.Join(t.TempDir(), "admin.properties")
	require.NoError(t, os.WriteFile(file,
		[]byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="+login+";\n"), 0o600))
	for i, s := range c.Nodes {
		site := c.Site(int32(i + 1))
		s.Set("listeners", "CLIENT://"+site.Client+",CONTROLLER://"+site.Controller)
		s.CommandConfig = file
	}
	return c
}

// degraded has lost broker 3, and with it one partition of the topic stranded. Each partition
// of stranded and replicated has ten records, of which the group readers has read four.
var degraded = kit.Shared(func(t testing.TB) *kit.Cluster {
	c := newCluster(t, nil)
	c.Start()
	var read kadm.Offsets
	for topic, replicas := range map[string]int16{"replicated": 3, "stranded": 1} {
		c.CreateTopic(topic, 3, replicas)
		for p := range int32(3) {
			c.Write(topic, p, kit.Numbered("record", 10)...)
			read.AddOffset(topic, p, 4, -1)
		}
	}
	adm := kadm.NewClient(c.Client())
	defer adm.Close()
	kit.Eventually(t, kit.ClusterTimeout, "the group has committed", func() bool {
		return adm.CommitAllOffsets(t.Context(), "readers", read) == nil
	})
	c.AwaitInSync("__consumer_offsets")
	c.Node(3).Kill()
	c.Await("broker 3 is fenced", func(m *kmsg.MetadataResponse) bool {
		return len(m.Brokers) == 2 &&
			!slices.ContainsFunc(kit.PartitionsOf(m, "replicated"), func(p kmsg.MetadataResponseTopicPartition) bool {
				return slices.Contains(p.ISR, 3)
			})
	})
	return c
})

var names atomic.Int32

// unique returns a name that no other test, and no earlier run of this one, has on a shared
// cluster. No such name is part of another.
func unique(t testing.TB, prefix string) string {
	t.Helper()
	return fmt.Sprintf("%s-%03d", prefix, names.Add(1))
}

// cli runs a command that must succeed, and returns its output.
func cli(t testing.TB, c *kit.Cluster, args ...string) string {
	t.Helper()
	stdout, stderr, code := c.Node(1).CLI("", args...)
	require.Zero(t, code, "%v: %s", args, stderr)
	return stdout
}
