package location

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/internal/ratelimit"
	"strandline/metadata/image"
	"strandline/tiering/objstore"
)

// LeaseConfig.Interval is clamped to these bounds.
const (
	LeaseIntervalMin = 100 * time.Millisecond
	LeaseIntervalMax = 10 * time.Second
)

// A lease allows deletions for leaseValidIntervals after its last renewal began. A new
// process takes over after takeoverWaitIntervals without a renewal.
const (
	leaseValidIntervals   = 3
	takeoverWaitIntervals = 4
)

// releaseTimeout bounds the request that releases the claim at a clean shutdown.
const releaseTimeout = 2 * time.Second

// cancelledCallMax is how long a shutdown waits for a cancelled call to the store to return.
const cancelledCallMax = 250 * time.Millisecond

// LeaseConfig configures the periodic claim renewal, which ensures that only one process per broker deletes in the
// store (O2).
type LeaseConfig struct {
	// Interval is the time between renewals, each of which costs one small PUT and one LIST. Zero disables the lease,
	// for programs that only read.
	Interval time.Duration
	Broker   int32
	// Load and Save read and write the encoded claimRecord on this broker's disk. Load returns nil if no record
	// exists. Save must make the record durable before it returns.
	Load func() ([]byte, error)
	Save func([]byte) error
	// Point returns Claim.Metadata. It may be nil.
	Point func() image.HistoryPoint
	// AwaitRestoreCheck returns nil once the earlier claim may be superseded (O6). It may be nil.
	AwaitRestoreCheck func(context.Context) *hold.Hold
}

type leaseState int8

const (
	leaseUnknown leaseState = iota
	leaseWatching
	leaseHeld
	leaseLost
	leaseEnded
)

// lease is this process's claim to the object store, which it must keep renewing.
type lease struct {
	cfg         LeaseConfig
	incarnation string
	stepLock    chan struct{} // serialises acquiring, renewing and releasing the claim
	cancel      context.CancelFunc
	done        sync.WaitGroup
	lost        chan struct{} // closed once lostErr is set
	failed      chan struct{} // signalled by a renewal that fails

	// Only the goroutine that holds stepLock uses these fields.
	mine  Claim
	watch claimWatch

	mu              sync.Mutex
	state           leaseState
	lostErr         error
	firstAttempt    time.Time // when this process first tried to get the claim
	renewed         time.Time // when the last renewal that succeeded began
	deleteNotBefore time.Time
	// failures counts consecutive failed renewals, and failure is the latest error.
	failures int
	failure  error
	warned   ratelimit.Log // limits the warnings of failed renewals, by remedy
}

func newLease(cfg LeaseConfig) *lease {
	if cfg.Interval > 0 {
		cfg.Interval = min(max(cfg.Interval, LeaseIntervalMin), LeaseIntervalMax)
	}
	return &lease{
		cfg:         cfg,
		incarnation: cluster.NewUUID().String(),
		stepLock:    make(chan struct{}, 1),
		lost:        make(chan struct{}),
		failed:      make(chan struct{}, 1),
		cancel:      func() {},
	}
}

func (l *lease) duration() time.Duration     { return leaseValidIntervals * l.cfg.Interval }
func (l *lease) takeoverWait() time.Duration { return takeoverWaitIntervals * l.cfg.Interval }

// ordinaryWaitMax is the longest that a start after a crash waits for the right to delete. It has one interval to find
// the earlier claim, one to notice its end, and the delay that acquireClaim may add.
func (l *lease) ordinaryWaitMax() time.Duration {
	return l.takeoverWait() + 2*l.cfg.Interval + l.duration()
}

// waitError returns the error of a process that has not had the right to delete yet; mu is held.
func (l *lease) waitError(now time.Time) error {
	waited := now.Sub(l.firstAttempt)
	if l.firstAttempt.IsZero() || waited <= l.ordinaryWaitMax() {
		return ErrAwaitsClaim
	}
	return fmt.Errorf("%w: it has waited over %v for its claim", ErrClaimUncertain, l.ordinaryWaitMax())
}

func (l *lease) currentState() leaseState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// Start claims the location and keeps renewing the claim, in the background. It does not wait for the store. A dormant
// Ownership begins with that once it wakes.
func (o *Ownership) Start() {
	if o.lease.cfg.Interval == 0 {
		return
	}
	var ctx context.Context
	ctx, o.lease.cancel = context.WithCancel(context.Background())
	o.lease.done.Go(func() {
		if !o.awaitUse(ctx) {
			return
		}
		ticker := time.NewTicker(o.lease.cfg.Interval)
		defer ticker.Stop()
		for {
			if err := o.renew(ctx); err != nil && ctx.Err() == nil {
				o.renewalFailed(err)
			}
			select {
			case <-ctx.Done():
				return
			case <-o.lease.lost:
				return
			case <-ticker.C:
			}
		}
	})
}

