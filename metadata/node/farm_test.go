package node_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/peer"
	"strandline/metadata/config"
	"strandline/metadata/node"
	"strandline/metadata/request"
)

const threeVoters = "1@m1:9093,2@m2:9093,3@m3:9093"

// farm is a set of machines in a synctest bubble, each with one metadata plane.
type farm struct {
	t        *testing.T
	net      *memnet.Net
	machines []*machine
}

type machine struct {
	*node.Node
	farm    *farm
	name    string
	props   map[string]string
	fs      *disktest.Crash
	logsID  string
	version string
	change  func(*node.Config)
	log     journal
	blown   atomic.Pointer[disktest.Crash] // see fuse

	mesh    *peer.Mesh
	cancel  context.CancelFunc
	started chan struct{} // closed when Start has returned err
	err     error
}

type journal struct {
	mu   sync.Mutex
	text strings.Builder
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

// onFarm runs a test with three voters that have not started.
func onFarm(t *testing.T, test func(t *testing.T, f *farm, a, b, c *machine)) {
	synctest.Test(t, func(t *testing.T) {
		f := &farm{t: t, net: memnet.New()}
		f.net.SetLatency(time.Millisecond)
		defer func() {
			for _, m := range f.machines {
				m.stop()
				if t.Failed() {
					t.Logf("%s:\n%s", m.name, &m.log)
				}
			}
			time.Sleep(time.Minute) // for goroutines that only wait for a timer
		}()
		test(t, f, f.add(1), f.add(2), f.add(3))
	})
}

// add prepares the next machine. Each setting is key=value.
func (f *farm) add(id int, settings ...string) *machine {
	name := fmt.Sprint("m", len(f.machines)+1)
	m := &machine{
		farm: f,
		name: name,
		fs:   disktest.NewCrash(1),
		props: map[string]string{
			"node.id":                   fmt.Sprint(id),
			"controller.quorum.voters":  threeVoters,
			"controller.listener.names": "CONTROLLER",
			"listeners":                 "PLAINTEXT://" + name + ":9092,CONTROLLER://" + name + ":9093",
		},
	}
	f.machines = append(f.machines, m)
	return m.set(settings...)
}

func (m *machine) set(settings ...string) *machine {
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		m.props[key] = value
	}
	return m
}

func (m *machine) spawn() *machine {
	t := m.farm.t
	b, _, err := config.ParseBroker(maps.Clone(m.props))
	require.NoError(t, err)
	host := m.farm.net.Host(m.name)
	own, _ := b.ControllerListener()
	l, err := host.Listen(own.Address())
	require.NoError(t, err)
	m.mesh = peer.New(host, peer.Identity{Node: cluster.BrokerID(b.NodeID), Version: cmp.Or(m.version, "v7")})
	m.mesh.Split(l, peer.Controller, peer.Guard{})
	cfg := small(node.Config{
		FS:     m.fs,
		Dir:    dir,
		Broker: b,
		Mesh:   m.mesh,
		Logger: slog.New(slog.NewTextHandler(&m.log, nil)),
	})
	if m.change != nil {
		m.change(&cfg)
	}
	m.Node, err = node.Open(cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel, m.started = cancel, make(chan struct{})
	go func() {
		defer close(m.started)
		if m.err = m.Start(ctx, m.logsID); m.err == nil {
			m.err = m.AllowJoins(ctx)
		} else if ctx.Err() == nil { // otherwise stop closes the node, and then the mesh
			_, _ = m.Close(), m.mesh.Close() // the process exits
		}
	}()
	return m
}

func (m *machine) outcome() error {
	m.farm.t.Helper()
	select {
	case <-m.started:
	case <-time.After(30 * time.Second):
		m.farm.t.Fatalf("%s still waits: %s", m.name, m.Waiting())
	}
	return m.err
}

// up starts the machines that do not run, and waits for all of them.
func (f *farm) up(machines ...*machine) {
	f.t.Helper()
	for _, m := range machines {
		if m.Node == nil {
			m.spawn()
		}
	}
	for _, m := range machines {
		require.NoError(f.t, m.outcome(), m.name)
	}
}

// refused starts a machine and expects an error of type E with the text.
func refused[E error](m *machine, text string) {
	t := m.farm.t
	t.Helper()
	err := m.spawn().outcome()
	require.ErrorAs(t, err, new(E))
	require.ErrorContains(t, err, text)
	m.stop()
}

func (m *machine) stop() {
	if m.Node == nil {
		return
	}
	m.cancel()
	<-m.started
	require.NoError(m.farm.t, m.Close())
	require.NoError(m.farm.t, m.mesh.Close())
	m.Node = nil
}

// crash cuts the power: the disk keeps only part of what was not synced.
func (m *machine) crash() {
	m.farm.net.Host(m.name).Kill()
	left := m.fs.Clone(rand.New(rand.NewPCG(uint64(m.fs.Ops()), 1)))
	m.stop()
	m.fs = cmp.Or(m.blown.Swap(nil), left)
}

// fuse returns a disk on which the power fails at one operation. crash then cleans up.
func (m *machine) fuse(at int64) disk.FS {
	host := m.farm.net.Host(m.name)
	return disktest.NewFault(m.fs, func(op disktest.Op) error {
		if op.Index == at {
			host.Kill()
			m.blown.Store(m.fs.Clone(rand.New(rand.NewPCG(uint64(at), 1))))
		}
		return nil
	})
}

func (m *machine) wipe() {
	m.crash()
	m.fs = disktest.NewCrash(1)
}

// properties returns meta.properties, or "".
func (m *machine) properties() string {
	data, _ := disk.ReadFile(m.fs, dir+"/meta.properties")
	return string(data)
}

// memberList lists the members as the leader has them, observers in brackets.
func (m *machine) memberList() string {
	t := m.farm.t
	t.Helper()
	require.NoError(t, m.ask(nil))
	q, err := m.QuorumFromLeader(t.Context())
	require.NoError(t, err)
	var all []string
	for _, r := range q.Replicas {
		all = append(all, fmt.Sprintf(map[bool]string{true: "%d", false: "(%d)"}[r.Voter], r.Node))
	}
	return strings.Join(all, " ")
}

func (m *machine) ask(req request.Request) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	_, err := m.Submit(ctx, req)
	return err
}

// fakeLogs implements node.Logs.
type fakeLogs struct {
	clustered bool
	seen      uint64
	ids       []cluster.DirectoryID
	mark      func() error
	adopted   *atomic.Int32
}

func (l fakeLogs) Clustered() bool            { return l.clustered }
func (l fakeLogs) SeenIndex() uint64          { return l.seen }
func (l fakeLogs) IDs() []cluster.DirectoryID { return l.ids }

func (l fakeLogs) Adopt(context.Context) error {
	l.adopted.Add(1)
	return nil
}

func (l fakeLogs) MarkClustered() error {
	if l.mark == nil {
		return nil
	}
	return l.mark()
}
