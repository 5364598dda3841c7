package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/image"
	"strandline/metadata/moves"
	"strandline/metadata/watch"
	"strandline/tiering/backup"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// concurrentPartitionsMax bounds the partitions that `tier recover` reads or restores at a time.
const concurrentPartitionsMax = 32

// storeScan holds the input of a recovery plan: the store's contents and this cluster's metadata.
type storeScan struct {
	owner   location.Owner
	layout  manifest.Layout
	backups []backup.Backup // the latest first
	img     *image.Image
	deleted []catalog.DeletedTopic
	topics  map[cluster.TopicID]map[int32]*scannedPartition
	now     time.Time
	limits  moves.ReplicaLimits // this broker's own replica limit
}

// scannedPartition is one partition of a storeScan.
type scannedPartition struct {
	storedPartition
	recoveredChain
	// final is the manifest that says that the topic is deleted, or nil.
	final *manifest.Manifest
	// manifestDamaged is set if a later manifest than storedPartition.manifest cannot be used.
	manifestDamaged bool
	// ahead is set if the partition's objects in the store are newer than its catalog.
	ahead bool
	// producer is the highest producer id in the last object.
	producer cluster.ProducerID
}

func (s *Service) newStoreScan(owner location.Owner) *storeScan {
	return &storeScan{
		owner: owner, layout: s.writer(owner).Layout, topics: map[cluster.TopicID]map[int32]*scannedPartition{},
		limits: moves.ReplicaLimits{cluster.BrokerID(s.cfg.Broker.NodeID): s.cfg.ReplicaLimit()},
	}
}

// scanStore reads the store's backups, manifests and footers. If thorough is set, it also verifies compacted objects in full.
func (s *Service) scanStore(ctx context.Context, j *job, owner location.Owner, thorough bool) (*storeScan, error) {
	names := j.Names
	j.beginStep("listing the store", 0)
	w := s.writer(owner)
	v := s.newStoreScan(owner)
	err := v.list(ctx, w, j)
	if err == nil {
		v.backups, err = backup.Read(ctx, w.Store, w.Layout)
	}
	if err == nil {
		// Catch up after listing. Uploads are registered in the catalog before they begin, so the catalog then
		// contains every listed object, unless the metadata is older than the store.
		err = s.cfg.CatchUp(ctx)
	}
	if err != nil {
		return nil, err
	}
	known := s.cfg.Metadata.Catalog()
	v.img = s.cfg.Metadata.Image()
	v.deleted = known.DeletedTopics()
	v.now = s.cfg.Now()
	j.beginStep("reading manifests", 0)
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(concurrentPartitionsMax)
	for id, partitions := range v.topics {
		own, exists := v.img.TopicByID(id)
		for _, p := range partitions {
			reads.Go(func() error {
				defer j.advance(0, 0)
				if sum, ok := known.Summary(p.tp); ok {
					p.summary = sum
				}
				if err := p.readManifests(ctx, w); err != nil {
					return err
				}
				if p.summary.Importing() || p.final != nil && !exists && !isNamed(names, p.final.TopicName, id) {
					return nil
				}
				if err := p.readObjects(ctx, w, known); err != nil || exists && own.Hold != cluster.HoldOffline && !p.ahead {
					return err
				}
				if p.manifest != nil && len(names) > 0 && !isNamed(names, p.manifest.TopicName, id) && !exists {
					return nil
				}
				return p.classifyUnreferencedObjects(ctx, w, known, thorough, func() { j.advance(0, 0) })
			})
		}
	}
	return v, reads.Wait()
}

// list lists all objects in 16 parallel listings, one for each first hex digit of the keys.
func (v *storeScan) list(ctx context.Context, w manifest.Writer, j *job) error {
	var mu sync.Mutex
	lists, ctx := errgroup.WithContext(ctx)
	for digit := range 16 {
		lists.Go(func() error {
			for info, err := range w.Store.List(ctx, fmt.Sprintf("%s%x", w.Layout.Root(), digit), "") {
				if err != nil {
					return err
				}
				if tp, kind, _ := w.Layout.ParseKey(info.Key); kind != manifest.OtherObject && !tp.Topic.IsZero() {
					mu.Lock()
					v.partition(tp).sizes[info.Key] = info.Bytes
					mu.Unlock()
					j.advance(0, 0)
				}
			}
			return nil
		})
	}
	return lists.Wait()
}

