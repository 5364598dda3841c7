// Package sim runs whole brokers in one testing/synctest bubble, on a fake clock and
// with network, disks and object store in memory. It implements chaos.Cluster.
//
// Goroutines cannot be killed or suspended, which shapes three faults:
//
//   - A killed broker loses its network and store, and the machine goes on with a copy
//     of the disk. The old broker is then closed where it can affect nothing.
//   - A frozen broker exchanges nothing with nodes, clients or the store, but its
//     timers fire on time.
//   - Disk errors spare metadata.log.dir. An error there ends a real process, which
//     equals a kill at that call.
//
// The process must call disk.UseSynctestLocks first, or a slow disk stops the clock.
package sim

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"strandline/integration/kit/chaos"
	"strandline/integration/kit/history"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/quorum"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

const (
	clientHost = "clients"
	// brokerPort serves clients and other brokers.
	brokerPort     = 9092
	controllerPort = 9093
)

// Cluster is a simulated cluster. Make, use and close it inside one bubble.
type Cluster struct {
	plan     chaos.Plan
	history  *history.Recorder
	log      io.Writer
	rng      *rand.Rand
	breaks   *rand.Rand // for breakFetch
	net      *memnet.Net
	store    objstore.Store
	logDirs  []string
	limits   quorum.RaftLogLimits
	machines []*machine
	// hostPrefix tells apart two clusters on one network.
	hostPrefix string
	// successor is set once the cluster is lost or mirrored.
	successor *Cluster
	// attached is set once a cluster reads this one's store.
	attached *Cluster
	// configure has the last word on a node's settings. It may be nil.
	configure func(host string, settings map[string]string)
	// storeOf is Plain.StoreOf. It may be nil.
	storeOf func(node int32) objstore.Store
	// defaults leaves out the plan's short timers.
	defaults bool

	stepTrap      atomic.Pointer[hold] // see AtStep
	storeRequests atomic.Int64
	stopObserver  context.CancelFunc
	goroutines    sync.WaitGroup
}

var _ chaos.Cluster = (*Cluster)(nil)

// New returns a cluster whose machines are off. All nodes log to log, concurrently.
func New(plan chaos.Plan, recorder *history.Recorder, log io.Writer) *Cluster {
	c := newCluster(plan, recorder, log, mem.New())
	if plan.Attached {
		c.store = &witness{Store: c.store, cluster: c, seen: map[cluster.SegmentID]bool{}}
	}
	return c
}

