package location

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// ErrOwnedByOtherCluster: the location belongs to another cluster, or was taken over.
var ErrOwnedByOtherCluster = errors.New("the store's location belongs to another cluster")

const (
	// formatVersion is the format of owner objects, claim objects and the claim record.
	formatVersion = 1
	ownerFolder   = "owner"
	// ownerObjectBytesMax bounds an owner object.
	ownerObjectBytesMax = 64 << 10
)

// Owner is the content of an owner object, which records in the store which cluster owns the location.
type Owner struct {
	Format     int    `json:"format"`
	ClusterID  string `json:"clusterId"`
	LocationID string `json:"locationId"`
	Generation uint64 `json:"generation"`
	CreatedMs  int64  `json:"createdMs"`
}

// DecodeOwner reads an owner object.
func DecodeOwner(key string, b []byte) (Owner, error) {
	var o Owner
	if err := json.Unmarshal(b, &o); err != nil {
		return Owner{}, &manifest.CorruptError{Key: key, Reason: "not an owner object: " + err.Error()}
	}
	switch {
	case o.Format > formatVersion:
		return Owner{}, fmt.Errorf("%q has format %d, this release knows %d: %w",
			key, o.Format, formatVersion, manifest.ErrVersion)
	case o.Format != formatVersion, o.ClusterID == "", o.Generation == 0, o.Generation > manifest.CounterMax,
		objstore.ValidateKey(o.LocationID) != nil, strings.Contains(o.LocationID, "/"):
		return Owner{}, &manifest.CorruptError{Key: key, Reason: "not an owner object"}
	}
	return o, nil
}

// OwnershipConfig configures an Ownership.
type OwnershipConfig struct {
	Store     objstore.Store
	ClusterID string
	// Expected returns the location id of the catalog's segments, or "" if there are none. If there are some, a store
	// without an owner object is assumed to have been emptied, and is claimed again under that id. Expected may be nil.
	Expected func() string
	// HoldIfEmpty answers Ownership.HoldIfEmpty. Nil: no store counts as unmounted.
	HoldIfEmpty func() *hold.Hold
	// LastWriter returns the cluster id and generation of a location's latest snapshot,
	// or the zero Owner if it has none. Nil: snapshots are not read.
	LastWriter func(context.Context, objstore.Store, manifest.Layout) (Owner, error)
	// Together is set if several brokers may try to create the store's first owner object concurrently.
	Together bool
	// Needed, if set, makes the Ownership begin dormant (O5). It reports whether the metadata depends on the store.
	Needed func() bool
	Logger *slog.Logger // nil: none
	// ValidFor is how long a check of the owner is cached. Default 30 seconds.
	ValidFor time.Duration
	Lease    LeaseConfig
}

// Ownership is a cluster's claim to a location, and a process's lease of it. Its
// methods may be called concurrently.
type Ownership struct {
	cfg   OwnershipConfig
	lease *lease
	// newLocation is the location id to assign if the store has no owner. All attempts use the same id, so that a
	// delayed PUT cannot change the location's id.
	newLocation string
	awake       chan struct{} // closed by wake
	wake        func()        // ends the dormant state; it may be called again

	mu        sync.Mutex
	owner     Owner // the store's owner as first read; zero until then
	foreign   error // ErrOwnedByOtherCluster if the last check found another owner
	checked   time.Time
	checkLock chan struct{} // serialises checks of the owner object
}

// NewOwnership returns an Ownership that has not contacted the store yet.
func NewOwnership(cfg OwnershipConfig) *Ownership {
	if cfg.ValidFor <= 0 {
		cfg.ValidFor = 30 * time.Second
	}
	if cfg.Expected == nil {
		cfg.Expected = func() string { return "" }
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	id := cluster.NewUUID()
	if cfg.Together {
		// Derive the same location id on all brokers, because some stores ignore If-None-Match and let every PUT succeed.
		where := cfg.Store.Location()
		sum := sha256.Sum256([]byte(cfg.ClusterID + "/" + where.Bucket + "/" + where.Prefix))
		copy(id[:], sum[:])
		id[0] &= 0x7f // the name must not start with a dash
	}
	o := &Ownership{
		cfg:         cfg,
		lease:       newLease(cfg.Lease),
		newLocation: id.String(),
		awake:       make(chan struct{}),
		checkLock:   make(chan struct{}, 1),
	}
	o.wake = sync.OnceFunc(func() { close(o.awake) })
	if cfg.Needed == nil {
		o.wake()
	}
	return o
}

// Location returns the location's id, and whether it is known yet.
func (o *Ownership) Location() (string, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.owner.LocationID, o.owner.LocationID != ""
}

// Check verifies that this process may upload to the location (O1, O2), and returns the location's key layout. It
// claims a location that has no owner. A recent successful check is cached. To delete objects, the caller must also
// check MayDelete.
func (o *Ownership) Check(ctx context.Context) (manifest.Layout, error) {
	o.wake()
	layout, err := o.checkOwner(ctx)
	if err != nil {
		return manifest.Layout{}, err
	}
	if err := o.checkLease(ctx, layout.Location); err != nil {
		return manifest.Layout{}, err
	}
	return layout, nil
}

// CheckDespiteFullStore is Check for a caller that makes room. It passes if the claim was free, and only a lack of room
// has kept this process from writing it.
func (o *Ownership) CheckDespiteFullStore(ctx context.Context) (manifest.Layout, error) {
	layout, err := o.checkOwner(ctx)
	if err != nil {
		return manifest.Layout{}, err
	}
	if err := o.checkLease(ctx, layout.Location); err != nil && !errors.Is(err, objstore.ErrFull) {
		return manifest.Layout{}, err
	}
	return layout, nil
}

// ForgetCheck makes the next Check read the owner object again, and so write it again if the store has lost it.
func (o *Ownership) ForgetCheck() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.checked = time.Time{}
}

