package cost

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"golang.org/x/sys/unix"

	"strandline/integration/kit"
)

// setup is a kind of cluster, of which each side starts one.
type setup struct {
	name    string
	brokers int
	// tiered gives the brokers a directory as their tier.
	tiered bool
	// tierInMemory keeps that directory off the disk of the logs, as a real store is.
	tierInMemory bool
	// secured has applications and nodes use SASL_SSL and ACLs. Only the benchmark's own administration is plaintext.
	secured bool
	// offersTLS gives a lone broker a second listener, with TLS and without a login.
	offersTLS bool
	// syncTime, unless 0, is how long each sync takes. Such a sync writes nothing.
	syncTime time.Duration
	// manyPartitions is for loads that delete nothing. Kafka would pay for each check of their retention.
	manyPartitions bool
	// compacts has the cleaner look for work without delay.
	compacts bool
}

// The syncs of a cloud volume and of a local NVMe disk.
const cloudSync, localSync = 2 * time.Millisecond, 200 * time.Microsecond

var (
	loneSetup       = &setup{name: "Lone", brokers: 1}
	tlsSetup        = &setup{name: "TLS", brokers: 1, offersTLS: true, manyPartitions: true}
	tieredSetup     = &setup{name: "Tiered", brokers: 1, tiered: true}
	memoryTierSetup = &setup{name: "MemoryTier", brokers: 1, tiered: true, tierInMemory: true}
	securedSetup    = &setup{name: "Secured", brokers: 3, secured: true, manyPartitions: true}
	slowSyncSetup   = &setup{name: "SlowSyncs", brokers: 3, syncTime: cloudSync, manyPartitions: true}
	compactingSetup = &setup{name: "Compacting", brokers: 1, compacts: true}
	restartingSetup = &setup{name: "Restarting", brokers: 1, manyPartitions: true}
	pairSetup       = &setup{name: "Pair", brokers: 2}
	trioSetup       = &setup{name: "Trio", brokers: 3}

	setups = []*setup{
		loneSetup, tlsSetup, compactingSetup, pairSetup, restartingSetup, securedSetup, tieredSetup, memoryTierSetup,
		slowSyncSetup, trioSetup,
	}
)

// sharedSettings returns what both sides set.
func (s *setup) sharedSettings() map[string]string {
	set := map[string]string{
		// Retention deletes files within the turn that made them due.
		"log.initial.task.delay.ms":       "0",
		"log.retention.check.interval.ms": "500",
		"log.segment.delete.delay.ms":     "100",
		// The kernel sizes the buffers. Kafka's default of 100 KiB would hold it back.
		"socket.send.buffer.bytes":    "-1",
		"socket.receive.buffer.bytes": "-1",

		"offsets.topic.replication.factor": fmt.Sprint(s.brokers),
	}
	if s.tiered {
		set["remote.log.manager.task.interval.ms"] = "100" // Kafka uploads only at this interval
		// An upload can outrun the log's sync. Kafka stops if it deletes a segment whose sync is still pending.
		set["log.segment.delete.delay.ms"] = "10000"
	}
	if s.manyPartitions {
		delete(set, "log.retention.check.interval.ms")
	}
	if s.compacts {
		set["log.cleaner.backoff.ms"] = "10"
	}
	return set
}

func (s *setup) startStrandline(b *testing.B) *side {
	set := s.sharedSettings()
	set["log.remote.storage.enable"] = "false"
	if s.tiered {
		set["remote.store.url"] = "file://" + s.tierDir(b)
		// Expired objects leave the disk as quickly as Kafka's do.
		set["remote.manifest.interval.ms"] = "500"
		set["remote.object.delete.delay.ms"] = "100"
		// A repeated replay must come from the store again.
		set["remote.cache.size.bytes"] = fmt.Sprint(4 * mib)
	}
	ours := &side{name: "Strandline", topics: map[string]bool{}}
	cluster := kit.NewCluster(b, s.brokers, set)
	ca := kit.NewCA(b)
	for i, n := range cluster.Nodes {
		var listeners map[string]string
		listeners, ours.login = s.listeners(b, ca, n.Addr, cluster.Site(int32(i+1)).Controller)
		if s.offersTLS {
			listeners = ours.offerTLS(b, ca, n.Addr, cluster.Site(int32(i+1)).Controller)
		}
		for key, value := range listeners {
			n.Set(key, value)
		}
		n.RunThrough(s.wrapper(b)...)
		ours.nodes = append(ours.nodes, node{n, n.Addr, n.Dir})
	}
	cluster.Start()
	return ours
}

