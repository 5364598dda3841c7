package timers

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/logdir"
	"strandline/integration/kit/chaos"
	"strandline/integration/kit/sim"
	"strandline/internal/disk"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

func TestMain(m *testing.M) {
	disk.UseSynctestLocks()
	os.Exit(m.Run())
}

const (
	nodes = 3
	// rest is long enough for every periodic task to find a partition idle, and shorter
	// than any timer below.
	rest = 3 * time.Second
	// allKept is the time in which all timers fire, one after the other.
	allKept = 30 * time.Second
)

// Each topic gets these records, and is then left alone.
var records = [][2]string{
	{"key", "old-value"},
	{"key", "new-value"},
	{"deleted-key", "deleted-value"},
	{"deleted-key", ""},
	{"last", "last-value"},
}

// promise is a timer, with what it has brought about once it has fired.
type promise struct {
	base, timer string // configs of the topic
	kept        func(c *cluster, topic string) bool
}

const (
	tiered  = "remote.storage.enable=true"
	compact = "cleanup.policy=compact min.cleanable.dirty.ratio=0.1"
)

var promises = map[string]promise{
	"segment.ms": {"", "segment.ms=6000", func(c *cluster, topic string) bool {
		return c.onEveryNode(func(files map[string][]byte) bool {
			return files[topic+"-0/00000000000000000005.log"] != nil
		})
	}},
	"retention.ms":   {"", "retention.ms=6000", erased("last-value")},
	"sync-by-age":    {"", "", checkpointed(logdir.RecoveryCheckpointName)},
	"high-watermark": {"", "", checkpointed("replication-offset-checkpoint")},
	"remote.copy.max.lag.ms": {tiered, "remote.copy.max.lag.ms=8000", func(c *cluster, topic string) bool {
		return c.inStore(topic, "last-value")
	}},
	"remote.copy.lag.ms": {
		tiered + " remote.copy.lag.bytes=-1", "segment.ms=1000 remote.copy.lag.ms=8000",
		func(c *cluster, topic string) bool {
			return c.inStore(topic, "last-value")
		},
	},
	"local.retention.ms": {tiered + " segment.ms=1000", "local.retention.ms=6000", func(c *cluster, topic string) bool {
		return c.inStore(topic, "last-value") && !c.onDisk(topic, "last-value")
	}},
	"unsealed-local.retention.ms": {tiered, "local.retention.ms=6000", func(c *cluster, topic string) bool {
		return c.inStore(topic, "last-value") && !c.onDisk(topic, "last-value")
	}},
	"tiered-retention.ms": {tiered + " segment.ms=1000", "retention.ms=6000", erased("last-value")},
	"min.compaction.lag.ms": {
		compact + " segment.ms=1000 min.compaction.lag.ms=3600000", "min.compaction.lag.ms=6000", erased("old-value"),
	},
	"max.compaction.lag.ms": {
		compact + " min.cleanable.dirty.ratio=1", "max.compaction.lag.ms=6000", erased("old-value"),
	},
	"delete.retention.ms":          {compact + " delete.retention.ms=6000", "segment.ms=1000", erased("deleted-key")},
	"tiered-max.compaction.lag.ms": {tiered + " " + compact, "max.compaction.lag.ms=20000", erased("old-value")},
	"whole-max.compaction.lag.ms": {
		tiered + " local.retention.bytes=-1 " + compact, "max.compaction.lag.ms=20000", erased("old-value"),
	},
	"tiered-delete.retention.ms": {
		tiered + " " + compact + " delete.retention.ms=4000", "max.compaction.lag.ms=8000", erased("deleted-key"),
	},
	"producer.id.expiration.ms": {"", "", func(c *cluster, topic string) bool {
		described, err := c.admin.DescribeProducers(c.t.Context(), kadm.TopicsSet{topic: {0: {}}})
		require.NoError(c.t, err)
		p := described[topic].Partitions[0]
		require.NoError(c.t, p.Err)
		return len(p.ActiveProducers) == 0
	}},
}

func erased(text string) func(*cluster, string) bool {
	return func(c *cluster, topic string) bool { return !c.onDisk(topic, text) && !c.inStore(topic, text) }
}

func checkpointed(file string) func(*cluster, string) bool {
	return func(c *cluster, topic string) bool {
		return c.onEveryNode(func(files map[string][]byte) bool {
			return bytes.Contains(files[file], fmt.Appendf(nil, "\n%s 0 %d\n", topic, len(records)))
		})
	}
}

