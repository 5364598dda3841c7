package kit

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka is a running Apache Kafka: one node, controller and broker in one.
type Kafka struct {
	Dir  string
	Addr string // bootstrap address
	// Controller is the address of the controller listener.
	Controller string
	// QuickStart trades peak speed for a cheaper start. Measurements must not set it.
	QuickStart bool

	t       testing.TB
	props   string
	heap    string
	flags   []string // further flags of the JVM
	wrapper []string // command that runs the JVM
	cmd     *exec.Cmd
	exited  chan struct{}

	settings map[string]string
	oldClass string // the main class, if it comes from the jars of Kafka 2.8
}

// NewKafka formats a node's directories without starting it. set adds properties;
// heap is the value of -Xms and -Xmx, such as 1G. Where Kafka is not installed
// the test is skipped.
func NewKafka(t testing.TB, dir, heap string, set map[string]string) *Kafka {
	t.Helper()
	return newKafka(t, dir, heap, FreeAddr(t), FreeAddr(t), set)
}

// MeasuredHeapGiB is the heap that the page "Java version" of Kafka's manual advises for a broker.
const MeasuredHeapGiB = 6

// measuredFlags are the JVM's flags for a broker whose speed is measured.
var measuredFlags = []string{
	// The same page advises these.
	"-XX:MetaspaceSize=96m",
	"-XX:MaxGCPauseMillis=20",
	"-XX:InitiatingHeapOccupancyPercent=35",
	"-XX:G1HeapRegionSize=16M",
	"-XX:MinMetaspaceFreeRatio=50",
	"-XX:MaxMetaspaceFreeRatio=80",
	"-XX:+ExplicitGCInvokesConcurrent",
	// Kafka's start script adds this.
	"-XX:MaxInlineLevel=15",
	// The CPU time of a compiler thread can be read only while it lives.
	"-XX:-UseDynamicNumberOfCompilerThreads",
}

// NewKafkaCluster prepares voters for a measurement, each with a heap of heapGiB.
func NewKafkaCluster(t testing.TB, voters, heapGiB int) (nodes []*Kafka) {
	t.Helper()
	var controllers, entries []string
	for i := range voters {
		controllers = append(controllers, FreeAddr(t))
		entries = append(entries, fmt.Sprintf("%d@%s", i+1, controllers[i]))
	}
	for i, controller := range controllers {
		k := newKafka(t, t.TempDir(), fmt.Sprint(heapGiB, "G"), FreeAddr(t), controller, map[string]string{
			"node.id":                  fmt.Sprint(i + 1),
			"controller.quorum.voters": strings.Join(entries, ","),
		})
		k.flags = measuredFlags
		nodes = append(nodes, k)
	}
	return nodes
}

// StartKafkaCluster starts the nodes, and waits until each lists all of them as brokers.
func StartKafkaCluster(nodes []*Kafka) {
	for _, k := range nodes {
		k.Spawn()
	}
	for _, k := range nodes {
		k.awaitBrokers(len(nodes))
	}
}

// KafkaTierSettings gives a lone Kafka broker a directory as its tier, through Kafka's LocalTieredStorage.
func KafkaTierSettings(t testing.TB, dir string) map[string]string {
	t.Helper()
	jar := filepath.Join(installed(t, "kafka-tier", ""), "kafka-storage-"+KafkaVersion+"-test-fixtures.jar")
	return map[string]string{
		"remote.log.storage.system.enable":      "true",
		"remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"remote.log.storage.manager.class.path": jar,
		"rsm.config.dir":                        dir,

		"remote.log.metadata.manager.listener.name":                "PLAINTEXT",
		"rlmm.config.remote.log.metadata.topic.num.partitions":     "1",
		"rlmm.config.remote.log.metadata.topic.replication.factor": "1",
		"rlmm.config.remote.log.metadata.topic.min.isr":            "1",
	}
}

func newKafka(t testing.TB, dir, heap, addr, controller string, set map[string]string) *Kafka {
	t.Helper()
	all := map[string]string{
		"process.roles":             "broker,controller",
		"node.id":                   "1",
		"controller.quorum.voters":  "1@" + controller,
		"listeners":                 "PLAINTEXT://" + addr + ",CONTROLLER://" + controller,
		"advertised.listeners":      "PLAINTEXT://" + addr,
		"controller.listener.names": "CONTROLLER",
		"log.dirs":                  filepath.Join(dir, "logs"),

		"offsets.topic.replication.factor":                 "1",
		"transaction.state.log.replication.factor":         "1",
		"transaction.state.log.min.isr":                    "1",
		"share.coordinator.state.topic.replication.factor": "1",
		"share.coordinator.state.topic.min.isr":            "1",
	}
	k := configureKafka(t, dir, heap, addr, all, set)
	k.Controller = controller
	const clusterID = "c3RyYW5kbGluZS10ZXN0cw" // any 16 bytes
	out, errOut, code := KafkaTool(t, "", "kafka.tools.StorageTool", "format", "-t", clusterID,
		"-c", k.props)
	if code != 0 {
		t.Fatalf("format: %s%s", out, errOut)
	}
	return k
}

