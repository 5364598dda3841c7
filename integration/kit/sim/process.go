package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"runtime/pprof"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/integration/kit/chaos"
	"strandline/integration/kit/history"
	"strandline/integration/kit/memnet"
	"strandline/internal/disk/disktest"
	"strandline/metadata/config"
	"strandline/server/serve"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

const (
	// closeMax is the time that the server command gives an orderly stop, and exitMax
	// the time within which it promises to exit.
	closeMax = 8 * time.Second
	exitMax  = 10 * time.Second
)

var (
	errKilled  = errors.New("killed")
	errStopped = errors.New("stopped")
)

// process is one run of a broker.
type process struct {
	cluster     *Cluster
	machine     *machine
	version     string
	host        *memnet.Host
	disk        *disktest.Crash
	storeFaults *faultstore.Store
	logger      *slog.Logger
	metrics     *prometheus.Registry
	// losesBundles deletes each bundle just after its PUT.
	losesBundles atomic.Bool
	losesAll     atomic.Bool // see chaos.Fault

	ctx    context.Context // ends when the broker is to close
	cancel context.CancelCauseFunc
	node   atomic.Pointer[serve.Node] // once it is ready
	fuse   atomic.Pointer[fuse]
	hold   atomic.Pointer[hold]
	thawed atomic.Pointer[chan struct{}] // set while it is frozen
	dying  sync.Once
	dead   chan struct{} // closed once it can affect nothing
}

// Start implements chaos.Cluster.
func (c *Cluster) Start(node int32, alone bool) {
	m := c.machines[node-1]
	p := &process{
		cluster: c,
		machine: m,
		version: m.version,
		host:    c.net.Host(c.hostOf(node)),
		disk:    m.currentDisk(),
		dead:    make(chan struct{}),
	}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	store := c.store
	if c.storeOf != nil {
		store = c.storeOf(node)
	}
	p.storeFaults = faultstore.New(storeLink{store, p}, c.rng.Uint64())
	p.logger = slog.New(slog.NewTextHandler(liveLog{p, c.log}, nil)).With("on", fmt.Sprint(c.hostPrefix, node))
	p.metrics = prometheus.NewRegistry()
	p.logger.Info("START")
	m.process.Store(p)
	settings := c.configuredSettings(node, alone)
	c.goroutines.Go(func() { p.die(chaos.Kill, p.run(settings)) })
}

func (c *Cluster) configuredSettings(node int32, alone bool) map[string]string {
	settings := c.settings(node, alone)
	if c.configure != nil {
		c.configure(c.hostOf(node), settings)
	}
	return settings
}

func (p *process) run(settings map[string]string) error {
	broker, _, err := config.ParseBroker(settings)
	if err != nil {
		return err
	}
	node, err := serve.Start(p.ctx, serve.Config{
		Broker:     broker,
		Version:    p.version,
		Logger:     p.logger,
		Network:    p.host,
		Now:        p.machine.now,
		RaftLimits: p.cluster.limits,
		FS:         sizedDisk{disktest.NewFault(p.disk, p.onDiskCall), p.machine},
		Store:      objstore.NewGuard(p.storeFaults, objstore.DefaultGuardConfig()),
		Registry:   p.metrics,
		Hook:       p.onStep,
		Failed:     func(err error) { p.die(chaos.Kill, err) },
	})
	if err != nil {
		return err
	}
	p.node.Store(node)
	if p.cluster.plan.Moves {
		defer node.Metadata().Subscribe(p.cluster.observeMoves)()
	}
	if p.cluster.plan.Interrupts {
		defer node.Metadata().Subscribe(p.observeElections)()
	}
	<-p.ctx.Done()
	limit := closeMax
	if p.isDead() {
		limit = 0
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return node.Close(ctx)
}

func (p *process) onDiskCall(op disktest.Op) error {
	p.awaitDisk(op)
	if !op.Kind.Mutates() {
		return p.machine.diskError(op)
	}
	// A disk call takes no fake time, so this is what lets other goroutines overtake it.
	if rand.IntN(4) == 0 {
		runtime.Gosched()
	}
	if f := p.fuse.Load(); f != nil && f.endsAt(op) {
		p.die(f.kind, errKilled)
	}
	return p.machine.diskError(op)
}

// die cuts the process off before it copies the disk, so the copy has everything that
// the process has told others about.
func (p *process) die(kind chaos.Kind, cause error) {
	p.dying.Do(func() {
		p.logger.Info("EXIT", "cause", cause)
		close(p.dead)
		if kind == chaos.PowerLoss {
			p.host.Vanish()
			p.machine.replaceDisk(p.diskAfterPowerLoss())
		} else {
			p.host.Kill()
			p.machine.replaceDisk(p.disk.Kill())
		}
		p.cancel(cause)
	})
}

func (p *process) diskAfterPowerLoss() *disktest.Crash {
	if p.losesAll.Load() {
		return p.disk.CloneSynced()
	}
	return p.disk.Clone(nil)
}

func (p *process) isDead() bool {
	select {
	case <-p.dead:
		return true
	default:
		return false
	}
}

func (p *process) stop() {
	p.cancel(errStopped)
	select {
	case <-p.dead:
	case <-time.After(exitMax):
		p.cluster.history.Addf(history.Stuck, "node %d did not stop within %v; the stacks are in the log",
			p.machine.id, exitMax)
		_ = pprof.Lookup("goroutine").WriteTo(p.cluster.log, 1)
	}
	p.die(chaos.Kill, errKilled)
}

func (p *process) freeze() {
	thawed := make(chan struct{})
	p.thawed.CompareAndSwap(nil, &thawed)
	p.host.Freeze()
}

func (p *process) thaw() {
	if thawed := p.thawed.Swap(nil); thawed != nil {
		close(*thawed)
	}
	p.host.Thaw()
}

// liveLog drops what a dead process logs.
type liveLog struct {
	process *process
	to      io.Writer
}

func (l liveLog) Write(line []byte) (int, error) {
	if l.process.isDead() {
		return len(line), nil
	}
	return l.to.Write(line)
}
