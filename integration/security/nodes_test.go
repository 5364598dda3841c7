package security

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"strandline/admin/report"
	"strandline/integration/kit"
	"strandline/internal/cluster"
	"strandline/internal/peer"
)

const (
	nodesPlain = `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="node-secret" ` +
		`user_node="node-secret" user_alice="alice-secret";`
	nodesScram = `org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="node-secret";`
)

func setOnNode(s *kit.Server, sets ...map[string]string) {
	for _, set := range sets {
		for key, value := range set {
			s.Set(key, value)
		}
	}
}

// callAsNode makes a call between nodes. config may be nil, and user empty.
func callAsNode(t *testing.T, address string, config *tls.Config, user, password string) error {
	var creds peer.Credentials
	if config != nil {
		creds.TLS = func(ctx context.Context, raw net.Conn, host string) (net.Conn, error) {
			named := config.Clone()
			named.ServerName = host
			c := tls.Client(raw, named)
			return c, c.HandshakeContext(ctx)
		}
	}
	if user != "" {
		creds.Login = plain.Auth{User: user, Pass: password}.AsMechanism()
	}
	mesh := peer.New(peer.TCP{}, peer.Identity{Node: cluster.NoBroker})
	defer mesh.Close()
	mesh.SetSecurity(peer.Security{Credentials: func(peer.Endpoint) (peer.Credentials, bool) { return creds, false }})
	_, err := peer.Call[report.ProbeResult](t.Context(), mesh, peer.Endpoint{Node: cluster.NoBroker, Address: address},
		report.ProbeMethod, report.ProbeRequest{})
	return err
}

func awaitReplicas(t *testing.T, client *kgo.Client, topic string, replicas int) {
	t.Helper()
	kit.Eventually(t, kit.ClusterTimeout, "all replicas are in sync", func() bool {
		m, err := kadm.NewClient(client).Metadata(t.Context(), topic)
		partitions := m.Topics[topic].Partitions
		for _, p := range partitions {
			if p.Leader < 0 || len(p.ISR) < replicas {
				return false
			}
		}
		return err == nil && len(partitions) > 0
	})
}

// numberedLoad produces numbered records one by one, and keeps what was acknowledged.
type numberedLoad struct {
	acked []string
	next  int
}

func (l *numberedLoad) run(t *testing.T, client *kgo.Client) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
			l.next++
			value := strconv.Itoa(l.next)
			if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "load", Key: []byte(value), Value: []byte(value)}).
				FirstErr(); err != nil {
				if ctx.Err() == nil {
					t.Errorf("record %s: %v", value, err)
				}
				return
			}
			l.acked = append(l.acked, value)
		}
	})
	return func() {
		cancel()
		defer time.AfterFunc(kit.ClusterTimeout, client.Close).Stop()
		running.Wait()
	}
}