func newCluster(plan chaos.Plan, recorder *history.Recorder, log io.Writer, store objstore.Store) *Cluster {
	c := &Cluster{
		plan:    plan,
		history: recorder,
		log:     log,
		rng:     rand.New(rand.NewPCG(plan.Seed, 1)),
		breaks:  rand.New(rand.NewPCG(plan.Seed, 2)),
		net:     memnet.New(),
		store:   store,
	}
	c.net.SetLatency(100 * time.Microsecond << c.rng.IntN(7))
	c.logDirs = []string{logsRoot + "a", logsRoot + "b"}[:1+c.rng.IntN(2)]
	c.limits = quorum.DefaultRaftLogLimits
	if c.rng.IntN(2) == 0 { // a node that was away needs a snapshot
		c.limits.SnapshotEntries, c.limits.TrailingEntries = 48, 8
	}
	for id := range plan.Nodes {
		c.machines = append(c.machines, &machine{
			id:        id + 1,
			version:   "simulated",
			disk:      disktest.NewCrash(c.rng.Uint64()),
			awareness: map[string]history.Kind{},
		})
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.stopObserver = cancel
	observe := c.observe
	if plan.Attached {
		observe = c.observeLists
	}
	c.goroutines.Go(func() { observe(ctx) })
	return c
}

// Close stops all nodes at once, and waits for the killed ones to unwind.
func (c *Cluster) Close() {
	if c.successor != nil {
		c.successor.Close()
	}
	if c.attached != nil {
		c.attached.Close()
	}
	c.stopObserver()
	for _, m := range c.machines {
		if p := m.process.Load(); p != nil {
			c.goroutines.Go(p.stop)
		}
	}
	c.goroutines.Wait()
}

func (c *Cluster) hostOf(node int32) string {
	return fmt.Sprintf("%snode%d.invalid", c.hostPrefix, node)
}

func (c *Cluster) addressOf(node int32, port int) string {
	return fmt.Sprintf("%s:%d", c.hostOf(node), port)
}

// Address implements chaos.Cluster.
func (c *Cluster) Address(node int32) string { return c.addressOf(node, brokerPort) }

// Dial implements chaos.Cluster.
func (c *Cluster) Dial(ctx context.Context, address string) (net.Conn, error) {
	return c.net.Host(clientHost).Dial(ctx, address)
}

// Supports implements chaos.Cluster.
func (c *Cluster) Supports(chaos.Kind) bool { return true }

// Files implements chaos.Cluster.
func (c *Cluster) Files(node int32) (disk.FS, []string) {
	return c.machines[node-1].currentDisk(), c.logDirs
}

// Exited implements chaos.Cluster.
func (c *Cluster) Exited(node int32) error {
	return context.Cause(c.machines[node-1].process.Load().ctx)
}

func (c *Cluster) settings(node int32, alone bool) map[string]string {
	set := c.plan.Settings()
	if c.defaults {
		clear(set)
	}
	set["node.id"], set["listeners"], set["admin.listeners"] = fmt.Sprint(node), "PLAINTEXT://"+c.Address(node), ""
	set["log.dirs"], set["metadata.log.dir"], set["remote.cache.dir"] = strings.Join(c.logDirs, ","),
		metadataDir, "/cache"
	set["remote.store.url"] = cmp.Or(set["remote.store.url"], "mem:")
	if c.configure == nil && (c.plan.Seed+uint64(node))%3 != 0 { // so a partition's objects change form with its leader
		set["log.remote.compression.type"] = "zstd"
	}
	maps.Copy(set, c.plan.MoveSettings(node))
	maps.Copy(set, c.plan.BucketSettings(node))
	maps.Copy(set, c.plan.QueueSettings())
	if alone {
		return set
	}
	var voters []string
	for id := range c.plan.Voters {
		voters = append(voters, fmt.Sprintf("%d@%s", id+1, c.addressOf(id+1, controllerPort)))
	}
	set["controller.quorum.voters"], set["controller.listener.names"] = strings.Join(voters, ","), "CONTROLLER"
	set["listeners"] += ",CONTROLLER://" + c.addressOf(node, controllerPort)
	return set
}

// Inject implements chaos.Cluster.
func (c *Cluster) Inject(f chaos.Fault) {
	m := c.machines[f.Node-1]
	p, host, peer := m.process.Load(), c.hostOf(f.Node), c.hostOf(f.Peer)
	p.logger.Info("FAULT " + f.String())
	switch f.Kind {
	case chaos.Kill, chaos.PowerLoss:
		p.losesAll.Store(f.LosesAll)
		if !f.Abrupt {
			p.burn(newFuse(f, c.rng))
		}
		p.die(f.Kind, errKilled)
	case chaos.Stop:
		p.stop()
	case chaos.Wipe:
		m.replaceDisk(disktest.NewCrash(c.rng.Uint64()))
	case chaos.Freeze:
		p.freeze()
	case chaos.Cut:
		c.net.Cut(host, peer)
	case chaos.CutOneWay:
		c.net.CutOneWay(host, peer)
	case chaos.Slow:
		c.net.Slow(host, peer, f.Amount)
	case chaos.Reset:
		c.net.Reset(host, clientHost)
		for _, other := range c.machines {
			c.net.Reset(host, c.hostOf(other.id))
		}
	case chaos.BreakFetch:
		breakFetch(c.net, host, c.breaks)
	case chaos.Refuse:
		c.net.Refuse(host, peer)
	case chaos.DropControllerPort:
		c.net.Drop(peer, host, controllerPort)
	case chaos.DropBrokerPort:
		c.net.Drop(peer, host, brokerPort)
	case chaos.HangDisk, chaos.SlowDisk:
		dirs := map[chaos.Disk]string{
			chaos.MetadataDisk: metadataDir,
			chaos.OneLogDir:    c.anyLogDir(),
			chaos.AllLogDirs:   logsRoot,
			chaos.AllDisks:     "/",
			chaos.TopicFiles:   logsRoot,
		}
		m.setStall(&stall{Fault: f, dir: dirs[f.Disk], over: make(chan struct{})})
	case chaos.FailDisk:
		m.failure.Store(&diskFailure{dir: c.anyLogDir(), reads: c.rng.IntN(2) == 0})
	case chaos.FillDisk:
		m.full.Store(true)
	case chaos.StoreDown:
		p.storeFaults.SetOutage(true)
	case chaos.SegmentsLost:
		p.storeFaults.Add(faultstore.Rule{Verb: objstore.VerbGet, Key: "*.seg", Class: objstore.ErrNotFound})
	case chaos.StoreSlow:
		p.storeFaults.Add(faultstore.Rule{Delay: f.Amount})
	case chaos.StoreFlaky:
		p.storeFaults.Add(faultstore.Rule{Probability: 0.3, Class: objstore.ErrUnavailable, AfterEffect: true})
		p.storeFaults.Add(faultstore.Rule{Probability: 0.3, Class: objstore.ErrThrottled})
		p.storeFaults.Add(faultstore.Rule{Probability: 0.3, Verb: objstore.VerbGet, CutBody: 100})
	case chaos.PutsFail, chaos.GetsFail, chaos.GetsDamaged, chaos.BundlesVanish:
		p.troubleBundles(f.Kind)
	case chaos.Hold:
		p.holdAt(f.Step)
	case chaos.ClockJump:
		m.clockOffset.Store(int64(f.Amount))
	}
}

func (c *Cluster) anyLogDir() string { return c.logDirs[c.rng.IntN(len(c.logDirs))] }

// FailReads makes each read of one file give EIO, until Heal.
func (c *Cluster) FailReads(node int32, name string) { c.machines[node-1].unreadable.Store(&name) }

// Heal implements chaos.Cluster.
func (c *Cluster) Heal() {
	c.net.RepairAll()
	for _, m := range c.machines {
		m.failure.Store(nil)
		m.unreadable.Store(nil)
		m.full.Store(false)
		m.setStall(nil)
		m.clockOffset.Store(0)
		if p := m.process.Load(); p != nil {
			p.logger.Info("FAULTS end")
			p.storeFaults.Clear()
			p.losesBundles.Store(false)
			p.holdAt("")
			p.thaw()
		}
	}
}
