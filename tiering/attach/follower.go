package attach

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/event"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

const (
	concurrentStepsMax = 16
	// callTimeout bounds a call to the store or the controller that concerns all partitions.
	callTimeout = 20 * time.Second
)

// Config configures a Follower.
type Config struct {
	Self     cluster.BrokerID
	Store    objstore.Store
	Metadata watch.Watch
	// CatchUp waits until this broker has applied all metadata that the controller has committed.
	CatchUp  func(context.Context) error
	Interval time.Duration // remote.attach.interval.ms
	Logger   *slog.Logger
	Now      func() time.Time
}

// Follower steps the followed partitions that this broker leads, and watches the source's store. Its methods may be
// called concurrently.
type Follower struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup
	growth growth // only the rounds use it
	// readingSource holds an entry while the snapshot is read.
	readingSource chan struct{}

	mu         sync.Mutex
	partitions map[cluster.TopicPartition]*followed
	source     source
	probed     bool
	storeErr   error
	growthErrs map[cluster.TopicID]error
}

// followed is what a Follower remembers of one partition. The catalog is the only progress, so all of it may be lost.
type followed struct {
	// stepping is held during a step, which waits for the store. It guards position.
	stepping disk.Mutex
	position position

	// The fields below are guarded by Follower.mu.
	state State
	// refreshed is closed after the step that readers wait for. It is nil once that step has begun.
	refreshed chan struct{}
	// missedEnds holds the end offset of each object that those readers have missed.
	missedEnds map[cluster.Offset]bool
}

// State says how far a followed partition is behind its source's store.
type State struct {
	// CurrentAt is when the partition was last known to list the source's newest manifest. Until then it is the time of
	// this broker's first step.
	CurrentAt time.Time
	// Waiting is the error of the last step, or nil.
	Waiting error
}

// New returns a Follower that has not contacted the store.
func New(cfg Config) *Follower {
	f := &Follower{cfg: cfg, partitions: map[cluster.TopicPartition]*followed{}, readingSource: make(chan struct{}, 1)}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	return f
}

// Start runs a round now, and then one every interval.
func (f *Follower) Start() {
	f.done.Go(func() {
		ticker := time.NewTicker(f.cfg.Interval)
		defer ticker.Stop()
		for {
			f.round(f.ctx)
			select {
			case <-f.ctx.Done():
				return
			case <-ticker.C:
			}
		}
	})
}

// Close ends the steps.
func (f *Follower) Close() {
	f.mu.Lock()
	f.cancel()
	f.mu.Unlock()
	f.done.Wait()
}

// StoreError returns why the source's store could not be used in the last round, or nil. probed is false before the
// first.
func (f *Follower) StoreError() (probed bool, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.probed, f.storeErr
}

// State returns the state of a followed partition that this broker leads, or false before its first step.
func (f *Follower) State(tp cluster.TopicPartition) (State, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.partitions[tp]
	if p == nil || !f.leads(f.cfg.Metadata.Image(), tp) {
		return State{}, false
	}
	return p.state, true
}

// Waiting counts the followed partitions that this broker leads and whose last step has failed. A topic that lacks
// partitions counts as one more.
func (f *Follower) Waiting() (partitions int) {
	img := f.cfg.Metadata.Image()
	f.mu.Lock()
	defer f.mu.Unlock()
	for tp, p := range f.partitions {
		if p.state.Waiting != nil && f.leads(img, tp) {
			partitions++
		}
	}
	return partitions + len(f.growthErrs)
}

func isFollowed(t *image.Topic) bool {
	return t.AttachMode() == config.AttachFollowed && t.Hold == cluster.NoHold
}

func (f *Follower) leads(img *image.Image, tp cluster.TopicPartition) bool {
	t, p, ok := img.Partition(tp)
	return ok && isFollowed(t) && p.Leader == f.cfg.Self
}

func (f *Follower) writer() manifest.Writer {
	return manifest.Writer{
		Store:  f.cfg.Store,
		Layout: manifest.Layout{Store: f.cfg.Store.Location(), Location: f.cfg.Metadata.Image().AttachedLocation()},
	}
}

func (f *Follower) partitionLocked(tp cluster.TopicPartition) *followed {
	if f.partitions[tp] == nil {
		f.partitions[tp] = &followed{state: State{CurrentAt: f.cfg.Now()}}
	}
	return f.partitions[tp]
}

// round checks the store, and steps every partition that this broker leads.
func (f *Follower) round(ctx context.Context) {
	obstacle := f.probeStore(ctx)
	if obstacle == nil && f.cfg.Metadata.Image().AttachedLocation() != "" {
		obstacle = f.catchUp(ctx)
	}
	if obstacle == nil {
		f.followSnapshot(ctx) // first, so that new partitions get their records in this round
	}
	var steps errgroup.Group
	steps.SetLimit(concurrentStepsMax)
	for tp, p := range f.ledPartitions() {
		if obstacle != nil {
			f.record(tp, p, time.Time{}, obstacle)
			continue
		}
		steps.Go(func() error {
			p.stepping.Lock()
			defer p.stepping.Unlock()
			f.stepAndRecord(ctx, tp, p)
			return nil
		})
	}
	_ = steps.Wait() // each error is its partition's reason to wait
}