// TestPlaintextClusterBecomesSecure follows docs/security.md, under load. Node 4 has no
// controller listener, so the address of its metadata plane moves too.
func TestPlaintextClusterBecomesSecure(t *testing.T) {
	t.Parallel()
	ca := kit.NewCA(t)
	c := kit.NewCluster(t, 3, map[string]string{"min.insync.replicas": "2"})
	observer := c.Add(map[string]string{"process.roles": "broker"})
	observer.Set("listeners", "PLAINTEXT://"+c.Site(4).Client)
	c.Start()
	c.CreateTopic("load", 4, 4)
	var secure []string
	for range c.Nodes {
		secure = append(secure, kit.FreeAddr(t))
	}
	listeners := func(id int32, names string) string {
		all := strings.NewReplacer("P", "PLAINTEXT://"+c.Site(id).Client, "S", "SECURE://"+secure[id-1]).Replace(names)
		if c.Node(id) == observer {
			return all
		}
		return all + ",CONTROLLER://" + c.Site(id).Controller
	}
	roll := func(client *kgo.Client, names string, set map[string]string) {
		for id := int32(1); id <= 4; id++ {
			setOnNode(c.Node(id), set, ca.Stores(ca.Issue(fmt.Sprint("node", id), "127.0.0.1")),
				map[string]string{"listeners": listeners(id, names)})
			require.Zero(t, c.Node(id).Stop())
			c.Start(id)
			awaitReplicas(t, client, "load", 4)
		}
	}
	var load numberedLoad
	before := c.Client()
	stop := load.run(t, before)
	defer func() { stop() }()
	roll(before, "P,S", map[string]string{
		"listener.security.protocol.map":              "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:SSL",
		"inter.broker.listener.name":                  "PLAINTEXT",
		"node.security.transition":                    "accept",
		"node.principals":                             "User:CN=node1;User:CN=node2;User:CN=node3;User:CN=node4",
		"listener.name.controller.ssl.client.auth":    "required",
		"listener.name.secure.plain.sasl.jaas.config": nodesPlain,
		"sasl.enabled.mechanisms":                     "PLAIN",
		"sasl.mechanism.inter.broker.protocol":        "PLAIN",
	})
	roll(before, "P,S", map[string]string{"inter.broker.listener.name": "SECURE", "node.security.transition": "dial"})
	stop()
	alice := []kgo.Opt{
		kgo.SeedBrokers(secure...), kgo.DialTLSConfig(ca.Client()),
		kgo.SASL(plain.Auth{User: "alice", Pass: "alice-secret"}.AsMechanism()),
	}
	after := c.Client(alice...)
	stop = load.run(t, after)
	roll(after, "S", map[string]string{"node.security.transition": "-"})
	stop()

	reader := c.Client(append(alice, kgo.ConsumeTopics("load"))...)
	ctx, cancel := context.WithTimeout(t.Context(), kit.ClusterTimeout)
	defer cancel()
	var read []string
	for len(read) < len(load.acked) && ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read = append(read, string(r.Value)) })
	}
	require.NotEmpty(t, read)
	require.ElementsMatch(t, load.acked, read)

	controller, trust := c.Site(1).Controller, ca.Client()
	require.NoError(t, callAsNode(t, secure[0], trust, "node", "node-secret"))
	require.NoError(t, callAsNode(t, controller, ca.Client(ca.Issue("node2")), "", ""))
	for cause, err := range map[string]error{
		"the listener requires TLS":           callAsNode(t, controller, nil, "", ""),
		"requires a SASL login":               callAsNode(t, secure[0], trust, "", ""),
		"the SASL login failed":               callAsNode(t, secure[0], trust, "node", "a-wrong-guess"),
		"User:alice may not act as a node":    callAsNode(t, secure[0], trust, "alice", "alice-secret"),
		"User:CN=alice may not act as a node": callAsNode(t, controller, ca.Client(ca.Issue("alice")), "", ""),
	} {
		require.ErrorContains(t, err, cause)
		require.Contains(t, c.Node(1).Log(), cause)
	}
	require.ErrorAs(t, callAsNode(t, controller, trust, "", ""), new(*peer.HandshakeError))
	require.NotRegexp(t, "node-secret|a-wrong-guess", c.Node(1).Log())
	for _, line := range []string{
		`audit=login principal="User:CN=node2" .*listener=CONTROLLER mechanism=SSL node=true`,
		`audit=login principal=User:node .*listener=SECURE mechanism=PLAIN node=true`,
		`audit=login_failed principal=User:node .*wrong password" node=true`,
		`audit=login_failed principal="User:CN=alice" .*may not act as a node`,
		`audit=login_failed principal="" .*listener=CONTROLLER mechanism=SSL .*node=true`,
	} {
		kit.Eventually(t, time.Minute, line, func() bool { return regexp.MustCompile(line).MatchString(c.Node(1).Log()) })
	}

	side := c.Client(kgo.SeedBrokers(controller), kgo.DialTLSConfig(ca.Client(ca.Issue("alice"))), kgo.RequestRetries(0))
	require.Error(t, side.Ping(t.Context()), "the controller listener takes no clients")
}

// TestControllerAndBrokersWithKafkasSettings gives the controller nothing about the
// brokers' listener, and names no node principal.
func TestControllerAndBrokersWithKafkasSettings(t *testing.T) {
	t.Parallel()
	ca := kit.NewCA(t)
	c := kit.NewCluster(t, 1, map[string]string{
		"listener.security.protocol.map":                          "CONTROLLER:SASL_PLAINTEXT,BROKER:SSL",
		"sasl.enabled.mechanisms":                                 "SCRAM-SHA-512",
		"sasl.mechanism.controller.protocol":                      "SCRAM-SHA-512",
		"listener.name.controller.scram-sha-512.sasl.jaas.config": nodesScram,
	})
	setOnNode(c.Node(1), map[string]string{
		"process.roles": "controller",
		"listeners":     "CONTROLLER://" + c.Site(1).Controller,
	})
	broker := ca.Stores(ca.Issue("broker", "127.0.0.1"))
	maps.Copy(broker, map[string]string{
		"process.roles":              "broker",
		"inter.broker.listener.name": "BROKER",
		"ssl.client.auth":            "required",
	})
	for id := int32(2); id <= 3; id++ {
		c.Add(broker).Set("listeners", "BROKER://"+c.Site(id).Client)
	}
	c.Start()
	client := c.Client(kgo.SeedBrokers(c.Addrs()[1:]...), kgo.DialTLSConfig(ca.Client(ca.Issue("alice"))))
	for _, topic := range []string{"first", "after-a-restart"} {
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 2, 2,
			map[string]*string{"min.insync.replicas": new("2")}, topic)
		require.NoError(t, err)
		awaitReplicas(t, client, topic, 2)
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr())
		if topic == "first" {
			c.Node(1).Kill()
			c.Start(1)
		}
	}
	require.ErrorContains(t, callAsNode(t, c.Site(2).Client, ca.Client(ca.Issue("alice")), "", ""),
		"may not act as a node")
}
