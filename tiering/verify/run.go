package verify

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"strandline/internal/cluster"
	"strandline/internal/ratelimit"
	"strandline/metadata/catalog"
	"strandline/tiering/backup"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// concurrentObjectReadsMax is how many objects a verification reads at once.
const concurrentObjectReadsMax = 8

// verification is one run of `tier verify`.
type verification struct {
	Config
	Request
	idle  *time.Timer
	ended chan struct{}
	limit ratelimit.Limiter
	// shared is the rate limiter that all capped verifications share. It is nil without Request.Capped.
	shared *ratelimit.Limiter

	// These are set before the first object is read.
	layout manifest.Layout
	names  map[cluster.TopicID]string
	// metadataSizes holds the sizes of the listed manifests, runs and backup objects, by key.
	metadataSizes map[string]int64

	mu       sync.Mutex
	progress Progress
}

func (r *verification) update(change func(*Progress)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress.Moves++
	change(&r.progress)
}

func (r *verification) verify(ctx context.Context) (err error) {
	if r.BytesPerSecond > 0 {
		r.limit.SetRate(float64(r.BytesPerSecond))
	}
	if err := r.CatchUp(ctx); err != nil {
		return fmt.Errorf("no controller confirms the catalog: %w", err)
	}
	if r.layout, err = r.Layout(ctx); err != nil {
		return err
	}
	r.names, r.metadataSizes = map[cluster.TopicID]string{}, map[string]int64{}
	for _, t := range r.Topics {
		r.names[t.ID] = t.Name
	}
	partitions := slices.DeleteFunc(slices.Collect(r.Catalog.Partitions()), func(tp cluster.TopicPartition) bool { return r.names[tp.Topic] == "" })
	if err := r.list(ctx, partitions); err != nil {
		return err
	}
	if err := r.forEachLiveSegment(partitions, func(_ cluster.TopicPartition, s catalog.Segment) error {
		r.update(func(p *Progress) { p.TotalBytes += s.Object.ObjectBytes })
		return ctx.Err()
	}); err != nil {
		return err
	}
	return r.readAll(ctx, partitions)
}

// list lists the store, and records the unknown objects and the sizes of manifests and backup objects.
func (r *verification) list(ctx context.Context, partitions []cluster.TopicPartition) error {
	prefixes := []string{r.layout.Root()}
	if !r.WholeStore {
		prefixes = nil
		for _, tp := range partitions {
			prefixes = append(prefixes, r.layout.PartitionPrefix(tp))
		}
	}
	_, err := r.Sweeper.CompareStoreWithCatalog(ctx, r.layout, prefixes, func(info objstore.Info, named bool) {
		var bytes int64
		_, kind, _ := r.layout.ParseKey(info.Key)
		switch _, isBackup := backup.ParseKey(r.layout, info.Key); {
		case isBackup || named && kind != manifest.SegmentObject:
			r.metadataSizes[info.Key], bytes = info.Bytes, info.Bytes
		case !named:
			r.recordUnknownObject(ctx, info.Key)
		}
		r.update(func(p *Progress) { p.TotalBytes += bytes })
	})
	return err
}

// recordUnknownObject reports an object that is not in the catalog, unless it was added to the catalog or deleted from the
// store during the listing.
func (r *verification) recordUnknownObject(ctx context.Context, key string) {
	tp, _, _ := r.layout.ParseKey(key)
	if id, ok := segmentID(key); ok {
		if s, found, _ := r.Catalog.Find(tp, id); found && s.Key == key {
			return
		}
	}
	if len(r.progress.Unknown) < findingsPerResponse { // only this goroutine changes the list
		if _, err := r.Store.Head(ctx, key); errors.Is(err, objstore.ErrNotFound) {
			return
		}
	}
	r.update(func(p *Progress) {
		p.UnknownObjects++
		if len(p.Unknown) < findingsPerResponse {
			p.Unknown = append(p.Unknown, r.finding(key, Unknown, ""))
		}
	})
}

func (r *verification) finding(key string, problem Problem, detail string) Finding {
	f := Finding{Key: key, Problem: problem, Detail: detail}
	tp, _, ok := r.layout.ParseKey(key)
	if ok {
		f.of = tp
	}
	if name := r.names[f.of.Topic]; name != "" {
		f.Topic, f.Partition = name, &tp.Partition
	}
	return f
}

// forEachLiveSegment calls visit for each live segment. No catalog iterator is open during the calls.
func (r *verification) forEachLiveSegment(partitions []cluster.TopicPartition, visit func(cluster.TopicPartition, catalog.Segment) error) error {
	for _, tp := range partitions {
		_, segments, err := r.Catalog.Snapshot(tp, 0)
		if err != nil {
			return err
		}
		for _, s := range segments {
			if s.State != catalog.Live {
				continue
			}
			if err := visit(tp, s); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *verification) readAll(ctx context.Context, partitions []cluster.TopicPartition) error {
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(concurrentObjectReadsMax)
	read := func(bytes int64, check func(objstore.Store) ([]Finding, error)) error {
		readers.Go(func() error {
			store := &throttledStore{Store: r.Store, run: r, uncounted: bytes}
			bad, err := check(store)
			for _, f := range bad {
				r.Remote.RecordFinding(f.toRemoteFinding())
			}
			if err == nil {
				r.update(func(p *Progress) {
					p.Objects = p.Objects + 1
					p.Bytes = p.Bytes + store.uncounted
					p.Bad = append(p.Bad, bad...)
				})
			}
			return err
		})
		return ctx.Err()
	}
	for key, bytes := range r.metadataSizes {
		if read(bytes, func(store objstore.Store) ([]Finding, error) { return r.checkMetadataObject(ctx, store, key) }) != nil {
			break
		}
	}
	err := r.forEachLiveSegment(partitions, func(tp cluster.TopicPartition, s catalog.Segment) error {
		return read(s.Object.ObjectBytes, func(store objstore.Store) ([]Finding, error) { return r.checkSegment(ctx, store, tp, s) })
	})
	if failed := readers.Wait(); failed != nil {
		return failed
	}
	return err
}

// segmentID returns the id in the key of a segment object, which follows the base offset.
func segmentID(key string) (cluster.SegmentID, bool) {
	_, name, _ := strings.Cut(path.Base(key), "-")
	id, err := cluster.ParseUUID(strings.TrimSuffix(name, manifest.SegmentSuffix))
	return cluster.SegmentID(id), err == nil
}