// NewOldKafka starts a ZooKeeper, and prepares a broker of Apache Kafka 2.8 with a plaintext listener at addr.
func NewOldKafka(t testing.TB, addr string, set map[string]string) *Kafka {
	t.Helper()
	dir, zooKeeperAddr := t.TempDir(), FreeAddr(t)
	host, port, _ := strings.Cut(zooKeeperAddr, ":")
	zooKeeper := configureKafka(t, t.TempDir(), "128M", zooKeeperAddr, map[string]string{
		"dataDir":            filepath.Join(dir, "zookeeper"),
		"clientPortAddress":  host,
		"clientPort":         port,
		"admin.enableServer": "false",
		"forceSync":          "no",
		"preAllocSize":       "1024",
		"maxSessionTimeout":  "120000",
	}, nil)
	zooKeeper.oldClass = "org.apache.zookeeper.server.ZooKeeperServerMain"
	zooKeeper.Spawn()
	k := configureKafka(t, dir, "256M", addr, map[string]string{
		"broker.id":                                "1",
		"zookeeper.connect":                        zooKeeperAddr,
		"zookeeper.session.timeout.ms":             "120000",
		"listeners":                                "PLAINTEXT://" + addr,
		"log.dirs":                                 filepath.Join(dir, "logs"),
		"log.cleaner.dedupe.buffer.size":           "2097152",
		"offsets.topic.replication.factor":         "1",
		"offsets.topic.num.partitions":             "1",
		"transaction.state.log.replication.factor": "1",
		"transaction.state.log.min.isr":            "1",
		"transaction.state.log.num.partitions":     "1",
	}, set)
	k.oldClass = "kafka.Kafka"
	return k
}

func configureKafka(t testing.TB, dir, heap, addr string, defaults, set map[string]string) *Kafka {
	t.Helper()
	k := &Kafka{
		Dir:      dir,
		Addr:     addr,
		t:        t,
		heap:     heap,
		props:    filepath.Join(dir, "server.properties"),
		settings: defaults,
	}
	k.Set(set)
	t.Cleanup(func() {
		k.Kill()
		if t.Failed() {
			log, _ := os.ReadFile(filepath.Join(dir, "out.log"))
			t.Logf("Kafka's log:\n%s", tail(string(log), 4000))
		}
	})
	return k
}

// Set changes properties for the next start.
func (k *Kafka) Set(set map[string]string) {
	k.t.Helper()
	maps.Copy(k.settings, set)
	var props strings.Builder
	for key, value := range k.settings {
		fmt.Fprintf(&props, "%s=%s\n", key, value)
	}
	if err := os.WriteFile(k.props, []byte(props.String()), 0o600); err != nil {
		k.t.Fatal(err)
	}
}

// SetHeap changes the size of the heap for the next start, as in 1G.
func (k *Kafka) SetHeap(size string) { k.heap = size }

// RunThrough puts a command before that of the next start. The command must exec its arguments.
func (k *Kafka) RunThrough(command ...string) { k.wrapper = command }

// Spawn starts the process without waiting until it answers.
func (k *Kafka) Spawn() {
	k.t.Helper()
	libs, class := kafkaLibs(k.t), "kafka.Kafka"
	flags := []string{"-XX:+UseG1GC", "-Djava.io.tmpdir=" + javaFolder(k.t)}
	if k.oldClass != "" {
		libs, class, flags = installed(k.t, "kafka-2", ""), k.oldClass, javaFlags(k.t, oldKafkaArchive)
	} else if k.QuickStart {
		flags = javaFlags(k.t, kafkaArchive)
	}
	flags = append(flags, k.flags...)
	flags = append(flags, "-Xms"+k.heap, "-Xmx"+k.heap, "-Dlog4j2.configurationFile="+filepath.Join(libs, "log4j2.yaml"))
	line := slices.Concat(k.wrapper, []string{Tool(k.t, "java")}, flags, []string{"-cp", libs + "/*", class, k.props})
	k.cmd = exec.Command(line[0], line[1:]...)
	out, err := os.OpenFile(filepath.Join(k.Dir, "out.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		k.t.Fatal(err)
	}
	defer out.Close()
	k.cmd.Stdout, k.cmd.Stderr = out, out
	if err := StartChild(k.cmd); err != nil {
		k.t.Fatal(err)
	}
	exited, cmd := make(chan struct{}), k.cmd
	k.exited = exited
	go func() {
		_ = cmd.Wait()
		close(exited)
	}()
}

// Start starts the process, waits until it lists itself as a broker, and returns
// a connection to it.
func (k *Kafka) Start() *Raw {
	k.t.Helper()
	k.Spawn()
	k.awaitBrokers(1)
	return Dial(k.t, k.Addr)
}

func (k *Kafka) awaitBrokers(n int) {
	k.t.Helper()
	Eventually(k.t, 3*time.Minute, "Apache Kafka answers", func() bool {
		conn, err := TryDial(k.t, k.Addr)
		if err != nil {
			return false
		}
		defer conn.Close()
		resp, err := conn.Try(&kmsg.MetadataRequest{Version: 9})
		return err == nil && len(resp.(*kmsg.MetadataResponse).Brokers) >= n
	})
}

// Pid returns the process id.
func (k *Kafka) Pid() int { return k.cmd.Process.Pid }

// Stop ends the process with SIGTERM and waits.
func (k *Kafka) Stop() {
	_ = k.cmd.Process.Signal(syscall.SIGTERM)
	<-k.exited
}

// Kill ends the process with SIGKILL, if it runs, and waits.
func (k *Kafka) Kill() {
	if k.cmd == nil || k.cmd.Process == nil {
		return
	}
	_ = k.cmd.Process.Kill()
	<-k.exited
}