func TestTimersFireForUntouchedPartitions(t *testing.T) {
	outage := func(kind chaos.Kind) func(*cluster) {
		return func(c *cluster) {
			for node := range int32(nodes) {
				c.Inject(chaos.Fault{Kind: kind, Node: node + 1})
			}
			time.Sleep(4 * rest)
			c.Heal()
		}
	}
	for name, event := range map[string]func(*cluster){
		"nothing happens": func(*cluster) {},
		"topics get their timers late": func(c *cluster) {
			for topic, p := range promises {
				if p.timer != "" {
					c.alter(topic, p.timer)
				}
			}
		},
		"a broker is killed": func(c *cluster) {
			c.Inject(chaos.Fault{Kind: chaos.Kill, Node: 1, Abrupt: true})
			time.Sleep(rest)
			c.Start(1, false)
		},
		"a replica is replaced": func(c *cluster) {
			c.move(slices.Collect(maps.Keys(promises)), 1, 2)
			c.move(slices.Collect(maps.Keys(promises)), 3, 1, 2)
		},
		"all restart":        func(c *cluster) { c.Restart() },
		"the store is down":  outage(chaos.StoreDown),
		"the disks are full": outage(chaos.FillDisk),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := start(t)
				for _, topic := range slices.Sorted(maps.Keys(promises)) {
					p := promises[topic]
					if strings.HasSuffix(name, "late") {
						c.create(topic, p.base)
					} else {
						c.create(topic, p.base+" "+p.timer)
					}
				}
				time.Sleep(rest)
				c.write(slices.Collect(maps.Keys(promises))...)
				time.Sleep(rest)
				for topic, p := range promises {
					isPrompt := topic == "high-watermark" || topic == "sync-by-age"
					assert.False(t, p.kept(c, topic) && !isPrompt, "%s is early", topic)
				}
				event(c)
				time.Sleep(allKept)
				for topic, p := range promises {
					assert.True(t, p.kept(c, topic), topic)
				}
			})
		})
	}
}

func TestBrokerConfigReachesUntouchedPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t)
		c.create("t", "")
		c.write("t")
		time.Sleep(rest)
		require.True(t, c.onDisk("t", "last-value"))
		altered, err := c.admin.AlterBrokerConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "log.retention.ms", Value: new("6000")}})
		require.NoError(t, err)
		require.NoError(t, altered[0].Err)
		time.Sleep(3 * rest)
		require.False(t, c.onDisk("t", "last-value"))
	})
}

// The follower keeps its session with the controller, so only the leader can notice.
func TestFollowerThatIsCutOffLeavesTheISRAndReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t)
		c.create("t", "")
		c.write("t")
		time.Sleep(rest)
		p := c.partition("t")
		c.Inject(chaos.Fault{Kind: chaos.DropBrokerPort, Node: p.Leader, Peer: p.Leader%nodes + 1})
		time.Sleep(rest)
		require.Len(t, c.partition("t").ISR, nodes, "it lacks no record")
		began := time.Now()
		c.write("t")
		require.InDelta(t, 1.75, time.Since(began).Seconds(), 0.25, "the write waits for replica.lag.time.max.ms")
		time.Sleep(rest)
		require.Len(t, c.partition("t").ISR, nodes-1)
		c.Heal()
		time.Sleep(2 * rest)
		require.Len(t, c.partition("t").ISR, nodes)
	})
}

type cluster struct {
	*sim.Cluster
	t      *testing.T
	store  objstore.Store
	seed   int32 // the node that clients dial first
	client *kgo.Client
	admin  *kadm.Client
}

func start(t *testing.T, settings ...string) *cluster {
	return startWithFiles(t, func(string) []string { return settings })
}

// startWithFiles asks for the settings of a host at each start of its node.
func startWithFiles(t *testing.T, settings func(host string) []string) *cluster {
	return startPlain(t, sim.Plain{
		Seed:  1,
		Nodes: nodes,
		Store: mem.New(),
		Log:   io.Discard,
		Configure: func(host string, set map[string]string) {
			set["producer.id.expiration.ms"], set["remote.recovery.window.ms"] = "6000", "2000"
			set["log.cleaner.backoff.ms"], set["log.flush.offset.checkpoint.interval.ms"] = "500", "1000"
			for _, setting := range settings(host) {
				key, value, _ := strings.Cut(setting, "=")
				set[key] = value
			}
		},
	}, 2)
}