// MayWrite is nil if the last check found that this process may upload (O1, O2). It does
// not ask the store.
func (o *Ownership) MayWrite() *hold.Hold {
	o.mu.Lock()
	err, known := o.foreign, o.owner.LocationID != ""
	o.mu.Unlock()
	if err == nil && !known {
		err = fmt.Errorf("%w yet", ErrClaimUncertain)
	}
	o.lease.mu.Lock()
	defer o.lease.mu.Unlock()
	return HoldOf(cmp.Or(o.lease.lostErr, err))
}

// HoldOf returns the hold that an error of Check or of the store puts on uploads. It returns nil for nil.
func HoldOf(err error) *hold.Hold {
	if known := hold.Of(err); known != nil || err == nil {
		return known
	}
	h := &hold.Hold{Pauses: []hold.Work{hold.Uploads}, Cause: err}
	reason := DescribeOutage(err)
	switch {
	case errors.Is(err, ErrOwnedByOtherCluster):
		h.Code = "store-has-another-owner"
		h.Remedy = "they go on once this cluster owns its store"
	case errors.Is(err, ErrClaimedByDiskCopy):
		h.Code = "store-is-claimed-by-a-copy"
		h.Remedy = "if that process has ended for good, stop this broker, remove remote-claim.json from its " +
			"metadata.log.dir, and start it again"
	case errors.Is(err, ErrClaimUncertain):
		h.Code = "store-is-not-claimed-yet"
		h.Remedy = "they go on once the store answers"
	default:
		h.Code = hold.StoreFails
		reason = reason.Within("the object store cannot be used: ", "")
		h.Remedy = "mend the store's fault, and uploads go on by themselves"
	}
	return h.Because(reason)
}

func (o *Ownership) checkOwner(ctx context.Context) (manifest.Layout, error) {
	select {
	case o.checkLock <- struct{}{}:
		defer func() { <-o.checkLock }()
	case <-ctx.Done():
		return manifest.Layout{}, ctx.Err()
	}
	o.mu.Lock()
	owner, fresh := o.owner, !o.checked.IsZero() && time.Since(o.checked) < o.cfg.ValidFor
	o.mu.Unlock()
	if !fresh || o.lease.lapsed() {
		now, err := o.readOrCreateOwner(ctx)
		if err == nil {
			err = o.validateOwner(owner, now)
		} else if !errors.Is(err, ErrOwnedByOtherCluster) {
			return manifest.Layout{}, err
		}
		o.mu.Lock()
		takenOver := o.foreign != nil && err == nil
		o.foreign = err
		if err == nil {
			o.owner, o.checked = now, time.Now()
		}
		o.mu.Unlock()
		if takenOver {
			// Otherwise the store's health would advise `tier recover` until the next renewal, after a recovery that worked.
			o.lease.signalRenewalEvent()
		}
		if err != nil {
			return manifest.Layout{}, err
		}
		owner = now
	}
	return manifest.Layout{Store: o.cfg.Store.Location(), Location: owner.LocationID}, nil
}

const remedyStopReplacedCluster = "stop this cluster, and send its clients to the other"

func (o *Ownership) validateOwner(before, now Owner) error {
	where := o.cfg.Store.Location()
	// The advice to recover would take the store back from the cluster that has replaced this one.
	if now.ClusterID != o.cfg.ClusterID && before.Generation != 0 && now.Generation > before.Generation {
		return fmt.Errorf("%w: cluster %s has recovered from %s; %s",
			ErrOwnedByOtherCluster, now.ClusterID, where, remedyStopReplacedCluster)
	}
	if now.ClusterID != o.cfg.ClusterID {
		return fmt.Errorf(
			"%w: %s was claimed by cluster %s and holds its data, this is cluster %s; if that cluster is lost, `strandline tier recover` brings its topics back; "+
				"otherwise give this cluster a bucket or prefix of its own in remote.store.url",
			ErrOwnedByOtherCluster,
			where,
			now.ClusterID,
			o.cfg.ClusterID,
		)
	}
	// Generation 0 means that this is the first read. After that, any change shows a takeover, and this broker would
	// write and delete in a store that is no longer its own (O1).
	if before.Generation != 0 && (before.Generation != now.Generation || before.LocationID != now.LocationID) {
		return fmt.Errorf(
			"%w: %s was taken over (generation %d, was %d when this broker started); stop this broker if it runs on a copy of the disks",
			ErrOwnedByOtherCluster,
			where,
			now.Generation,
			before.Generation,
		)
	}
	return nil
}