// Close stops the renewals and releases the claim, so the next start need not
// wait. Uploads and deletions must have stopped first. It gives up after two
// seconds, or when ctx ends.
func (o *Ownership) Close(ctx context.Context) error {
	o.lease.cancel()
	waiting, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	// A context cannot interrupt a store in a folder whose disk hangs. The goroutine then ends when the disk is back.
	released := make(chan struct{})
	go func() {
		defer close(released)
		o.release(waiting)
	}()
	select {
	case <-released:
	case <-waiting.Done():
		select {
		case <-released:
		case <-time.After(cancelledCallMax):
			o.cfg.Logger.Info(
				"the object store hangs, so its claim is not released; deletions will wait a little after the next start",
			)
		}
	}
	return nil
}

func (o *Ownership) release(ctx context.Context) {
	l := o.lease
	l.done.Wait()
	if l.currentState() != leaseHeld {
		return
	}
	select {
	case l.stepLock <- struct{}{}:
		defer func() { <-l.stepLock }()
	case <-ctx.Done():
		return
	}
	// End the lease before releasing the claim. A successor that finds a released claim deletes at once, so MayDelete
	// must already fail here (O2).
	l.mu.Lock()
	l.state = leaseEnded
	l.mu.Unlock()
	l.mine.Released = true
	if err := o.putClaim(ctx, &l.mine, false); err != nil {
		o.cfg.Logger.Info(
			"the object store could not be told that this broker stops; deletions will wait a little after the next start",
			"error", err)
	}
}

// Lost returns a channel that is closed when another process is found to hold the claim to the location
// (ErrClaimedByDiskCopy).
func (o *Ownership) Lost() <-chan struct{} { return o.lease.lost }

// MayDelete returns nil if this process holds a valid claim, and so may delete objects and write manifests. Otherwise
// it returns ErrClaimUncertain or ErrClaimedByDiskCopy. It does not contact the store.
func (o *Ownership) MayDelete() error {
	_, err := o.lease.remaining(time.Now())
	return err
}

// AwaitsTakeover reports whether this process waits for the claim of an earlier one to run out, as after a crash.
func (o *Ownership) AwaitsTakeover() bool { return o.lease.currentState() == leaseWatching }

// age returns the time since the last renewal; mu is held. It goes by the wall clock
// too, because the monotonic clock stands still while a machine sleeps.
func (l *lease) age(now time.Time) time.Duration {
	return max(now.Sub(l.renewed), now.Round(0).Sub(l.renewed.Round(0)))
}

// remaining returns how long the lease is good for.
func (l *lease) remaining(now time.Time) (time.Duration, error) {
	if l.cfg.Interval == 0 {
		return 0, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	age := l.age(now)
	switch {
	case l.state == leaseLost:
		return 0, l.lostErr
	case l.failure != nil && (l.state != leaseHeld || age >= l.duration()):
		return 0, l.failure
	case l.state != leaseHeld || now.Before(l.deleteNotBefore):
		return 0, l.waitError(now)
	case age >= l.duration():
		return 0, fmt.Errorf("%w: its claim was not renewed for %v", ErrClaimUncertain, age.Round(time.Millisecond))
	}
	return l.duration() - age, nil
}

// Delete deletes objects as Store.Delete does, while MayDelete is nil. Requests
// in flight are cancelled when the lease ends.
func (o *Ownership) Delete(ctx context.Context, keys ...string) error {
	return o.WhileOwner(ctx, func(ctx context.Context) error { return o.cfg.Store.Delete(ctx, keys...) })
}

// WhileOwner calls f with a context that ends when MayDelete fails.
func (o *Ownership) WhileOwner(ctx context.Context, f func(ctx context.Context) error) error {
	left, err := o.lease.remaining(time.Now())
	if err != nil || left == 0 { // left is 0 if leases are off, and then ownership never expires
		if err == nil {
			err = f(ctx)
		}
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := make(chan struct{})
	var guard sync.WaitGroup
	guard.Go(func() {
		timer := time.NewTimer(left)
		defer timer.Stop()
		for {
			select {
			case <-stop:
				return
			case <-o.lease.lost:
			case <-timer.C:
			}
			left, err := o.lease.remaining(time.Now())
			if err != nil {
				cancel(err)
				return
			}
			timer.Reset(left)
		}
	})
	err = f(ctx)
	close(stop)
	guard.Wait()
	if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err)
	}
	return err
}