func (s *setup) startKafka(b *testing.B) *side {
	set := s.sharedSettings()
	set["replica.socket.receive.buffer.bytes"] = "-1"
	if s.tiered {
		maps.Copy(set, kit.KafkaTierSettings(b, s.tierDir(b)))
	}
	kafka := &side{name: "Kafka", topics: map[string]bool{}}
	nodes := kit.NewKafkaCluster(b, s.brokers, kafkaHeapGiB(b))
	ca := kit.NewCA(b)
	for _, n := range nodes {
		var listeners map[string]string
		listeners, kafka.login = s.listeners(b, ca, n.Addr, n.Controller)
		if s.offersTLS {
			listeners = kafka.offerTLS(b, ca, n.Addr, n.Controller)
		}
		n.Set(listeners)
		n.Set(set)
		n.RunThrough(s.wrapper(b)...)
		kafka.nodes = append(kafka.nodes, node{n, n.Addr, n.Dir})
	}
	kit.StartKafkaCluster(nodes)
	return kafka
}

// kafkaHeapGiB returns the heap that Kafka's manual advises, or less if three such heaps would leave the machine under
// a fifth of its memory.
func kafkaHeapGiB(b *testing.B) int {
	var machine unix.Sysinfo_t
	require.NoError(b, unix.Sysinfo(&machine))
	usableGiB := 0.8 * float64(machine.Totalram) * float64(machine.Unit) / (1 << 30)
	return max(1, min(kit.MeasuredHeapGiB, int(usableGiB/3)))
}

// tierDir returns a new directory for one side's tier.
func (s *setup) tierDir(b *testing.B) string {
	if !s.tierInMemory {
		return b.TempDir()
	}
	const memory = "/dev/shm"
	var fs unix.Statfs_t
	require.NoError(b, unix.Statfs(memory, &fs))
	needed := scaled(8 * uploadedBytesPerTurn) // each side retains two turns, and deletes a little later
	if fs.Type != unix.TMPFS_MAGIC || int(fs.Bavail)*int(fs.Bsize) < needed {
		b.Fatalf("%s must be a tmpfs with %.1f GB free", memory, float64(needed)/1e9)
	}
	dir, err := os.MkdirTemp(memory, "strandline-tier-")
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, os.RemoveAll(dir)) })
	return dir
}

const (
	appUser = "app"
	logins  = `org.apache.kafka.common.security.plain.PlainLoginModule required ` +
		`username="node" password="node-secret" user_node="node-secret" user_app="app-secret";`
)

// listeners returns the settings of a node's listeners, and the options with which an application reaches it.
func (s *setup) listeners(b *testing.B, ca *kit.CA, addr, controller string) (map[string]string, []kgo.Opt) {
	if !s.secured {
		return nil, []kgo.Opt{kgo.SeedBrokers(addr)}
	}
	secure := kit.FreeAddr(b)
	advertised := "PLAINTEXT://" + addr + ",SECURE://" + secure
	set := map[string]string{
		"listeners":                      advertised + ",CONTROLLER://" + controller,
		"advertised.listeners":           advertised,
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:SASL_SSL",
		"inter.broker.listener.name":     "SECURE",

		"sasl.enabled.mechanisms":                         "PLAIN",
		"sasl.mechanism.controller.protocol":              "PLAIN",
		"sasl.mechanism.inter.broker.protocol":            "PLAIN",
		"listener.name.secure.plain.sasl.jaas.config":     logins,
		"listener.name.controller.plain.sasl.jaas.config": logins,

		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":           "User:node;User:ANONYMOUS",
	}
	maps.Copy(set, ca.Stores(ca.Issue("node", "127.0.0.1", "localhost")))
	return set, []kgo.Opt{
		kgo.SeedBrokers(secure),
		kgo.DialTLSConfig(ca.Client()),
		kgo.SASL(plain.Auth{User: appUser, Pass: "app-secret"}.AsMechanism()),
	}
}

// offerTLS returns the settings of a node with a plaintext and a TLS listener.
func (s *side) offerTLS(b *testing.B, ca *kit.CA, addr, controller string) map[string]string {
	s.tlsAddr = kit.FreeAddr(b)
	s.tlsConfig = ca.Client()
	advertised := "PLAINTEXT://" + addr + ",SSL://" + s.tlsAddr
	set := map[string]string{
		"listeners":                      advertised + ",CONTROLLER://" + controller,
		"advertised.listeners":           advertised,
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
		"ssl.cipher.suites":              "TLS_AES_128_GCM_SHA256", // Kafka would choose a slower one
	}
	maps.Copy(set, ca.Stores(ca.Issue("node", "127.0.0.1", "localhost")))
	return set
}

// wrapper returns the command through which a broker runs, if any.
func (s *setup) wrapper(b *testing.B) []string {
	if s.syncTime == 0 {
		return nil
	}
	program := filepath.Join(b.TempDir(), "slow-syncs")
	_, stderr, code := kit.Run(kit.Tool(b, "cc"), "-O", "-pthread", "-o", program, "testdata/slow-syncs.c")
	require.Zero(b, code, stderr)
	return []string{program, fmt.Sprint(s.syncTime.Microseconds())}
}
