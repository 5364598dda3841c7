package verify

import (
	"cmp"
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

const (
	// concurrentObjectReadsMax is how many objects a verification reads at once.
	concurrentObjectReadsMax = 8
	// segmentsPerPage is how many entries a verification takes from the catalog at once.
	segmentsPerPage = 1024
)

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

	// reread has the keys of the segment objects that the run covers and that were known as bad before.
	reread []string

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
	r.names = map[cluster.TopicID]string{}
	for _, t := range r.Topics {
		r.names[t.ID] = t.Name
	}
	partitions := slices.DeleteFunc(slices.Collect(r.Catalog.Partitions()), func(tp cluster.TopicPartition) bool { return r.names[tp.Topic] == "" })
	for _, tp := range partitions {
		sum, _ := r.Catalog.Summary(tp)
		r.update(func(p *Progress) { p.TotalBytes += sum.LiveBytes })
	}
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(concurrentObjectReadsMax)
	err = r.checkListing(ctx, readers, partitions)
	if err == nil {
		err = r.checkSegments(ctx, readers, partitions)
	}
	return cmp.Or(readers.Wait(), err)
}

// checkListing lists the store, and records the unknown objects. After each partition it has that partition's
// manifests and runs read, and likewise the backup objects.
func (r *verification) checkListing(
	ctx context.Context, readers *errgroup.Group, partitions []cluster.TopicPartition,
) error {
	prefixes := []string{r.layout.Root()}
	if !r.WholeStore {
		prefixes = nil
		for _, tp := range partitions {
			prefixes = append(prefixes, r.layout.PartitionPrefix(tp))
		}
	}
	var current cluster.TopicPartition
	sizes := map[string]int64{}
	_, err := r.Sweeper.CompareStoreWithCatalog(ctx, r.layout, prefixes, func(info objstore.Info, named bool) {
		var bytes int64
		tp, kind, _ := r.layout.ParseKey(info.Key)
		if tp != current {
			r.checkMetadataObjects(ctx, readers, sizes)
			current = tp
			sizes = map[string]int64{}
		}
		switch _, isBackup := backup.ParseKey(r.layout, info.Key); {
		case isBackup || named && kind != manifest.SegmentObject:
			sizes[info.Key], bytes = info.Bytes, info.Bytes
		case !named:
			r.recordUnknownObject(ctx, info.Key)
		}
		r.update(func(p *Progress) { p.TotalBytes += bytes })
	})
	if err == nil {
		r.checkMetadataObjects(ctx, readers, sizes)
	}
	return err
}

func (r *verification) checkMetadataObjects(ctx context.Context, readers *errgroup.Group, sizes map[string]int64) {
	for key, bytes := range sizes {
		r.startCheck(readers, bytes, func(store objstore.Store) ([]Finding, error) {
			return r.checkMetadataObject(ctx, store, key, sizes)
		})
	}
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

func (r *verification) checkSegments(
	ctx context.Context, readers *errgroup.Group, partitions []cluster.TopicPartition,
) error {
	began := time.Now()
	knownBad := map[string]bool{}
	for _, o := range r.Remote.BadObjects() {
		knownBad[o.Key] = true
	}
	for _, tp := range partitions {
		err := r.forEachLiveSegment(tp, func(s catalog.Segment) error {
			if r.NewerThan > 0 && began.Sub(writtenAt(s)) > r.NewerThan {
				r.update(func(p *Progress) {
					p.Skipped++
					p.TotalBytes -= s.Object.ObjectBytes
				})
				return ctx.Err()
			}
			if knownBad[s.Key] {
				r.reread = append(r.reread, s.Key)
			}
			r.startCheck(readers, s.Object.ObjectBytes, func(store objstore.Store) ([]Finding, error) {
				return r.checkSegment(ctx, store, tp, s)
			})
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// writtenAt returns when a live segment's object was written. Compaction puts old records into new objects.
func writtenAt(s catalog.Segment) time.Time {
	if s.FilteredAt > 0 {
		return time.UnixMilli(s.ChangedMs)
	}
	return time.UnixMilli(s.UploadedMs)
}

// forEachLiveSegment calls visit for each live segment below the present remote end offset, so that uploads cannot
// keep it going. No catalog iterator is open during the calls.
func (r *verification) forEachLiveSegment(tp cluster.TopicPartition, visit func(catalog.Segment) error) error {
	sum, _ := r.Catalog.Summary(tp)
	for from := cluster.Offset(0); ; {
		var page []catalog.Segment
		for s, err := range r.Catalog.Live(tp, from) {
			if err != nil {
				return err
			}
			if len(page) == segmentsPerPage || s.Base >= sum.RemoteEnd {
				break
			}
			page = append(page, s)
		}
		for _, s := range page {
			if err := visit(s); err != nil {
				return err
			}
			from = s.End
		}
		if len(page) < segmentsPerPage {
			return nil
		}
	}
}

// startCheck waits for a free reader, and has it check one object of the given size.
func (r *verification) startCheck(
	readers *errgroup.Group, bytes int64, check func(objstore.Store) ([]Finding, error),
) {
	readers.Go(func() error {
		store := &throttledStore{Store: r.Store, run: r, uncounted: bytes}
		bad, err := check(store)
		for _, f := range bad {
			r.Remote.RecordFinding(f.toRemoteFinding())
		}
		if err == nil {
			r.update(func(p *Progress) {
				p.Objects++
				p.Bytes += store.uncounted
				p.Bad = append(p.Bad, bad...)
			})
		}
		return err
	})
}

// segmentID returns the id in the key of a segment object, which follows the base offset.
func segmentID(key string) (cluster.SegmentID, bool) {
	_, name, _ := strings.Cut(path.Base(key), "-")
	id, err := cluster.ParseUUID(strings.TrimSuffix(name, manifest.SegmentSuffix))
	return cluster.SegmentID(id), err == nil
}
