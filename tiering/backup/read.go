package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

const (
	objectBytesMax     = 256 << 20
	concurrentReadsMax = 16
	listingsMax        = 5
	// readBytesMax bounds the memory that all objects of one Read take, packed and decoded.
	readBytesMax = 4 * decodedBytesMax
)

var errBackupsTooLarge = fmt.Errorf("the snapshots and group offsets in the store expand to more than %d GiB; "+
	"move those that are not needed, such as the oldest generations, out of the backup/ folder", readBytesMax>>30)

// reader is the state of one Read.
type reader struct {
	store    objstore.Store
	layout   manifest.Layout
	sizes    map[ObjectName]int64 // as listed; may be nil
	reserved atomic.Int64
}

// reserve counts the memory that an object is about to take. Damaged objects count too, which bounds the time that they
// cost.
func (r *reader) reserve(key string, n int64) error {
	if r.reserved.Add(n) > readBytesMax {
		return fmt.Errorf("read %q: %w", key, errBackupsTooLarge)
	}
	return nil
}

// Backup holds the metadata snapshot and the group offsets that one cluster wrote while it owned the store.
type Backup struct {
	Generation uint64
	// Snapshot is nil if none is intact.
	Snapshot *Snapshot
	// SnapshotKey is the key of Snapshot's object.
	SnapshotKey string
	// Offsets holds the newest intact backup of each partition of __consumer_offsets.
	Offsets []*Offsets
	// Damaged lists the unreadable objects that were skipped.
	Damaged []DamagedObject
}

// DamagedObject is an object that cannot be read.
type DamagedObject struct {
	ObjectName
	Key string
	Err error
	// Replaced is set if an older, intact version of the object was used instead.
	Replaced bool
}

// Read returns the backup of each cluster that has owned the location, most recent owner first. It starts again if
// a listed object is gone, because a running cluster deletes the objects that it has replaced.
func Read(ctx context.Context, store objstore.Store, l manifest.Layout) ([]Backup, error) {
	for listings := 1; ; listings++ {
		all, err := listAndRead(ctx, store, l)
		if listings == listingsMax || !slices.ContainsFunc(all, Backup.lacksListedObject) {
			return all, err
		}
	}
}

func (b Backup) lacksListedObject() bool {
	return slices.ContainsFunc(b.Damaged, func(d DamagedObject) bool { return errors.Is(d.Err, objstore.ErrNotFound) })
}

// list returns the names of all objects in order, by generation and series. It notes their sizes.
func (r *reader) list(ctx context.Context) (map[uint64]map[Series][]ObjectName, error) {
	r.sizes = map[ObjectName]int64{}
	names := map[uint64]map[Series][]ObjectName{}
	for info, err := range r.store.List(ctx, Prefix(r.layout), "") {
		if err != nil {
			return nil, err
		}
		if n, ok := ParseKey(r.layout, info.Key); ok {
			r.sizes[n] = info.Bytes
			if names[n.Generation] == nil {
				names[n.Generation] = map[Series][]ObjectName{}
			}
			names[n.Generation][n.Series] = append(names[n.Generation][n.Series], n)
		}
	}
	return names, nil
}

func listAndRead(ctx context.Context, store objstore.Store, l manifest.Layout) ([]Backup, error) {
	r := &reader{store: store, layout: l}
	names, err := r.list(ctx)
	if err != nil {
		return nil, err
	}
	var all []Backup
	for _, generation := range slices.Backward(slices.Sorted(maps.Keys(names))) {
		b, err := r.readBackupOfOwner(ctx, names[generation])
		if err != nil {
			return nil, err
		}
		b.Generation = generation
		all = append(all, b)
	}
	return all, nil
}

// LastWriter returns the cluster id and generation of the latest intact snapshot, or the
// zero Owner if there is none.
func LastWriter(ctx context.Context, store objstore.Store, l manifest.Layout) (location.Owner, error) {
	all, err := Read(ctx, store, l)
	for _, b := range all {
		if b.Snapshot != nil {
			return location.Owner{ClusterID: b.Snapshot.ClusterID, Generation: b.Generation}, nil
		}
	}
	return location.Owner{}, err
}

func (r *reader) readBackupOfOwner(ctx context.Context, names map[Series][]ObjectName) (b Backup, _ error) {
	offsets, damaged := make([]*Offsets, len(names)), make([][]DamagedObject, len(names))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(concurrentReadsMax)
	for i, series := range slices.Sorted(maps.Keys(names)) {
		reads.Go(func() (err error) {
			if series == SnapshotSeries {
				b.Snapshot, damaged[i], err = readNewestIntactObject[Snapshot](ctx, r, names[series])
				if b.Snapshot != nil {
					b.SnapshotKey = names[series][len(names[series])-1-len(damaged[i])].Key(r.layout)
				}
			} else {
				offsets[i], damaged[i], err = readNewestIntactObject[Offsets](ctx, r, names[series])
			}
			return err
		})
	}
	err := reads.Wait()
	b.Offsets, b.Damaged = slices.DeleteFunc(offsets, func(o *Offsets) bool { return o == nil }),
		slices.Concat(damaged...)
	return b, err
}

// readNewestIntactObject returns the newest intact object of a series, and the damaged objects after it (B1).
func readNewestIntactObject[T Snapshot | Offsets](
	ctx context.Context, r *reader, series []ObjectName,
) (_ *T, damaged []DamagedObject, _ error) {
	for _, n := range slices.Backward(series) {
		content, err := readObject[T](ctx, r, n)
		if !errors.Is(err, manifest.ErrCorrupt) && !errors.Is(err, objstore.ErrNotFound) {
			for i := range damaged {
				damaged[i].Replaced = true
			}
			return content, damaged, err
		}
		damaged = append(damaged, DamagedObject{ObjectName: n, Key: n.Key(r.layout), Err: err})
	}
	return nil, damaged, nil
}

func readObject[T Snapshot | Offsets](ctx context.Context, r *reader, n ObjectName) (*T, error) {
	key := n.Key(r.layout)
	if r.sizes[n] > objectBytesMax {
		return nil, &manifest.CorruptError{Key: key, Position: objectBytesMax, Reason: objstore.ErrTooLarge.Error()}
	}
	if err := r.reserve(key, r.sizes[n]); err != nil {
		return nil, err
	}
	data, err := objstore.ReadAll(ctx, r.store, key, objectBytesMax)
	if err != nil {
		return nil, err
	}
	return decode[T](key, data, func(bytes int64) error { return r.reserve(key, bytes) })
}
