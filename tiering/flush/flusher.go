package flush

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"time"

	"strandline/broker/partition"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/due"
	"strandline/internal/peer"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/archive"
	"strandline/tiering/backup"
	"strandline/tiering/location"
	"strandline/tiering/sweep"
)

// Replica is the part of a hosted partition that a Flusher uses.
type Replica interface {
	TopicPartition() cluster.TopicPartition
	Settings() config.Topic
	Leading() (cluster.LeaderEpoch, bool)
	Status() partition.Status
	// CheckWritable returns why the partition must not change, or nil.
	CheckWritable() error
	Roll() error
}

// Config configures a Flusher. Every field is required.
type Config struct {
	Broker config.Broker
	// Archiver uploads the segments, Sweeper writes the manifests, and Backup the metadata and the group offsets.
	Archiver  *archive.Archiver
	Sweeper   *sweep.Sweeper
	Backup    *backup.Writer
	Ownership *location.Ownership
	Mesh      *peer.Mesh
	Image     func() *image.Image
	Catalog   watch.Catalog
	// CatchUp waits until this broker has applied all metadata that the controller has committed.
	CatchUp  func(context.Context) error
	Replicas func() iter.Seq[Replica]
	Replica  func(cluster.TopicPartition) (Replica, bool)
	// Due queues a partition whenever its replica, its topic or its catalog entry changes.
	Due          *due.Queue
	OffsetsTopic string
	// Journaled returns the offset below which the store has a log thanks to the journal, and a time before which no
	// later record arrived. It returns false for a log that the journal does not have.
	Journaled func(*partition.Status) (end cluster.Offset, since time.Time, ok bool)
	// StoreAhead returns an error if the store is ahead of the metadata, which only a recovery resolves.
	StoreAhead func() error
	// Damage returns an error if the partition has a missing or corrupt remote object.
	Damage func(cluster.TopicPartition) error
	// OnFullDisks returns the status of this broker's replicas that are on full disks.
	OnFullDisks func() []partition.Status
	// OnLowDisks does so for the disks that are not full yet, but low despite eviction.
	OnLowDisks func() []partition.Status
	// OnFullReplica is called on a leader each time that a replica reports a full or low disk.
	OnFullReplica func(cluster.TopicPartition)
	Logger        *slog.Logger
	Now           func() time.Time
}

// Flusher coordinates flushes across all brokers, and seals segments for remote.copy.max.lag.ms.
type Flusher struct {
	cfg    Config
	cancel context.CancelFunc
	done   sync.WaitGroup

	leaderships map[cluster.TopicPartition]*leadership // used only by sealDueSegments

	mu   sync.Mutex
	runs map[string]*flushRun
}

// New returns a Flusher that does nothing by itself before Start. It panics without Archiver, Sweeper or Backup.
func New(cfg Config) *Flusher {
	if cfg.Archiver == nil || cfg.Sweeper == nil || cfg.Backup == nil {
		panic("flush: Config needs Archiver, Sweeper and Backup")
	}
	return &Flusher{
		cfg:         cfg,
		cancel:      func() {},
		leaderships: map[cluster.TopicPartition]*leadership{},
		runs:        map[string]*flushRun{},
	}
}

// Start launches the goroutines that seal segments and flush for full disks.
func (f *Flusher) Start() {
	var ctx context.Context
	ctx, f.cancel = context.WithCancel(context.Background())
	f.done.Go(func() { chans.Every(ctx, archive.LagCheckInterval, nil, f.sealDueSegments) })
	f.done.Go(func() { chans.Every(ctx, time.Second, nil, f.flushFullDisks) })
}

// Close cancels running work and waits for it.
func (f *Flusher) Close() {
	f.cancel()
	f.done.Wait()
}

func (f *Flusher) self() cluster.BrokerID { return cluster.BrokerID(f.cfg.Broker.NodeID) }

// configLayers returns a topic's configs as this broker sees them.
func (f *Flusher) configLayers(img *image.Image, t *image.Topic) config.Layers {
	return config.Layers{
		Topic:           t.Configs,
		Broker:          img.BrokerConfig(f.self()),
		Cluster:         img.BrokerConfig(cluster.NoBroker),
		Static:          f.cfg.Broker.Static,
		TieredByDefault: t.TieredByDefault,
	}
}