// partition finds a partition, or adds one without objects.
func (v *storeScan) partition(tp cluster.TopicPartition) *scannedPartition {
	if v.topics[tp.Topic] == nil {
		v.topics[tp.Topic] = map[int32]*scannedPartition{}
	}
	p := v.topics[tp.Topic][tp.Partition]
	if p == nil {
		p = &scannedPartition{storedPartition: storedPartition{tp: tp, summary: catalog.NewSummary(), sizes: map[string]int64{}, found: map[string]candidateSegment{}}}
		v.topics[tp.Topic][tp.Partition] = p
	}
	return p
}

// readManifests loads the latest manifest that does not mark a deletion. It falls back
// from a damaged manifest to an earlier one only if all objects of that one exist.
func (p *scannedPartition) readManifests(ctx context.Context, w manifest.Writer) error {
	prefix := w.Layout.ManifestPrefix(p.tp)
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(p.sizes)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
	for _, key := range slices.Backward(keys) {
		m, err := w.Read(ctx, key)
		if errors.Is(err, objstore.ErrNotFound) {
			continue // a running cluster has replaced this manifest
		}
		if err == nil && m.Deleted {
			p.final = m
			continue
		}
		with := p.storedPartition
		if err == nil {
			err = with.addManifestSegments(ctx, w, m)
		}
		if err == nil && (!p.manifestDamaged || len(with.missingKeys()) == 0) {
			p.storedPartition = with
			return nil
		}
		p.manifestDamaged = true
		if err := p.recordAndIgnoreDamageError(err); err != nil {
			return err
		}
	}
	return nil
}

// readObjects determines which of the partition's objects to restore. It verifies that the last object's index is
// readable, because a leader cannot start without that index.
func (p *scannedPartition) readObjects(ctx context.Context, w manifest.Writer, known watch.Catalog) error {
	if err := p.readFooters(ctx, w, known); err != nil {
		return err
	}
	for p.recoveredChain = p.buildSegmentChain(); len(p.segments) > 0; p.recoveredChain = p.buildSegmentChain() {
		last := p.segments[len(p.segments)-1]
		x, err := segmentobject.ReadIndex(ctx, w.Store, last.Key, last.Object)
		if err == nil {
			err = checkIndex(w.Layout, p.tp, last.Key, x)
		}
		if err == nil {
			p.producer = highestProducerID(x)
			break
		}
		if err := p.recordAndIgnoreDamageError(err); err != nil {
			return err
		}
		delete(p.sizes, last.Key)
	}
	p.ahead = p.replacesCatalog || p.manifest != nil && (p.manifest.LogStart > p.summary.LogStart || p.manifestEnd() > p.summary.RemoteEnd)
	for _, seg := range p.segments {
		if p.ahead {
			break
		}
		_, announced, err := known.Find(p.tp, seg.ID)
		if err != nil {
			return err
		}
		p.ahead = !announced
	}
	if !p.ahead && len(p.segments) > 0 {
		// Restore nothing: the catalog already knows these objects as running or abandoned uploads.
		p.recoveredChain = recoveredChain{segmentChain: segmentChain{start: p.summary.LogStart}, end: max(p.summary.LogStart, p.summary.RemoteEnd)}
	}
	return nil
}

// plausibleProducerIDLimit is above every producer id that a cluster hands out.
const plausibleProducerIDLimit = counterJumpFactorMax * counterJumpFactorMax * producerIDGap

func highestProducerID(x *segmentobject.Index) (highest cluster.ProducerID) {
	producers := producerstate.New(producerstate.Config{})
	_ = producers.Load(x.ProducerSnapshot(), time.Time{}) // if the snapshot is missing, producerIDGap makes up for it
	for _, e := range producers.Entries() {
		if e.ProducerID < plausibleProducerIDLimit {
			highest = max(highest, e.ProducerID)
		}
	}
	return highest
}