func (f *Follower) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return f.cfg.CatchUp(ctx)
}

func (f *Follower) probeStore(ctx context.Context) error {
	img := f.cfg.Metadata.Image()
	_, err := location.ReadSource(ctx, f.cfg.Store, img.ClusterID(), img.AttachedLocation(), callTimeout)
	f.mu.Lock()
	failedBefore := f.storeErr != nil
	f.probed, f.storeErr = true, err
	f.mu.Unlock()
	if err != nil && !failedBefore && ctx.Err() == nil {
		f.cfg.Logger.Error("the attached object store cannot be used; followed topics wait",
			"store", f.cfg.Store.Location(), "error", err, "remedy", objstore.Remedy(err))
	} else if err == nil && failedBefore {
		f.cfg.Logger.Info("the attached object store can be used again", "store", f.cfg.Store.Location(),
			event.Key, event.Resolved)
	}
	return err
}

// ledPartitions returns the followed partitions that this broker leads, and forgets all others.
func (f *Follower) ledPartitions() map[cluster.TopicPartition]*followed {
	img, led := f.cfg.Metadata.Image(), map[cluster.TopicPartition]*followed{}
	f.mu.Lock()
	defer f.mu.Unlock()
	for t := range img.Topics() {
		if !isFollowed(t) {
			continue
		}
		for n, p := range t.Partitions {
			if p.Leader == f.cfg.Self {
				tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}
				led[tp] = f.partitionLocked(tp)
			}
		}
	}
	f.partitions = maps.Clone(led)
	return led
}

// stepAndRecord runs one step; p.stepping is held.
func (f *Follower) stepAndRecord(ctx context.Context, tp cluster.TopicPartition, p *followed) {
	began := f.cfg.Now()
	err := f.withRetries(ctx, func(ctx context.Context) error { return f.step(ctx, tp, &p.position) })
	if (err == nil || errors.Is(err, ErrGoneFromSource)) && f.knownSource().uploadsOff[tp.Topic] {
		err = ErrUploadsOff
	}
	f.record(tp, p, began, err)
}

func (f *Follower) record(tp cluster.TopicPartition, p *followed, began time.Time, err error) {
	t, exists := f.cfg.Metadata.Image().TopicByID(tp.Topic)
	if !exists || f.ctx.Err() != nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	waited := p.state.Waiting != nil
	p.state.Waiting = err
	switch {
	case err == nil:
		p.state.CurrentAt = began
		if waited {
			f.cfg.Logger.Debug("an attached partition follows its source again", "topic", t.Name, "partition", tp.Partition)
		}
	case !waited && f.storeErr == nil: // probeStore has logged a failure of the whole store
		f.cfg.Logger.Warn("an attached partition waits, and serves what it has",
			"topic", t.Name, "partition", tp.Partition, "error", err)
	}
}

// Refresh steps a followed partition in which a reader has missed an object, on any broker. It returns after a step
// that began after the call, or when ctx ends. The step outlasts ctx, so a later read gains from it. In a branch or a
// frozen partition, the step only takes an erasure's copy of the object, and a branch skips what the source has expired.
// Other partitions are left alone. missedEnd is the offset after the object's records.
func (f *Follower) Refresh(ctx context.Context, tp cluster.TopicPartition, missedEnd cluster.Offset) error {
	t, ok := f.cfg.Metadata.Image().TopicByID(tp.Topic)
	if !ok || !t.IsAttached() || t.Hold != cluster.NoHold {
		return nil
	}
	refreshed, err := f.queueRefresh(tp, t.AttachMode(), missedEnd)
	if err != nil {
		return err
	}
	select {
	case <-refreshed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *Follower) queueRefresh(
	tp cluster.TopicPartition, mode config.AttachMode, missedEnd cluster.Offset,
) (refreshed <-chan struct{}, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.ctx.Err(); err != nil {
		return nil, err
	}
	p := f.partitionLocked(tp)
	if p.refreshed != nil {
		p.missedEnds[missedEnd] = true
		return p.refreshed, nil
	}
	done := make(chan struct{})
	p.refreshed = done
	p.missedEnds = map[cluster.Offset]bool{missedEnd: true}
	f.done.Go(func() {
		defer close(done)
		p.stepping.Lock()
		defer p.stepping.Unlock()
		f.mu.Lock()
		p.refreshed = nil
		missedEnds := slices.Sorted(maps.Keys(p.missedEnds))
		f.mu.Unlock()
		if mode == config.AttachFollowed {
			f.stepAndRecord(f.ctx, tp, p)
			return
		}
		if mode == config.AttachBranch {
			f.skipExpired(f.ctx, tp, missedEnds[0])
		}
		for _, end := range missedEnds {
			f.followErasure(f.ctx, tp, end)
		}
	})
	return done, nil
}
