package cluster

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/integration/kit/chaos"
	"strandline/internal/disk"
)

type faultyNetwork interface {
	kit.Network
	Cut(from, to int32)
	Slow(from, to int32, delay time.Duration)
	Heal()
}

// processes is a chaos.Cluster of real processes.
type processes struct {
	t        *testing.T
	cluster  *kit.Cluster
	network  faultyNetwork
	stores   map[int32]*kit.Proxy
	disks    map[int32]*kit.Disk // of the logs; empty without root
	tls      *tls.Config         // of the workload; nil: the cluster is not secured
	login    []string            // the flags that the command line needs then
	evidence string
	logs     int
	repairs  []func()
	injected map[chaos.Kind]int
}

func newProcesses(t *testing.T, plan chaos.Plan, store *kit.MinIO, evidence string, machines bool) *processes {
	p := &processes{
		t:        t,
		network:  kit.NewLinks(t),
		evidence: evidence,
		stores:   map[int32]*kit.Proxy{},
		disks:    map[int32]*kit.Disk{},
		injected: map[chaos.Kind]int{},
	}
	set := plan.Settings()
	maps.Copy(set, store.Properties(fmt.Sprint("seed-", plan.Seed)))
	if machines {
		p.network, set["disk.reserved.bytes"] = kit.NewNamespaces(t), "1000000"
		for id := range plan.Nodes {
			p.disks[id+1] = kit.NewDisk(t, 64<<20)
		}
	}
	p.cluster = kit.NewClusterOn(t, p.network, int(plan.Voters), set)
	for id := int32(1); id <= plan.Nodes; id++ {
		if id > plan.Voters {
			p.cluster.Add(nil)
		}
		p.stores[id] = kit.StartProxyOn(t, p.cluster.Site(id).Outside, store.Addr)
		p.cluster.Node(id).Set("remote.store.endpoint", "http://"+p.stores[id].Addr)
		p.cluster.Node(id).Set("log.dirs", p.logDir(id))
	}
	if plan.Seed%2 == 0 {
		p.secure()
	}
	return p
}

// secure gives the brokers mutual TLS, and the controllers SCRAM over it.
func (p *processes) secure() {
	ca := kit.NewCA(p.t)
	workload, config := ca.Issue("workload"), filepath.Join(p.t.TempDir(), "client.properties")
	p.tls, p.login = ca.Client(workload), []string{"--command-config", config}
	text := "security.protocol=SSL\n"
	for key, value := range ca.Stores(workload) {
		text += key + "=" + value + "\n"
	}
	require.NoError(p.t, os.WriteFile(config, []byte(text), 0o600))
	var principals []string
	for id := range p.stores {
		principals = append(principals, "User:CN="+kit.LinkedName(id))
	}
	for id := range p.stores {
		host, _, err := net.SplitHostPort(p.cluster.Site(id).Client)
		require.NoError(p.t, err)
		set := ca.Stores(ca.Issue(kit.LinkedName(id), host))
		maps.Copy(set, map[string]string{
			"listener.security.protocol.map":                          "PLAINTEXT:SSL,CONTROLLER:SASL_SSL",
			"node.principals":                                         strings.Join(principals, ";"),
			"ssl.enabled.protocols":                                   "TLSv1.2", // see kit.LinkedName
			"ssl.client.auth":                                         "required",
			"listener.name.controller.ssl.client.auth":                "required",
			"sasl.enabled.mechanisms":                                 "SCRAM-SHA-256",
			"sasl.mechanism.controller.protocol":                      "SCRAM-SHA-256",
			"listener.name.controller.scram-sha-256.sasl.jaas.config": `org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="chaos";`,
		})
		for key, value := range set {
			p.cluster.Node(id).Set(key, value)
		}
	}
}

func (p *processes) logDir(node int32) string {
	if d := p.disks[node]; d != nil {
		return filepath.Join(d.Path, "logs")
	}
	return filepath.Join(p.cluster.Node(node).Dir, "logs")
}

func (p *processes) saveLog(node int32) {
	p.logs++
	name := filepath.Join(p.evidence, fmt.Sprintf("node%d-%03d.log", node, p.logs))
	require.NoError(p.t, os.WriteFile(name, []byte(p.cluster.Node(node).Log()), 0o644))
}