// startPlain starts a cluster, and a client that knows one of its nodes.
func startPlain(t *testing.T, plain sim.Plain, seed int32) *cluster {
	c := &cluster{Cluster: plain.Start(), t: t, store: plain.Store, seed: seed}
	t.Cleanup(c.Close)
	require.NoError(t, c.AwaitReady(time.Minute))
	c.client = c.connect()
	// later, concurrent writes would wait for it on a mutex, which stops the clock
	_, _, err := c.client.ProducerID(t.Context())
	require.NoError(t, err)
	c.admin = kadm.NewClient(c.client)
	return c
}

func (c *cluster) connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(
		append(options, kgo.SeedBrokers(c.Address(c.seed)), kgo.MetadataMinAge(10*time.Millisecond),
			kgo.DisableClientMetrics(),
			kgo.ProducerBatchCompression(kgo.NoCompression()),
			kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return c.Dial(ctx, address) }))...)
	require.NoError(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

func parse(configs string) map[string]*string {
	set := map[string]*string{}
	for config := range strings.FieldsSeq(configs) {
		key, value, _ := strings.Cut(config, "=")
		set[key] = &value
	}
	return set
}

func (c *cluster) create(topic, configs string) {
	_, err := c.admin.CreateTopic(c.t.Context(), 1, nodes, parse(configs), topic)
	require.NoError(c.t, err, topic)
}

// createOn creates a topic on given brokers. The first one leads.
func (c *cluster) createOn(topic, configs string, replicas ...int32) {
	t := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	t.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	for key, value := range parse("min.insync.replicas=1 " + configs) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, t)
	created, err := req.RequestWith(c.t.Context(), c.client)
	require.NoError(c.t, err)
	require.Zero(c.t, created.Topics[0].ErrorCode, topic)
}

func (c *cluster) alter(topic, configs string) {
	var changes []kadm.AlterConfig
	for key, value := range parse(configs) {
		changes = append(changes, kadm.AlterConfig{Name: key, Value: value})
	}
	altered, err := c.admin.AlterTopicConfigs(c.t.Context(), changes, topic)
	require.NoError(c.t, err)
	require.NoError(c.t, altered[0].Err, topic)
}

// write gives each record its topic's name, so that a search finds it in any file or object.
func (c *cluster) write(topics ...string) {
	var all []*kgo.Record
	for _, topic := range topics {
		for _, r := range records {
			all = append(all, &kgo.Record{Topic: topic, Key: mark(topic, r[0]), Value: mark(topic, r[1])})
		}
	}
	require.NoError(c.t, c.client.ProduceSync(c.t.Context(), all...).FirstErr())
}

func mark(topic, text string) []byte {
	if text == "" {
		return nil
	}
	return []byte("<" + topic + " " + text + ">")
}

func (c *cluster) partition(topic string) kadm.PartitionDetail {
	topics, err := c.admin.ListTopics(kadm.WithAuthorizedOps(c.t.Context()), topic) // that bypasses the client's cache
	require.NoError(c.t, err)
	return topics[topic].Partitions[0]
}

// onEveryNode calls ok with the files of each node, by their paths within a log directory.
// Files of one name are joined.
func (c *cluster) onEveryNode(ok func(files map[string][]byte) bool) bool {
	for node := range int32(nodes) {
		fs, dirs := c.Files(node + 1)
		files := map[string][]byte{}
		var read func(dir, name string)
		read = func(dir, name string) {
			if data, err := disk.ReadFile(fs, path.Join(dir, name)); err == nil {
				files[name] = append(append([]byte{}, files[name]...), data...)
			}
			inner, _ := fs.List(path.Join(dir, name)) // a file has none
			for _, n := range inner {
				read(dir, path.Join(name, n))
			}
		}
		for _, dir := range dirs {
			read(dir, "")
		}
		if !ok(files) {
			return false
		}
	}
	return true
}

// onDisk reports whether any replica has a text, in a file that waits for its removal too.
func (c *cluster) onDisk(topic, text string) bool {
	return !c.onEveryNode(func(files map[string][]byte) bool {
		return !slices.ContainsFunc(slices.Collect(maps.Values(files)), func(data []byte) bool {
			return bytes.Contains(data, mark(topic, text))
		})
	})
}

func (c *cluster) inStore(topic, text string) bool {
	for info, err := range c.store.List(c.t.Context(), "", "") {
		require.NoError(c.t, err)
		body, err := c.store.Get(c.t.Context(), info.Key, 0, -1)
		if err != nil {
			continue // deleted since it was listed
		}
		data, err := io.ReadAll(body)
		require.NoError(c.t, err)
		require.NoError(c.t, body.Close())
		if bytes.Contains(data, mark(topic, text)) {
			return true
		}
	}
	return false
}
