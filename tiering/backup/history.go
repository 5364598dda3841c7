package backup

import (
	"context"
	"errors"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// History holds a cluster's group offsets as they were before each of its restores (B4), and as they are now.
type History struct {
	// Series has the last intact object of each epoch, the latest first, for each partition of __consumer_offsets.
	Series [][]*Offsets
	// Unreadable has the errors of the objects that were skipped.
	Unreadable []error
}

// ReadHistory reads the History of one generation.
func ReadHistory(ctx context.Context, store objstore.Store, l manifest.Layout, generation uint64) (History, error) {
	for listings := 1; ; listings++ {
		h, err := listAndReadHistory(ctx, store, l, generation)
		if listings == listingsMax || !errors.Is(errors.Join(h.Unreadable...), objstore.ErrNotFound) {
			return h, err
		}
	}
}

func listAndReadHistory(
	ctx context.Context, store objstore.Store, l manifest.Layout, generation uint64,
) (History, error) {
	r := &reader{store: store, layout: l}
	names, err := r.list(ctx)
	if err != nil {
		return History{}, err
	}
	own := names[generation]
	delete(own, SnapshotSeries)
	series, unreadable := make([][]*Offsets, len(own)), make([][]error, len(own))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(concurrentReadsMax)
	for i, id := range slices.Sorted(maps.Keys(own)) {
		reads.Go(func() (err error) {
			series[i], unreadable[i], err = r.readEpochs(ctx, own[id])
			return err
		})
	}
	err = reads.Wait()
	return History{Series: series, Unreadable: slices.Concat(unreadable...)}, err
}

// readEpochs returns the last intact object of each epoch of a series, the latest first.
func (r *reader) readEpochs(ctx context.Context, names []ObjectName) (all []*Offsets, unreadable []error, _ error) {
	for len(names) > 0 {
		epoch := names[len(names)-1].Epoch
		first := slices.IndexFunc(names, func(n ObjectName) bool { return n.Epoch == epoch })
		o, damaged, err := readNewestIntactObject[Offsets](ctx, r, names[first:])
		for _, d := range damaged {
			unreadable = append(unreadable, d.Err)
		}
		switch {
		case errors.Is(err, objstore.ErrArchived): // old epochs stay for good, and must not block every later recovery
			unreadable = append(unreadable, err)
		case err != nil:
			return nil, nil, err
		case o != nil:
			all = append(all, o)
		}
		names = names[:first]
	}
	return all, unreadable, nil
}

// BeforeForce returns the objects with the last offsets from before the forced quorum that has the given restore
// number, the latest first. If that force fell into the pause of an earlier one, the objects before that one follow.
func (h History) BeforeForce(restore uint32) (before []*Offsets) {
	for _, series := range h.Series {
		for _, o := range series {
			if o.Restores >= restore {
				continue
			}
			before = append(before, o)
			if !o.ForceAwaitsResume {
				break
			}
		}
	}
	return before
}
