package bundlestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"strandline/internal/chans"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

const (
	// While bundles exist, they are listed this many times within their retention.
	deletionPassesPerRetention = 10
	deletionPassIntervalMin    = 500 * time.Millisecond
	// idleListIntervalMin is the minimum time between bundle listings in an idle cluster, however short the retention is.
	idleListIntervalMin = 10 * time.Second
	// claimCheckEvery is how often a broker without the right to delete checks for it. That sends no request.
	claimCheckEvery = time.Second
	// modTimePrecision is the coarsest unit of a store's modification times.
	modTimePrecision = time.Second
	deleteBatch      = 1000
	// fullListingInterval is how often a listing includes the per-minute prefixes that were already emptied.
	fullListingInterval = 24 * time.Hour
	// deletionErrorDelay is how long deletion must fail before DeletionError says so.
	deletionErrorDelay = 10 * time.Second
)

var errRecoveryBegan = errors.New("a recovery began during the listing")

// bundleName matches a bundle's object key without the bundle prefix. Objects that do not match are never deleted.
var bundleName = regexp.MustCompile(`^\d{8}T\d{4}/\d+-[0-9a-f]{16}-\d{10,}$`)

// Claim is this broker's right to delete in the store. location.Ownership implements it.
type Claim interface {
	MayDelete() error
	WhileOwner(ctx context.Context, f func(context.Context) error) error
	StoreTime(ctx context.Context) (time.Time, error)
}

// DeleterConfig configures the deletion of old bundles.
type DeleterConfig struct {
	Claim Claim
	// Used reports whether the cluster has had a bucket topic since this broker started. While it is false, the broker
	// deletes only the bundles that it finds at start-up, such as those left by a recovered cluster.
	Used func() bool
	// Responsible reports whether this broker is the one that deletes.
	Responsible func() bool
	// Confirm checks with the other brokers, and returns an error if deleting is currently not allowed.
	Confirm func(context.Context) error
	// Recovering reports whether a recovery is needed, runs, or waits for `tier resume` (U6).
	// It must be up to date after Confirm.
	Recovering func() bool
}

// deleter deletes bundles by their age alone (forward B10). Only its goroutine uses it.
type deleter struct {
	DeleterConfig
	s       *Store
	clock   storeClock
	listed  time.Time // when the last pass began that found no bundle; zero after any other pass
	uses    uint64    // the value of Store.uses when listed was set
	failing time.Time // since when every pass has failed; zero after a success
	found   bool      // bundles were listed or used since the store was last seen without any
	// from is the minute at which listings start, in Unix minutes; 0 lists everything. In a
	// bucket with versioning, the minutes before it are full of delete markers.
	from      int64
	listedAll time.Time
	// keepUntil is the store's time when this broker noticed a recovery; zero without one.
	keepUntil time.Time
}

// DeletionError returns why this broker keeps failing to delete expired bundles, or nil.
func (s *Store) DeletionError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.deletionErr
}

// StartDeleter deletes old bundles in the background, until stop is called.
func (s *Store) StartDeleter(cfg DeleterConfig) (stop func()) {
	d := &deleter{DeleterConfig: cfg, s: s}
	ctx, cancel := context.WithCancel(s.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		d.run(ctx)
	}()
	return func() {
		cancel()
		<-done
	}
}

func (d *deleter) run(ctx context.Context) {
	every := max(d.s.cfg.Settings.Retention/deletionPassesPerRetention, deletionPassIntervalMin)
	for wait := min(every, claimCheckEvery); ; {
		if !chans.Sleep(ctx, wait) {
			return
		}
		switch wait = every; {
		case !d.listingDue():
		case d.Claim.MayDelete() != nil:
			wait = min(every, claimCheckEvery)
			d.reportOutcome(nil) // another broker takes over, or the claim's failure is reported
		case !d.Used() || d.Responsible():
			if err := d.deleteExpired(ctx); ctx.Err() == nil && !errors.Is(err, errRecoveryBegan) {
				d.reportOutcome(err)
			}
		default:
			d.from, d.keepUntil = 0, time.Time{}
			d.reportOutcome(nil)
		}
	}
}

// reportOutcome logs the first of a series of failures, and sets DeletionError if they last.
func (d *deleter) reportOutcome(err error) {
	var lasting error
	switch {
	case err == nil:
		d.failing = time.Time{}
	case d.failing.IsZero():
		d.failing = time.Now()
		d.s.cfg.Logger.Warn("old bundles cannot be deleted; the broker keeps trying", "error", err)
	case d.found && time.Since(d.failing) >= deletionErrorDelay:
		lasting = fmt.Errorf(
			"old bundles cannot be deleted, so erased records may stay in the store; the brokers must be able to list and delete under bundles/: %w",
			err,
		)
	}
	d.s.mu.Lock()
	defer d.s.mu.Unlock()
	d.s.deletionErr = lasting
}

// listingDue reports whether it is time to list the bundles in the store. Even an idle broker lists them
// occasionally, because other brokers write bundles that it never reads.
func (d *deleter) listingDue() bool {
	return d.listed.IsZero() || d.uses != d.s.uses.Load() ||
		(d.Used() && time.Since(d.listed) >= max(d.s.cfg.Settings.Retention, idleListIntervalMin))
}

