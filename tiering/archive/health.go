package archive

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"strandline/internal/chans"
	"strandline/internal/event"
	"strandline/internal/hold"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
)

// uploadFailureTTL is how long the store counts as failing after the most recent
// upload has failed.
const uploadFailureTTL = time.Minute

// storeHealth tracks whether the object store is usable. It probes the store periodically, and immediately
// when an upload or a lease renewal fails. Renewals run continuously, so even an idle broker notices an
// outage. monitor.go adds the observations of objstore.Guard.
type storeHealth struct {
	ownership     *location.Ownership
	store         objstore.Store
	probeInterval time.Duration
	logger        *slog.Logger
	recovered     func()
	readFailures  func() int64
	probeNow      chan struct{}
	guard         *objstore.Guard // the same value as store; nil if store is not a Guard
	usable        chan struct{}   // signalled by a probe that succeeds

	mu       sync.Mutex
	probed   bool
	probeErr error
	putErr   error
	putAt    time.Time
	lastErr  error
	lastAt   time.Time
	lastHold *hold.Hold // lastErr as a hold; made once, because a status asks for it for each replica
	down     bool       // the last log line reported the store as unusable
	hanging  bool
	logged   objstore.Traits
}

func newStoreHealth(cfg Config, onRecovered func()) *storeHealth {
	h := &storeHealth{
		ownership:     cfg.Ownership,
		store:         cfg.Store,
		probeInterval: cfg.ProbeInterval,
		logger:        cfg.Logger,
		recovered:     onRecovered,
		readFailures:  cfg.ReadFailures,
		probeNow:      make(chan struct{}, 1),
		usable:        make(chan struct{}, 1),
	}
	if guard, ok := cfg.Store.(*objstore.Guard); ok {
		h.guard, h.logged.Checksum = guard, guard.Traits().Checksum
	}
	return h
}

// Err returns the error of the last probe of the store, or nil.
func (h *storeHealth) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.probeErr
}

// uploadHold returns why the store is not usable. It returns nil also before the first outcome.
func (h *storeHealth) uploadHold() *hold.Hold {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.okLocked() {
		return nil
	}
	return h.lastHold
}

// run probes the object store periodically until ctx ends. It begins once the store is used, because a probe claims it.
func (h *storeHealth) run(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-h.ownership.Awake():
	}
	lost := h.ownership.Lost()
	for failures := 0; ; {
		_, err := h.ownership.Check(ctx)
		if err == nil {
			err = objstore.Probe(ctx, h.store)
		}
		if ctx.Err() != nil {
			return
		}
		h.recordProbe(err)
		wait := h.probeInterval
		if err != nil {
			wait = min(wait, retryBackoff(failures, nil))
			failures++
		} else {
			failures = 0
			chans.Signal(h.usable)
		}
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-timer.C:
		case <-h.probeNow:
			timer.Stop()
		case <-h.ownership.RenewalFailed():
			timer.Stop()
		case <-lost:
			timer.Stop()
			lost = nil
		}
	}
}

func (h *storeHealth) recordProbe(err error) {
	h.mu.Lock()
	back := h.probeErr != nil && err == nil
	h.probed, h.probeErr = true, err
	h.recordOutcomeLocked(err)
	h.mu.Unlock()
	if back {
		h.recovered()
	}
}

// ownershipCheckFailed counts as a failed probe. Only a probe ends that, so the first failure starts one. Otherwise an
// outage of a second would hold uploads back for the rest of probeInterval.
func (h *storeHealth) ownershipCheckFailed(err error) {
	first := h.Err() == nil
	h.recordProbe(err)
	if first {
		chans.Signal(h.probeNow)
	}
}

// putFailed records an upload that the store failed.
func (h *storeHealth) putFailed(err error) {
	h.mu.Lock()
	h.putErr, h.putAt = err, time.Now()
	h.recordOutcomeLocked(err)
	h.mu.Unlock()
	if objstore.IsRetriable(err) {
		chans.Signal(h.probeNow)
	}
}

func (h *storeHealth) putSucceeded() {
	h.mu.Lock()
	h.putErr = nil
	h.recordOutcomeLocked(nil)
	h.mu.Unlock()
}

func (h *storeHealth) okLocked() bool {
	awaitsFirstProbe := !h.probed && !h.ownership.Dormant()
	return !awaitsFirstProbe && !h.failsLocked()
}

func (h *storeHealth) failsLocked() bool {
	uploadFailedRecently := h.putErr != nil && time.Since(h.putAt) <= uploadFailureTTL
	return h.probeErr != nil || h.hanging || uploadFailedRecently
}

// recordOutcomeLocked keeps the last error, and logs when the store becomes unusable or usable again.
func (h *storeHealth) recordOutcomeLocked(err error) {
	if err != nil {
		h.lastErr, h.lastAt = err, time.Now()
		h.lastHold = location.HoldOf(err)
	}
	where := h.store.Location()
	switch ok := h.okLocked(); {
	case errors.Is(err, location.ErrClaimedByDiskCopy): // tiering/location has already logged this error
		h.down = true
	case err != nil && !h.down:
		h.down = true
		h.logger.Error("the object store cannot be used; uploads wait, as does all that needs its records",
			"endpoint", where.Endpoint, "bucket", where.Bucket, "prefix", where.Prefix,
			"error", err, "remedy", objstore.Remedy(err))
	case ok && h.down:
		h.down = false
		h.logger.Info("the object store can be used again", "endpoint", where.Endpoint, "bucket", where.Bucket,
			event.Key, event.Resolved)
	}
}