// readOrCreateOwner reads the latest owner object, and creates the first if the store has none.
func (o *Ownership) readOrCreateOwner(ctx context.Context) (Owner, error) {
	for attempt := 0; ; attempt++ {
		key, err := o.latestOwnerKey(ctx)
		if err != nil {
			return Owner{}, err
		}
		if key == "" {
			claim, err := o.proposeOwner(ctx)
			if err == nil {
				err = o.PutOwner(ctx, claim)
			}
			if err != nil && (attempt > 0 || !errors.Is(err, objstore.ErrExists)) {
				return Owner{}, err
			}
			continue // reread the owner: another process may have claimed first
		}
		return o.readOwner(ctx, key)
	}
}

// proposeOwner returns the owner record for an unowned store. If the owner object was lost,
// it reuses the previous identity. It refuses a store with another cluster's data (O4), and an unmounted one (O7).
func (o *Ownership) proposeOwner(ctx context.Context) (Owner, error) {
	if _, hadOwner := o.Location(); !hadOwner {
		if h := o.HoldIfEmpty(); h != nil {
			return Owner{}, h.Err()
		}
	} else if err := o.replacedError(); err != nil {
		return Owner{}, err // the lost owner object is that of the cluster that has replaced this one
	}
	former, err := o.formerOwners(ctx)
	if err != nil || len(former) == 0 {
		return Owner{LocationID: o.newLocation, Generation: 1}, err
	}
	claim := former[0]
	if claim.ClusterID != o.cfg.ClusterID {
		return Owner{},
			fmt.Errorf(
				"%w: %s holds a cluster's data in the folder %s, but no owner object; if it is an unfinished copy, finish it; "+
					"if that cluster is lost, create the object %s with %s and run `strandline tier recover`; otherwise give this cluster a bucket or prefix of its own in remote.store.url",
				ErrOwnedByOtherCluster,
				o.cfg.Store.Location(),
				claim.LocationID,
				o.ownerKey(claim.Generation),
				suggestedOwnerJSON(former),
			)
	}
	const message = "the store has lost the object that says whose it is, and perhaps more: someone emptied it, or part of it; it is claimed again"
	o.cfg.Logger.Error(
		message,
		"store",
		o.cfg.Store.Location(),
		"location",
		claim.LocationID,
		"remedy",
		"run `strandline tier flush` and `strandline tier verify`; restore the segments that are missing from a copy of the bucket",
	)
	return claim, nil
}

// PeekOwner reads the store's owner without claiming it; found is false if there is
// none. It waits no longer than limit.
func (o *Ownership) PeekOwner(ctx context.Context, limit time.Duration) (owner Owner, found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	key, err := o.latestOwnerKey(ctx)
	if err != nil || key == "" {
		return Owner{}, false, err
	}
	owner, err = o.readOwner(ctx, key)
	return owner, err == nil, err
}

func (o *Ownership) latestOwnerKey(ctx context.Context) (string, error) {
	last := ""
	prefix := OwnerPrefix(o.cfg.Store.Location())
	for info, err := range o.cfg.Store.List(ctx, prefix, "") {
		if err != nil {
			return "", err
		}
		name := strings.TrimPrefix(info.Key, prefix)
		if _, err := strconv.ParseUint(name, 10, 64); err == nil && len(name) == 20 {
			last = info.Key
		}
	}
	return last, nil
}

// PutOwner writes an owner object for this cluster, with the Generation and LocationID of owner. It returns
// objstore.ErrExists if an owner object of that generation already exists.
func (o *Ownership) PutOwner(ctx context.Context, owner Owner) error {
	owner.Format = formatVersion
	owner.ClusterID = o.cfg.ClusterID
	owner.CreatedMs = time.Now().UnixMilli()
	b, err := json.Marshal(owner)
	if err != nil {
		return err
	}
	_, err = o.cfg.Store.Put(ctx, o.ownerKey(owner.Generation), objstore.NewBytesBody(b), objstore.PutOptions{
		IfAbsent:    true,
		CRC32C:      objstore.CRC32C(b),
		HasCRC:      true,
		ContentType: "application/json",
	})
	return err
}

// OwnerKey returns the key of the current owner object, which is small and immutable. Until Check has succeeded, it
// returns the key for generation 1.
func (o *Ownership) OwnerKey() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.ownerKey(max(1, o.owner.Generation))
}

func (o *Ownership) ownerKey(generation uint64) string {
	return o.cfg.Store.Location().Key(ownerFolder, fmt.Sprintf("%020d", generation))
}

// OwnerPrefix is the prefix of a store's owner and claim objects.
func OwnerPrefix(store objstore.Location) string { return store.Key(ownerFolder) + "/" }

// Generation returns the generation of the owner object that Check has found, or 0 before that.
func (o *Ownership) Generation() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.owner.Generation
}
