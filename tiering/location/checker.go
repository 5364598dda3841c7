package location

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strandline/internal/backoff"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/tiering/objstore"
)

const (
	// A store comparison that fails without a result is retried with exponential backoff between these bounds.
	compareBackoffMin = 200 * time.Millisecond
	compareBackoffMax = 15 * time.Second
	// differentStoreRecheckInterval is when differing stores are compared again, in case a folder was mounted late.
	differentStoreRecheckInterval = 5 * time.Minute
)

// Broker is another node that has the broker role.
type Broker struct {
	peer.Endpoint
	Epoch    cluster.BrokerEpoch // changes when the broker restarts
	Unfenced bool
}

// CheckerConfig configures a Checker. NewChecker does not call the function fields, so it may run before the metadata
// is opened.
type CheckerConfig struct {
	Mesh  *peer.Mesh
	Store objstore.Store
	// Private is set if the store may be local to this machine, so other brokers must prove that they share it.
	Private bool
	// Attached is set if the store is another cluster's, so that nothing may be written there.
	Attached bool
	// Others lists the other brokers by id.
	Others func() []Broker
	// Forming reports whether a new cluster still waits for some of its voters.
	Forming func() bool
	// InUse reports whether any topic depends on the store.
	InUse  func() bool
	Logger *slog.Logger
}

// brokerComparison is the last comparison of stores with one broker, and when to repeat it.
type brokerComparison struct {
	storeComparison
	broker   Broker // the broker's registration at the last comparison
	failures int
	due      time.Time // time of the next comparison; zero: only when the broker restarts
}

// Checker verifies that this broker and the other brokers use the same object store. It is safe for concurrent use.
type Checker struct {
	cfg    CheckerConfig
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup
	wake   chan struct{}
	claim  atomic.Pointer[func() error] // as Ownership.MayDelete; set by Start
	// sourceID is the location id of an attached store, once it is known.
	sourceID atomic.Pointer[string]
	// rewriteUnconfirmed is set from a failed ConfirmRewrite until the next confirmation.
	rewriteUnconfirmed atomic.Bool

	mu          sync.Mutex
	comparisons map[cluster.BrokerID]brokerComparison
	changed     chan struct{}              // closed and replaced after each comparison
	doubts      map[cluster.BrokerID]doubt // also about nodes that have not joined yet
	claims      claimTally
}

// NewChecker returns a Checker, which immediately starts serving other brokers' store comparison requests.
func NewChecker(cfg CheckerConfig) *Checker {
	c := &Checker{
		cfg:         cfg,
		wake:        make(chan struct{}, 1),
		comparisons: map[cluster.BrokerID]brokerComparison{},
		changed:     make(chan struct{}),
	}
	c.doubts = map[cluster.BrokerID]doubt{}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.registerHandlers()
	return c
}

// Start begins comparing stores in the background. From then on, brokers that start later check their store against
// this broker's store. checkClaim is Ownership.MayDelete.
func (c *Checker) Start(checkClaim func() error) {
	c.claim.Store(&checkClaim)
	c.done.Go(c.run)
}

// Wake says that CheckerConfig.Others may have changed. It does not block.
func (c *Checker) Wake() { chans.Signal(c.wake) }

// Close ends the comparisons. It may be called more than once.
func (c *Checker) Close() {
	c.cancel()
	c.done.Wait()
}

func (c *Checker) run() {
	for said := false; ; {
		c.runDueStoreComparisons(c.ctx)
		if problem := c.Problem(); said != (problem != nil) {
			said = problem != nil
			c.logProblem(problem)
		}
		select {
		case <-c.ctx.Done():
			return
		case <-c.wake:
		case <-c.nextComparisonTimer():
		}
	}
}

func (c *Checker) logProblem(problem error) {
	level := slog.LevelInfo
	switch {
	case problem == nil:
		c.cfg.Logger.Info("no broker has a different object store any more")
		return
	case c.cfg.InUse():
		level = slog.LevelError
	case !c.cfg.Private:
		level = slog.LevelWarn
	}
	c.cfg.Logger.Log(c.ctx, level, problem.Error())
}

// nextComparisonTimer returns a channel that fires when a comparison is due, or nil.
func (c *Checker) nextComparisonTimer() <-chan time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	var next time.Time
	for _, f := range c.comparisons {
		if !f.due.IsZero() && (next.IsZero() || f.due.Before(next)) {
			next = f.due
		}
	}
	if next.IsZero() {
		return nil
	}
	return time.After(time.Until(next))
}

// runDueStoreComparisons compares object stores with every broker that is new, has restarted, or is due for another
// comparison.
func (c *Checker) runDueStoreComparisons(ctx context.Context) {
	others := c.cfg.Others()
	var comparing sync.WaitGroup
	defer comparing.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.comparisons, func(id cluster.BrokerID, _ brokerComparison) bool {
		return !slices.ContainsFunc(others, func(b Broker) bool { return b.Node == id })
	})
	for _, b := range others {
		if f, known := c.comparisons[b.Node]; !known || f.broker.Epoch != b.Epoch ||
			(!f.due.IsZero() && !time.Now().Before(f.due)) {
			comparing.Go(func() { c.recordComparison(b, c.compareStoreWithPeer(ctx, b.Endpoint)) })
		}
	}
}

func (c *Checker) recordComparison(b Broker, v storeComparison) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := brokerComparison{storeComparison: v, broker: b}
	switch old, known := c.comparisons[b.Node]; {
	case v.different():
		f.due = time.Now().Add(v.doubt.recheckPause())
	case v.err != nil:
		f.failures = old.failures + 1
		f.due = time.Now().Add(backoff.Pause(old.failures, compareBackoffMin, compareBackoffMax))
		if known && (old.err == nil || old.different()) {
			f.storeComparison = old.storeComparison // a failure keeps the earlier result (S5)
		}
	}
	c.comparisons[b.Node] = f
	close(c.changed)
	c.changed = make(chan struct{})
}