// checkLease fails if another process holds the location. Uploads continue until
// that is certain, because an unreferenced object is harmless.
func (o *Ownership) checkLease(ctx context.Context, location string) error {
	l := o.lease
	if l.cfg.Interval > 0 && l.currentState() == leaseUnknown {
		if err := o.acquireOrRenewLease(ctx, location); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lostErr
}

// renew checks the store's owner, and then acquires or extends this process's claim.
func (o *Ownership) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, max(o.lease.duration(), time.Second))
	defer cancel()
	layout, err := o.checkOwner(ctx)
	if err != nil {
		return err
	}
	return o.acquireOrRenewLease(ctx, layout.Location)
}

func (o *Ownership) acquireOrRenewLease(ctx context.Context, location string) error {
	l := o.lease
	select {
	case l.stepLock <- struct{}{}:
		defer func() { <-l.stepLock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	l.mu.Lock()
	l.firstAttempt = cmp.Or(l.firstAttempt, time.Now())
	l.mu.Unlock()
	var err error
	switch l.currentState() {
	case leaseUnknown, leaseWatching:
		err = o.evaluateClaims(ctx, location)
	case leaseHeld:
		err = o.extendClaim(ctx)
	}
	if err == nil {
		o.recordRenewalSuccess()
	}
	return err
}

// evaluateClaims reads this broker's highest-numbered claim and decides whether to supersede it, wait or give up. A PUT
// can succeed without a response, so that claim may be this process's own, or a delayed write from an earlier process.
func (o *Ownership) evaluateClaims(ctx context.Context, location string) error {
	l := o.lease
	record, err := o.loadClaimRecord()
	if err != nil {
		return err
	}
	last, err := o.lastClaim(ctx, "")
	if err != nil {
		return err
	}
	if l.cfg.AwaitRestoreCheck != nil {
		if h := l.cfg.AwaitRestoreCheck(ctx); h != nil {
			return h.Err()
		}
	}
	known, watching := record.Incarnations[location], l.currentState() == leaseWatching
	v := classifyLatestClaim(last, known)
	if last != nil && (last.Incarnation == l.incarnation || (watching && !last.same(l.watch.seen))) {
		return o.handleNewClaim(ctx, *last, known)
	}
	if watching {
		v = l.watch.observe(last, time.Now(), l.takeoverWait())
	}
	switch {
	// The watched claim has vanished. Continue from it, and delay deletions, because its process may still rely on it.
	case v == claimFree && last == nil && watching:
		return o.acquireClaim(ctx, location, record, &l.watch.seen, l.duration())
	case v == claimFree && last == nil && slices.ContainsFunc(known, func(s string) bool { return s != l.incarnation }):
		// The store was emptied. Delay deletions by one lease duration, as another process may still rely on its claim.
		return o.acquireClaim(ctx, location, record, nil, l.duration())
	case v == claimFree:
		return o.acquireClaim(ctx, location, record, last, 0)
	case v != claimMayBeLive:
		o.loseLease(v, last)
	case !watching:
		o.startWatching(*last)
	}
	return nil
}

// handleNewClaim handles a claim that appeared after this process first looked.
func (o *Ownership) handleNewClaim(ctx context.Context, c Claim, knownIncarnations []string) error {
	l := o.lease
	switch {
	case c.Incarnation == l.incarnation:
		// This process wrote the claim at an unknown time, so treat it as expired until it is renewed. Delay
		// deletions by one lease duration, so that the previous holder can notice the new claim.
		l.mine = c
		now := time.Now()
		l.mu.Lock()
		l.state = leaseHeld
		l.renewed = now.Add(-l.duration())
		l.deleteNotBefore = now.Add(l.duration())
		l.mu.Unlock()
		return o.extendClaim(ctx)
	case slices.Contains(knownIncarnations, c.Incarnation):
		o.startWatching(c)
	default:
		o.loseLease(claimTakenOver, &c)
	}
	return nil
}

func (o *Ownership) startWatching(c Claim) {
	l, now := o.lease, time.Now()
	l.watch = claimWatch{seen: c, since: now, beganMs: now.UnixMilli()}
	o.setState(leaseWatching)
	const message = "the process that used the object store before has not said that it stopped; nothing is deleted there until it has been silent for a while"
	o.cfg.Logger.Info(message, "store", o.cfg.Store.Location(), "claim", c.Number, "incarnation", c.Incarnation,
		"wait", l.takeoverWait())
}

// acquireClaim writes a claim that supersedes before, which may be nil. Deletions then
// wait for deleteDelay.
func (o *Ownership) acquireClaim(
	ctx context.Context, location string, record claimRecord, before *Claim, deleteDelay time.Duration,
) error {
	l := o.lease
	number := uint64(1)
	if before != nil {
		number = before.Number + 1
		// If the put fails, the next attempt finds the old claim again and must recognise its process.
		record = record.withIncarnation(location, before.Incarnation)
	}
	b, err := json.Marshal(record.withIncarnation(location, l.incarnation))
	if err != nil {
		return err
	}
	// Record this process on disk before its claim can reach the store. After a crash in between, the next start would
	// find a claim of an unknown process, take it for a copy of the disks, and refuse the store.
	if l.cfg.Save != nil {
		if err := l.cfg.Save(b); err != nil {
			return fmt.Errorf("record the claim to the object store: %w", err)
		}
	}
	// The lease counts from before the request. A successor's wait can begin as soon as the claim is stored, so a slow
	// response must not lengthen the lease (O2).
	began := time.Now()
	claim := Claim{Number: number, Incarnation: l.incarnation}
	if err := o.putClaim(ctx, &claim, true); err != nil {
		if !errors.Is(err, objstore.ErrExists) {
			return err
		}
		// The claim that exists may be this process's own, from a PUT whose response was lost. So read it before giving up.
		last, rerr := o.readClaim(ctx, o.claimKey(number))
		if rerr != nil {
			return rerr
		}
		return o.handleNewClaim(ctx, last, record.Incarnations[location])
	}
	// If the previous holder renewed its claim meanwhile, delay deletions: it will only see the new claim at its next
	// renewal.
	if before != nil && !before.Released && deleteDelay == 0 {
		again, err := o.readClaim(ctx, o.claimKey(before.Number))
		if err != nil || again.Renewals != before.Renewals {
			deleteDelay = l.duration()
		}
	}
	l.mine = claim
	now := time.Now()
	l.mu.Lock()
	l.state = leaseHeld
	l.renewed = began
	l.deleteNotBefore = now.Add(deleteDelay)
	l.mu.Unlock()
	o.cfg.Logger.Debug("the object store is claimed by this process", "claim", number, "incarnation", l.incarnation)
	return nil
}

// extendClaim renews the claim and sees whether it still is the highest.
func (o *Ownership) extendClaim(ctx context.Context) error {
	l := o.lease
	began := time.Now()
	l.mine.Renewals++
	// Write first, then look for a higher claim. A successor writes its claim, and then reads this one again. So either
	// this process sees the successor, or the successor sees this renewal and delays its deletions (O2).
	if err := o.putClaim(ctx, &l.mine, false); err != nil {
		return err
	}
	higher, err := o.lastClaim(ctx, o.claimKey(l.mine.Number))
	if err != nil {
		return err
	}
	if higher != nil && !higher.same(l.mine) {
		o.loseLease(claimTakenOver, higher)
		return nil
	}
	if l.mine.Renewals == 1 {
		o.dropOldClaims(ctx)
	}
	// Extend the lease only after the listing. The PUT succeeds for a superseded claim too, so it proves nothing alone.
	l.mu.Lock()
	l.renewed = began
	l.mu.Unlock()
	return nil
}

// claimsKept is how many old claims are kept for diagnosis.
const claimsKept = 16

// dropOldClaims deletes claims that ended long ago, and only logs a failure.
func (o *Ownership) dropOldClaims(ctx context.Context) {
	if o.lease.mine.Number <= claimsKept {
		return
	}
	first := o.claimKey(o.lease.mine.Number - claimsKept)
	var old []string
	for info, err := range o.cfg.Store.List(ctx, o.claimPrefix(), "") {
		if err != nil {
			return
		}
		if info.Key >= first || len(old) == claimsKept {
			break
		}
		old = append(old, info.Key)
	}
	if len(old) == 0 {
		return
	}
	if err := o.Delete(ctx, old...); err != nil {
		o.cfg.Logger.Debug("old claims to the object store were not deleted", "error", err)
	}
}

func (o *Ownership) setState(s leaseState) {
	o.lease.mu.Lock()
	o.lease.state = s
	o.lease.mu.Unlock()
}

// loseLease stops using the location until an operator intervenes. No other function
// logs the loss.
func (o *Ownership) loseLease(v claimDecision, other *Claim) {
	l, where := o.lease, o.cfg.Store.Location()
	how := "was taken over"
	if v == claimLive {
		how = "is in use"
	}
	err := fmt.Errorf(
		"%w: %s of cluster %s %s by another process of broker %d (claim %d, incarnation %s); nothing is uploaded or deleted by this one",
		ErrClaimedByDiskCopy,
		where,
		o.cfg.ClusterID,
		how,
		l.cfg.Broker,
		other.Number,
		other.Incarnation,
	)
	recovered := other.ClusterID != o.cfg.ClusterID
	if recovered {
		err = fmt.Errorf("%w: cluster %s has recovered from %s; nothing is uploaded or deleted by this broker",
			ErrOwnedByOtherCluster, other.ClusterID, where)
	}
	l.mu.Lock()
	l.state, l.lostErr = leaseLost, err
	l.mu.Unlock()
	close(l.lost)
	if recovered {
		o.cfg.Logger.Error(err.Error(), "remedy", remedyStopReplacedCluster)
		return
	}
	const message = "a copy of this broker's disks seems to run beside it, or to have run since it stopped, on the same object store: this broker uploads and deletes nothing there until it is started again"
	const remedy = "keep one of the two: stop the other for good; if this one is kept, stop it too, remove remote-claim.json from its metadata.log.dir and start it again. " +
		"If a whole cluster was restored from a backup, do that on every broker, and then run `strandline tier recover --execute`"
	o.cfg.Logger.Error(message,
		"cluster.id", o.cfg.ClusterID, "node.id", l.cfg.Broker, "store", where, "claim", other.Number,
		"incarnation", other.Incarnation, "remedy", remedy)
}

func (o *Ownership) loadClaimRecord() (claimRecord, error) {
	var b []byte
	if o.lease.cfg.Load != nil {
		var err error
		if b, err = o.lease.cfg.Load(); err != nil {
			return claimRecord{}, err
		}
	}
	r, err := decodeClaimRecord(b)
	if err != nil {
		return r, fmt.Errorf("the record of claims to the object store (remote-claim.json in metadata.log.dir): %w", err)
	}
	return r, nil
}

// StoreTime returns a lower bound on the store's current time: the modification time of this broker's latest claim
// object. If the lease is disabled, it returns the local time.
func (o *Ownership) StoreTime(ctx context.Context) (reached time.Time, _ error) {
	if o.lease.cfg.Interval == 0 {
		return time.Now(), nil
	}
	for info, err := range o.cfg.Store.List(ctx, o.claimPrefix(), "") {
		if err != nil {
			return time.Time{}, err
		}
		reached = info.Modified // the latest claim is listed last
	}
	return reached, nil
}

func (o *Ownership) claimPrefix() string { return o.claimPrefixOf(o.lease.cfg.Broker) }

func (o *Ownership) claimPrefixOf(broker int32) string {
	return o.cfg.Store.Location().Key(ownerFolder, fmt.Sprintf("broker-%d", broker)) + "/"
}

func (o *Ownership) claimKey(number uint64) string {
	return fmt.Sprintf("%s%020d", o.claimPrefix(), number)
}

// lastClaim returns this broker's highest-numbered claim whose key sorts after the given key, or nil if there is none.
func (o *Ownership) lastClaim(ctx context.Context, after string) (*Claim, error) {
	key, prefix := "", o.claimPrefix()
	for info, err := range o.cfg.Store.List(ctx, prefix, after) {
		if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(info.Key, prefix)
		if _, err := strconv.ParseUint(name, 10, 64); err == nil && len(name) == 20 {
			key = info.Key
		}
	}
	if key == "" {
		return nil, nil
	}
	c, err := o.readClaim(ctx, key)
	return &c, err
}

func (o *Ownership) putClaim(ctx context.Context, c *Claim, ifAbsent bool) error {
	c.Broker, c.IntervalMs = o.lease.cfg.Broker, o.lease.cfg.Interval.Milliseconds()
	if point := o.lease.cfg.Point; point != nil {
		c.Metadata = point()
	}
	return o.writeClaim(ctx, c, ifAbsent)
}

func (o *Ownership) writeClaim(ctx context.Context, c *Claim, ifAbsent bool) error {
	c.Format = formatVersion
	c.ClusterID = o.cfg.ClusterID
	c.RenewedMs = time.Now().UnixMilli()
	b, err := json.Marshal(c)
	if err != nil {
		return err
	}
	_, err = o.cfg.Store.Put(ctx, fmt.Sprintf("%s%020d", o.claimPrefixOf(c.Broker), c.Number), objstore.NewBytesBody(b),
		objstore.PutOptions{
			IfAbsent:    ifAbsent,
			CRC32C:      objstore.CRC32C(b),
			HasCRC:      true,
			ContentType: "application/json",
		})
	return err
}
