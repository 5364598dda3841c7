package sim

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"sync"
	"time"

	"strandline/integration/kit/chaos"
	"strandline/integration/kit/history"
	"strandline/metadata/quorum"
	"strandline/tiering/objstore"
)

// Plain describes a cluster for a test that brings its own workload and checks.
type Plain struct {
	Seed  uint64
	Nodes int32
	// Voters is how many of the first nodes vote. 0 means three at most.
	Voters int32
	Store  objstore.Store
	Log    io.Writer
	// Ahead is how far the machines' wall clocks are ahead of the bubble's.
	Ahead time.Duration
	// Neighbor, if set, is a cluster whose network this one shares. HostPrefix must then tell their hosts apart.
	Neighbor   *Cluster
	HostPrefix string
	// Defaults gives the nodes the product's default settings, in place of short timers.
	Defaults bool
	// Configure may change the settings of the node on a host.
	Configure func(host string, settings map[string]string)
	// StoreOf, if set, returns the store that a node reaches in place of Store.
	StoreOf func(node int32) objstore.Store
}

// Start starts all nodes, and does not wait until they are ready. A single node is a
// lone broker. Nothing observes the cluster.
func (p Plain) Start() *Cluster {
	plan := chaos.Plan{Seed: p.Seed, Nodes: p.Nodes, Voters: cmp.Or(p.Voters, min(p.Nodes, 3))}
	c := newCluster(plan, new(history.Recorder), p.Log, p.Store)
	c.stopObserver()
	if p.Neighbor != nil {
		c.net, c.hostPrefix = p.Neighbor.net, p.HostPrefix
	}
	c.net.SetLatency(100 * time.Microsecond)
	c.configure, c.defaults = p.Configure, p.Defaults
	c.storeOf = p.StoreOf
	if p.Defaults {
		c.limits = quorum.DefaultRaftLogLimits
	}
	c.SetClocks(p.Ahead)
	c.startAll()
	return c
}

func (c *Cluster) startAll() {
	for _, m := range c.machines {
		c.Start(m.id, len(c.machines) == 1)
	}
}

// Restart stops all nodes cleanly and starts them again, so that Configure takes effect.
func (c *Cluster) Restart() {
	var stopping sync.WaitGroup
	for _, m := range c.machines {
		stopping.Go(m.process.Load().stop)
	}
	stopping.Wait()
	c.startAll()
}

// Upgrade stops a node cleanly, and starts it under another version. The code stays the same.
func (c *Cluster) Upgrade(node int32, version string) {
	m := c.machines[node-1]
	m.process.Load().stop()
	m.version = version
	c.Start(node, len(c.machines) == 1)
}

// AwaitReady returns once every node is ready, and knows that the others are.
func (c *Cluster) AwaitReady(timeout time.Duration) error {
	began := time.Now()
	for _, m := range c.machines {
		for ; m.readyNode() == nil; time.Sleep(10 * time.Millisecond) {
			if err := c.Exited(m.id); err != nil || time.Since(began) > timeout {
				return errors.Join(fmt.Errorf("node %d is not ready", m.id), err)
			}
		}
	}
	c.AwaitMetadata()
	return nil
}

// SetClocks puts every machine's wall clock ahead of the bubble's. Timers do not notice.
func (c *Cluster) SetClocks(ahead time.Duration) {
	for _, m := range c.machines {
		m.clockOffset.Store(int64(ahead))
	}
}

// AwaitMetadata returns once every ready node has the metadata that any of them has now.
func (c *Cluster) AwaitMetadata() {
	var latest uint64
	for _, m := range c.machines {
		if node := m.readyNode(); node != nil {
			latest = max(latest, node.Image().Index())
		}
	}
	for _, m := range c.machines {
		for node := m.readyNode(); node != nil && node.Image().Index() < latest; node = m.readyNode() {
			time.Sleep(time.Millisecond)
		}
	}
}

// Destroy cuts the power of every machine at once. Only the store is left.
func (c *Cluster) Destroy() {
	for _, m := range c.machines {
		c.Inject(chaos.Fault{Kind: chaos.PowerLoss, Node: m.id, Abrupt: true})
	}
}

// SetRoom shrinks the disk of a node's log directories until so many bytes are free. Writes
// beyond that succeed, so only disk.reserved.bytes stops them.
func (c *Cluster) SetRoom(node int32, bytes int64) {
	m := c.machines[node-1]
	m.capacity.Store(sizedDisk{FS: m.currentDisk()}.used(path.Clean(logsRoot)) + bytes)
}