// listingStart returns the minute at which the next listing starts.
func (d *deleter) listingStart() int64 {
	d.s.mu.Lock()
	d.from, d.s.oldestUsed = min(d.from, d.s.oldestUsed), math.MaxInt64
	d.s.mu.Unlock()
	if d.from == 0 || time.Since(d.listedAll) >= fullListingInterval {
		d.from, d.listedAll = 0, time.Now()
	}
	return d.from
}

// protectBundlesDuringRecovery sets keepUntil during a recovery, so that older bundles are not deleted, and clears it
// after.
func (d *deleter) protectBundlesDuringRecovery(ctx context.Context) (err error) {
	if !d.Recovering() {
		d.keepUntil = time.Time{}
	} else if d.keepUntil.IsZero() {
		d.keepUntil, err = d.Claim.StoreTime(ctx)
	}
	return err
}

// deleteExpired lists the bundles and deletes the old ones.
func (d *deleter) deleteExpired(ctx context.Context) error {
	store, age := d.s.cfg.Store, d.s.cfg.Settings.Retention+modTimePrecision
	prefix, began := manifest.BundlePrefix(store.Location()), time.Now()
	uses := d.s.uses.Load()
	d.found = d.found || uses != d.uses
	d.listed = time.Time{}
	d.uses = uses
	if err := d.protectBundlesDuringRecovery(ctx); err != nil {
		return err
	}
	// List the key prefixes of recent minutes again next time: a slow PUT or a lagging clock may still add bundles there.
	next := d.s.cfg.Now().Add(-max(age, time.Minute)-d.s.cfg.Settings.Timeout).Unix() / 60
	var old []objstore.Info
	var newest time.Time
	var undeleted error // the error of a batch whose remaining bundles do not hold up the later ones
	kept := false
	for info, err := range d.s.listFrom(ctx, prefix, d.listingStart()) {
		if err != nil {
			return err
		}
		if !bundleName.MatchString(strings.TrimPrefix(info.Key, prefix)) {
			continue
		}
		d.found = true
		if minute, err := time.Parse(minuteLayout, info.Key[len(prefix):][:len(minuteLayout)]); err == nil {
			next = min(next, withPrefix(minute.Unix()/60, 0))
		}
		if !d.keepUntil.IsZero() && !info.Modified.After(d.keepUntil) {
			kept = true
			continue
		}
		if len(d.clock) == 0 {
			reached, err := d.Claim.StoreTime(ctx)
			if err != nil {
				return err
			}
			d.clock.addSample(reached, time.Now())
		}
		if d.clock.lowerBound(began).Sub(info.Modified) < age {
			kept = true
			if info.Modified.After(newest) {
				newest = info.Modified
			}
		} else if old = append(old, info); len(old) == deleteBatch {
			err := d.delete(ctx, old)
			if !objstore.MayDeleteMore(err) {
				return err
			}
			undeleted = cmp.Or(undeleted, err)
			old = old[:0]
		}
	}
	if !newest.IsZero() {
		d.clock.addSample(newest, time.Now())
	}
	err := cmp.Or(d.delete(ctx, old), undeleted)
	d.found = kept || err != nil
	if err == nil && d.Used() {
		d.from = next
	}
	d.clock.dropOldSamples(began, age)
	if err == nil && !kept {
		d.listed, d.clock = began, nil
	}
	return err
}

func (d *deleter) delete(ctx context.Context, old []objstore.Info) error {
	if len(old) == 0 {
		return nil
	}
	keys := make([]string, len(old))
	sizes := make(map[string]int64, len(old))
	for i, info := range old {
		keys[i] = info.Key
		sizes[info.Key] = info.Bytes
	}
	err := d.Confirm(ctx)
	if d.keepUntil.IsZero() && d.Recovering() {
		return errRecoveryBegan
	}
	if err == nil {
		err = d.Claim.WhileOwner(ctx, func(ctx context.Context) error { return d.s.cfg.Store.Delete(ctx, keys...) })
	}
	deleted := objstore.DeletedKeys(keys, err)
	var bytes int64
	for _, key := range deleted {
		bytes += sizes[key]
	}
	d.s.cfg.Metrics.count(objstore.VerbDelete, len(deleted), bytes, nil)
	d.s.cfg.Metrics.count(objstore.VerbDelete, len(keys)-len(deleted), 0, err)
	return err
}

// storeClock estimates a lower bound of the object store's current time, by adding locally elapsed time to
// timestamps from the store. A bundle's age thus does not depend on any broker's wall clock (U5).
type storeClock []clockSample

type clockSample struct{ stamp, at time.Time }

// addSample notes that the store's clock had reached stamp at a local time.
func (c *storeClock) addSample(storeTime, at time.Time) { *c = append(*c, clockSample{storeTime, at}) }

func (c storeClock) lowerBound(now time.Time) (latest time.Time) {
	for _, s := range c {
		if t := s.stamp.Add(now.Sub(s.at)); t.After(latest) {
			latest = t
		}
	}
	return latest
}

// dropOldSamples drops the samples taken at least age ago. A wrong timestamp from the future can therefore make
// bundles expire early for at most one retention period.
func (c *storeClock) dropOldSamples(now time.Time, age time.Duration) {
	*c = slices.DeleteFunc(*c, func(s clockSample) bool { return now.Sub(s.at) >= age })
}
