package kit

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ClusterTimeout bounds every wait for a cluster. It allows for a busy machine.
const ClusterTimeout = time.Minute

// longSession outlasts every wait of a test. It names the interval that a cluster has by
// default, because a session alone would change the interval to two seconds. The quorum's timeout
// cannot be as long, because replacing a frozen controller takes up to three of them.
var longSession = map[string]string{
	"broker.session.timeout.ms":          "600000",
	"broker.heartbeat.interval.ms":       "1000",
	"controller.quorum.fetch.timeout.ms": "2000",
}

// Cluster is a set of server processes with one configuration. Node ids start at 1.
// Each node keeps its client and controller addresses across restarts.
//
// Its brokers have a session of ten minutes, so that a stall of the machine moves no leader.
// A broker that is killed or stopped is still replaced at once, because its sockets close.
// A test that waits for the successor of a frozen or cut-off broker must call
// WithDefaultTimeouts, or set a session. So must one that waits for a killed broker to leave
// Metadata's list, if the cluster has transactions or bucket topics.
// Benchmarks and long forms have the default timeouts.
type Cluster struct {
	Nodes  []*Server // node i is at index i-1
	Voters string    // controller.quorum.voters
	Login  []kgo.Opt // options of every client

	t       testing.TB
	set     map[string]string
	network Network
	sites   []Site
}

// Network decides where the nodes of a Cluster listen.
type Network interface {
	// Site is called once for each node, in order.
	Site(node int32) Site
}

// Site is a node's place in a Network.
type Site struct {
	Client, Controller         string   // addresses that others dial
	BindClient, BindController string   // addresses that the node listens on
	Admin                      string   // host of the admin listener
	Outside                    string   // host at which the node reaches the test
	Wrapper                    []string // command that runs the binary there
}

// loopback connects the nodes directly.
type loopback struct{ t testing.TB }

func (l loopback) Site(int32) Site {
	client, controller := FreeAddr(l.t), FreeAddr(l.t)
	return Site{
		Client:         client,
		BindClient:     client,
		Controller:     controller,
		BindController: controller,
		Admin:          "127.0.0.1",
		Outside:        "127.0.0.1",
	}
}

// StartCluster starts voters with the properties in set, and waits until all serve.
func StartCluster(t testing.TB, voters int, set map[string]string) *Cluster {
	t.Helper()
	c := NewCluster(t, voters, set)
	c.Start()
	return c
}

// NewCluster prepares voters without starting them.
func NewCluster(t testing.TB, voters int, set map[string]string) *Cluster {
	return NewClusterOn(t, loopback{t}, voters, set)
}

// NewClusterOn is NewCluster on a network with faults.
func NewClusterOn(t testing.TB, network Network, voters int, set map[string]string) *Cluster {
	c := &Cluster{t: t, set: map[string]string{}, network: network}
	if _, benchmark := t.(*testing.B); !benchmark && !Long() {
		maps.Copy(c.set, longSession)
	}
	maps.Copy(c.set, set)
	var entries []string
	for id := range int32(voters) {
		c.sites = append(c.sites, network.Site(id+1))
		entries = append(entries, fmt.Sprintf("%d@%s", id+1, c.sites[id].Controller))
	}
	c.Voters = strings.Join(entries, ",")
	for range voters {
		c.Add(nil)
	}
	return c
}

// WithDefaultTimeouts leaves the session and the heartbeat of every node unset, from its next
// start. A broker that is silent for 4 s is then replaced.
func (c *Cluster) WithDefaultTimeouts() *Cluster {
	for key := range longSession {
		delete(c.set, key)
		for _, s := range c.Nodes {
			s.Set(key, "-")
		}
	}
	return c
}

// Add prepares one more node, an observer, with further properties.
func (c *Cluster) Add(set map[string]string) *Server {
	id := len(c.Nodes) + 1
	if id > len(c.sites) {
		c.sites = append(c.sites, c.network.Site(int32(id)))
	}
	site := c.sites[id-1]
	all := map[string]string{
		"node.id": strconv.Itoa(id), "process.roles": "broker,controller",
		"controller.quorum.voters": c.Voters, "controller.listener.names": "CONTROLLER",
		"listeners":       "PLAINTEXT://" + site.BindClient + ",CONTROLLER://" + site.BindController,
		"admin.listeners": "http://" + site.Admin + ":0",
	}
	if !strings.HasSuffix(site.Client, site.BindClient) { // behind a proxy
		all["advertised.listeners"] = "PLAINTEXT://" + site.Client + ",CONTROLLER://" + site.Controller
	}
	maps.Copy(all, c.set)
	maps.Copy(all, set)
	s := New(c.t, c.t.TempDir(), all)
	s.Addr, s.wrapper = site.Client, site.Wrapper
	c.Nodes = append(c.Nodes, s)
	return s
}

// Node returns a node by its id.
func (c *Cluster) Node(id int32) *Server { return c.Nodes[id-1] }

// Site returns a node's addresses.
func (c *Cluster) Site(id int32) Site { return c.sites[id-1] }

// Start starts the given nodes together, or all that do not run, and waits until
// they are ready.
func (c *Cluster) Start(ids ...int32) {
	c.t.Helper()
	var started []*Server
	for i, s := range c.Nodes {
		if slices.Contains(ids, int32(i+1)) || (len(ids) == 0 && !s.Running()) {
			s.Spawn()
			started = append(started, s)
		}
	}
	for _, s := range started {
		require.NoError(c.t, s.AwaitReady(ClusterTimeout), "node %s", s.set["node.id"])
	}
}

