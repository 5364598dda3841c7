package backup

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"time"

	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/due"
	"strandline/internal/expiry"
	"strandline/internal/hold"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/archive"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
)

// Replica is the part of a hosted partition that a Writer uses.
type Replica interface {
	TopicPartition() cluster.TopicPartition
	Settings() config.Topic
	Leading() (cluster.LeaderEpoch, bool)
	Status() partition.Status
	// CheckWritable returns why the partition must not change, or nil.
	CheckWritable() error
	Roll() error
}

// Config configures a Writer.
type Config struct {
	Broker    config.Broker
	Store     objstore.Store
	Ownership *location.Ownership
	Image     func() *image.Image
	Catalog   watch.Catalog
	Replicas  func() iter.Seq[Replica]
	Replica   func(cluster.TopicPartition) (Replica, bool)
	// Due queues a partition whenever its replica, its topic or its catalog entry changes.
	Due   *due.Queue
	Gate  Gate
	Guard Guard
	// Point returns Snapshot.Metadata. It may be nil.
	Point func() image.HistoryPoint
	// MaySupersede returns a hold if the stored snapshot must stay the newest (recovery V5).
	MaySupersede func(stored *Snapshot) *hold.Hold
	// Queues reads the share groups' partition states from a partition of OffsetsTopic.
	Queues func(partition int32, fn func(group.StoredQueue)) error
	// NewQueues receives each partition of OffsetsTopic in which a share group's state was created or reset.
	NewQueues <-chan int32
	// Committed reads the committed offsets in a partition of OffsetsTopic.
	Committed    func(partition int32, fn func(groupID string, o group.StoredOffset)) error
	OffsetsTopic string
	// OnFullReplica, if set, is called on a leader each time that a replica reports a full or low disk.
	OnFullReplica func(cluster.TopicPartition)
	// OnUrgentUpload, if set, is called again and again while a deletion or a low disk waits for an upload.
	OnUrgentUpload func(tp cluster.TopicPartition, below cluster.Offset)
	// ExpediteUpload asks the archiver to upload the sealed records below an offset now.
	ExpediteUpload func(tp cluster.TopicPartition, below cluster.Offset)
	// LiftPace, if set, is called again and again while a flush waits for an upload.
	LiftPace func()
	// UploadError returns why a partition's last upload failed, or "".
	UploadError func(cluster.TopicPartition) string
	// Damage returns an error if the partition has a missing or corrupt remote object.
	Damage func(cluster.TopicPartition) error
	// ManifestCovers reports whether a written manifest covers these offsets; see sweep.Sweeper.
	ManifestCovers func(
		tp cluster.TopicPartition, epoch cluster.LeaderEpoch, start, end cluster.Offset, generation int64,
	) (bool, error)
	// CheckManifest makes ManifestCovers wait until the store was asked for the manifest; see sweep.Sweeper.
	CheckManifest func(cluster.TopicPartition)
	// Started is when this process began to start.
	Started time.Time
	Logger  *slog.Logger
	Now     func() time.Time
	// Expiry dates the backups, which a recovery compares with manifests and deletions. It is required.
	Expiry expiry.Clock
}

// Writer saves metadata and group offsets to the store, and seals segments for remote.copy.max.lag.ms.
type Writer struct {
	cfg    Config
	cancel context.CancelFunc
	done   sync.WaitGroup
	healed Healed

	leaderships map[cluster.TopicPartition]*leadership // used only by sealDueSegments
	// snapshotDue is signalled after a change of the metadata that must not wait for the periodic save.
	snapshotDue chan struct{}

	mu     sync.Mutex
	series map[Series]*seriesState
}

// NewWriter returns a Writer that does nothing by itself before Start. It panics without MaySupersede or Expiry.
func NewWriter(cfg Config) *Writer {
	if cfg.MaySupersede == nil {
		panic("backup: Config needs MaySupersede")
	}
	if cfg.Expiry == nil {
		panic("backup: Config needs Expiry")
	}
	return &Writer{
		cfg:         cfg,
		cancel:      func() {},
		leaderships: map[cluster.TopicPartition]*leadership{},
		series:      map[Series]*seriesState{},
		snapshotDue: make(chan struct{}, 1),
	}
}

// Start launches the goroutines that seal segments and write backups. It also runs each of tasks once a second.
func (w *Writer) Start(tasks ...func(context.Context)) {
	var ctx context.Context
	ctx, w.cancel = context.WithCancel(context.Background())
	every := func(interval time.Duration, f func(context.Context)) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				f(ctx)
			}
		}
	}
	w.done.Go(func() { every(archive.LagCheckInterval, w.sealDueSegments) })
	w.done.Go(func() { every(saveInterval, w.saveAll) })
	for _, task := range tasks {
		w.done.Go(func() { every(time.Second, task) })
	}
	w.done.Go(func() { w.saveFirstSnapshot(ctx) })
	w.done.Go(func() { w.saveUrgentChanges(ctx) })
}

// Close cancels running work and waits for it.
func (w *Writer) Close() {
	w.cancel()
	w.done.Wait()
}

func (w *Writer) self() cluster.BrokerID { return cluster.BrokerID(w.cfg.Broker.NodeID) }

// configLayers returns a topic's configs as this broker sees them.
func (w *Writer) configLayers(img *image.Image, t *image.Topic) config.Layers {
	return config.Layers{
		Topic:           t.Configs,
		Broker:          img.BrokerConfig(w.self()),
		Cluster:         img.BrokerConfig(cluster.NoBroker),
		Static:          w.cfg.Broker.Static,
		TieredByDefault: t.TieredByDefault,
	}
}