func (p *processes) close() {
	p.cluster.KillAll()
	for node := range p.stores {
		p.saveLog(node)
	}
}

func (p *processes) Address(node int32) string { return p.cluster.Site(node).Client }

func (p *processes) Dial(ctx context.Context, address string) (net.Conn, error) {
	if p.tls != nil {
		return (&tls.Dialer{Config: p.tls}).DialContext(ctx, "tcp", address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func (p *processes) Command(args ...string) (string, error) {
	out, stderr, code := kit.Run(kit.Binary(p.t),
		slices.Concat(args, p.login, []string{"-b", strings.Join(p.cluster.Addrs(), ",")})...)
	p.t.Logf("%v: exit code %d", args, code)
	if code != 0 {
		return out, fmt.Errorf("%v: exit code %d: %s", args, code, stderr)
	}
	return out, nil
}

func (p *processes) Files(node int32) (disk.FS, []string) { return disk.OS(), []string{p.logDir(node)} }

func (p *processes) Start(node int32, alone bool) {
	p.saveLog(node)
	voters := p.cluster.Voters
	if alone {
		voters = fmt.Sprintf("%d@%s", node, p.cluster.Site(node).Controller)
	}
	p.cluster.Node(node).Set("controller.quorum.voters", voters)
	p.cluster.Node(node).Spawn()
}

func (p *processes) Exited(node int32) error {
	if s := p.cluster.Node(node); !s.Running() {
		return fmt.Errorf("exit code %d", s.Wait(time.Second))
	}
	return nil
}

func (p *processes) Supports(kind chaos.Kind) bool {
	switch kind {
	case chaos.FailDisk, chaos.FillDisk:
		return len(p.disks) > 0
	case chaos.PowerLoss, chaos.ClockJump, chaos.Reset, chaos.BreakFetch, chaos.Refuse,
		chaos.DropControllerPort, chaos.DropBrokerPort, chaos.HangDisk, chaos.SlowDisk:
		return false
	default:
		return true
	}
}

func (p *processes) Inject(f chaos.Fault) {
	p.injected[f.Kind]++
	s, store := p.cluster.Node(f.Node), p.stores[f.Node]
	switch f.Kind {
	case chaos.Kill:
		s.Kill()
	case chaos.Stop:
		assert.NotEqual(p.t, 2, s.Stop(), "node %d panicked as it stopped", f.Node)
	case chaos.Wipe:
		p.cluster.Wipe(f.Node)
		require.NoError(p.t, os.RemoveAll(p.logDir(f.Node)))
	case chaos.Freeze:
		s.Signal(syscall.SIGSTOP)
	case chaos.Cut:
		p.network.Cut(f.Node, f.Peer)
		p.network.Cut(f.Peer, f.Node)
	case chaos.CutOneWay:
		p.network.Cut(f.Node, f.Peer)
	case chaos.Slow:
		p.network.Slow(f.Node, f.Peer, f.Amount)
		p.network.Slow(f.Peer, f.Node, f.Amount)
	case chaos.FailDisk:
		p.disks[f.Node].Break()
		p.repairs = append(p.repairs, p.disks[f.Node].Repair)
	case chaos.FillDisk:
		filler := kit.FillUp(p.t, p.disks[f.Node].Path)
		p.repairs = append(p.repairs, func() { require.NoError(p.t, os.RemoveAll(filler)) })
	case chaos.StoreDown:
		store.Set(func(*http.Request) kit.Fault { return kit.Fault{Drop: true} })
	case chaos.StoreSlow:
		store.Set(func(*http.Request) kit.Fault { return kit.Fault{Delay: f.Amount} })
	case chaos.StoreFlaky:
		faults := []kit.Fault{{}, {}, {Status: http.StatusServiceUnavailable}, {LoseAnswer: true}, {CutAfter: 100}}
		store.Set(func(*http.Request) kit.Fault { return faults[rand.IntN(len(faults))] })
	default:
		p.t.Fatalf("processes do not support %v", f)
	}
}

func (p *processes) Heal() {
	p.network.Heal()
	for _, repair := range slices.Backward(p.repairs) {
		repair()
	}
	p.repairs = nil
	for node, store := range p.stores {
		store.Set(nil)
		if s := p.cluster.Node(node); s.Running() {
			s.Signal(syscall.SIGCONT)
		}
	}
}
