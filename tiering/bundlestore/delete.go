package bundlestore

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

const (
	// While bundles exist, they are listed so many times within their retention.
	passesPerRetention = 10
	passEveryMin       = 500 * time.Millisecond
	// idleEveryMin bounds the listings of an idle cluster with a short retention.
	idleEveryMin = 10 * time.Second
	// claimCheckEvery is how often a broker without its claim checks for it. That sends no request.
	claimCheckEvery = time.Second
	// stampPrecision is the coarsest unit of a store's modification times.
	stampPrecision = time.Second
	deleteBatch    = 1000
)

// bundleName matches a key after its prefix. Other objects there are not deleted.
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
	// Used reports whether the cluster may have had a bucket topic. Until then, each broker
	// only deletes what it finds after its start, such as the bundles of a recovered cluster.
	Used func() bool
	// Responsible reports whether this broker is the one that deletes.
	Responsible func() bool
	// Confirm returns why the other brokers forbid a deletion now, or nil.
	Confirm func(context.Context) error
}

// deleter deletes bundles by their age alone (B10). Only its goroutine uses it.
type deleter struct {
	DeleterConfig
	s       *Store
	clock   storeClock
	listed  time.Time // when the last pass began that found no bundle; zero after any other pass
	uses    uint64    // Store.uses at that time
	failing bool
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
	every := max(d.s.cfg.Settings.Retention/passesPerRetention, passEveryMin)
	for wait := min(every, claimCheckEvery); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		switch wait = every; {
		case !d.due():
		case d.Claim.MayDelete() != nil:
			wait = min(every, claimCheckEvery)
		case !d.Used() || d.Responsible():
			err := d.pass(ctx)
			if err != nil && !d.failing && ctx.Err() == nil {
				d.s.cfg.Logger.Warn("old bundles cannot be deleted; the broker keeps trying", "error", err)
			}
			d.failing = err != nil
		}
	}
}

// due reports whether the store may hold bundles. Brokers write some that this one never
// reads, so even an idle one lists now and then.
func (d *deleter) due() bool {
	return d.listed.IsZero() || d.uses != d.s.uses.Load() ||
		d.Used() && time.Since(d.listed) >= max(d.s.cfg.Settings.Retention, idleEveryMin)
}

// pass lists the bundles and deletes the old ones.
func (d *deleter) pass(ctx context.Context) error {
	store, age := d.s.cfg.Store, d.s.cfg.Settings.Retention+stampPrecision
	prefix, began := manifest.BundlePrefix(store.Location()), time.Now()
	d.listed, d.uses = time.Time{}, d.s.uses.Load()
	var old []objstore.Info
	var newest time.Time
	kept := false
	for info, err := range store.List(ctx, prefix, "") {
		if err != nil {
			return err
		}
		if !bundleName.MatchString(strings.TrimPrefix(info.Key, prefix)) {
			continue
		}
		if len(d.clock) == 0 {
			reached, err := d.Claim.StoreTime(ctx)
			if err != nil {
				return err
			}
			d.clock.saw(reached, time.Now())
		}
		if d.clock.reached(began).Sub(info.Modified) < age {
			if kept = true; info.Modified.After(newest) {
				newest = info.Modified
			}
		} else if old = append(old, info); len(old) == deleteBatch {
			if err := d.delete(ctx, old); err != nil {
				return err
			}
			old = old[:0]
		}
	}
	if kept {
		d.clock.saw(newest, time.Now())
	}
	err := d.delete(ctx, old)
	if d.clock.forget(began, age); err == nil && !kept {
		d.listed, d.clock = began, nil
	}
	return err
}

func (d *deleter) delete(ctx context.Context, old []objstore.Info) error {
	if len(old) == 0 {
		return nil
	}
	keys, bytes := make([]string, len(old)), int64(0)
	for i, info := range old {
		keys[i], bytes = info.Key, bytes+info.Bytes
	}
	err := d.Confirm(ctx)
	if err == nil {
		err = d.Claim.WhileOwner(ctx, func(ctx context.Context) error { return d.s.cfg.Store.Delete(ctx, keys...) })
	}
	d.s.cfg.Metrics.count(objstore.VerbDelete, len(keys), bytes, err)
	return err
}

// storeClock bounds the store's time from below. It adds local durations to the store's own
// stamps, so no broker's wall clock affects a bundle's age (U5).
type storeClock []sighting

type sighting struct{ stamp, at time.Time }

// saw notes that the store's clock had reached stamp at a local time.
func (c *storeClock) saw(stamp, at time.Time) { *c = append(*c, sighting{stamp, at}) }

func (c storeClock) reached(now time.Time) (latest time.Time) {
	for _, s := range c {
		if t := s.stamp.Add(now.Sub(s.at)); t.After(latest) {
			latest = t
		}
	}
	return latest
}

// forget drops the sightings of expired objects. So a stamp from the future shortens
// the life of bundles for one retention only.
func (c *storeClock) forget(now time.Time, age time.Duration) {
	*c = slices.DeleteFunc(*c, func(s sighting) bool { return now.Sub(s.at) >= age })
}