// KillAll sends SIGKILL to every node before it waits for any.
func (c *Cluster) KillAll() {
	for _, s := range c.Nodes {
		if s.Running() {
			_ = s.cmd.Process.Kill()
		}
	}
	for _, s := range c.Nodes {
		s.Kill()
	}
}

// Wipe kills a node and empties its disk.
func (c *Cluster) Wipe(id int32) {
	c.t.Helper()
	s := c.Node(id)
	s.Kill()
	entries, err := os.ReadDir(s.Dir)
	require.NoError(c.t, err)
	for _, e := range entries {
		require.NoError(c.t, os.RemoveAll(filepath.Join(s.Dir, e.Name())))
	}
}

// Addrs returns the client addresses of all nodes.
func (c *Cluster) Addrs() (addrs []string) {
	for _, site := range c.sites {
		addrs = append(addrs, site.Client)
	}
	return addrs
}

// Client returns a client that retries quickly and closes with the test.
func (c *Cluster) Client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(c.Addrs()...), kgo.MetadataMinAge(20 * time.Millisecond), kgo.RequestRetries(500),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.UnknownTopicRetries(-1),
	}, c.Login, opts)...)
	require.NoError(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

// CreateTopic creates a topic and waits until its replicas are in sync. Each config
// is key=value, and a replication of -1 takes the default.
func (c *Cluster) CreateTopic(name string, partitions int32, replication int16, configs ...string) {
	c.t.Helper()
	set := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		set[key] = &value
	}
	client := c.Client()
	defer client.Close()
	_, err := kadm.NewClient(client).CreateTopic(c.t.Context(), partitions, replication, set, name)
	require.NoError(c.t, err)
	c.AwaitInSync(name)
}

// Metadata asks one node about all topics. It returns nil if the node does not
// answer.
func (c *Cluster) Metadata(id int32) *kmsg.MetadataResponse {
	const limit = ClusterTimeout / 4 // a broker under load on a busy machine may need many seconds
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.Site(id).Client), kgo.RequestTimeoutOverhead(limit)},
		c.Login...)...)
	require.NoError(c.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return nil
	}
	return resp
}

// Await waits until the metadata of every broker that runs and is not frozen
// satisfies ok.
func (c *Cluster) Await(what string, ok func(*kmsg.MetadataResponse) bool) {
	c.t.Helper()
	obstacle := "" // of the last round
	defer func() {
		if c.t.Failed() && obstacle != "" {
			c.t.Log(obstacle)
		}
	}()
	Eventually(c.t, ClusterTimeout, what, func() bool {
		obstacle = ""
		asked := false
		for i, s := range c.Nodes {
			if !s.awake() || s.set["process.roles"] == "controller" {
				continue
			}
			m := c.Metadata(int32(i + 1))
			if m == nil {
				obstacle = fmt.Sprintf("node %d does not answer", i+1)
				return false
			}
			if !ok(m) {
				obstacle = fmt.Sprintf("node %d lists %d brokers and the controller %d", i+1, len(m.Brokers), m.ControllerID)
				return false
			}
			asked = true
		}
		return asked
	})
}

// PartitionsOf returns a topic's partitions by number, or nil.
func PartitionsOf(m *kmsg.MetadataResponse, topic string) []kmsg.MetadataResponseTopicPartition {
	for _, t := range m.Topics {
		if *t.Topic == topic {
			return t.Partitions
		}
	}
	return nil
}

// AwaitInSync waits until every partition of the topics has a leader and a full ISR.
func (c *Cluster) AwaitInSync(topics ...string) {
	c.t.Helper()
	for _, topic := range topics {
		c.Await("all replicas of "+topic+" are in sync", func(m *kmsg.MetadataResponse) bool {
			partitions := PartitionsOf(m, topic)
			return len(partitions) > 0 && !slices.ContainsFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
				return p.Leader < 0 || len(p.ISR) < len(p.Replicas)
			})
		})
	}
}

// Leader waits until a partition's leader is a node that runs, and returns it.
func (c *Cluster) Leader(topic string, partition int32) (leader int32) {
	c.t.Helper()
	c.Await(fmt.Sprintf("%s-%d has a leader", topic, partition), func(m *kmsg.MetadataResponse) bool {
		leader = -1
		if partitions := PartitionsOf(m, topic); int(partition) < len(partitions) {
			leader = partitions[partition].Leader
		}
		return leader > 0 && c.Node(leader).awake()
	})
	return leader
}

// Controller waits until the controller is a node that runs, and returns it.
func (c *Cluster) Controller() (id int32) {
	c.t.Helper()
	c.Await("there is a controller", func(m *kmsg.MetadataResponse) bool {
		id = m.ControllerID
		return id > 0 && c.Node(id).awake()
	})
	return id
}

// Write produces values to one partition with acks=all.
func (c *Cluster) Write(topic string, partition int32, values ...string) {
	c.t.Helper()
	client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	// An idempotent producer ignores its context once a batch has been sent.
	defer time.AfterFunc(ClusterTimeout, client.Close).Stop()
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(v)})
	}
	require.NoError(c.t, client.ProduceSync(c.t.Context(), records...).FirstErr())
}

// Read returns at least count values from the start of one partition.
func (c *Cluster) Read(topic string, partition int32, count int, opts ...kgo.Opt) (values []string) {
	c.t.Helper()
	client := c.Client(append(opts,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))...)
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), ClusterTimeout)
	defer cancel()
	for len(values) < count {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
		require.NoError(c.t, ctx.Err(), "read %d of %d records of %s-%d", len(values), count, topic, partition)
	}
	return values
}

// Numbered returns count values: prefix-0, prefix-1 and so on.
func Numbered(prefix string, count int) (values []string) {
	for i := range count {
		values = append(values, fmt.Sprintf("%s-%d", prefix, i))
	}
	return values
}
