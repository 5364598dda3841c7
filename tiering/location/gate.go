package location

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"

	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/internal/peer"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// Metadata is what a Gate reads of the node's metadata.
type Metadata interface {
	Image() *image.Image
	Catalog() watch.Catalog
	Subscribe(fn func(*image.Image, *image.Delta)) (cancel func())
	CatchUp(ctx context.Context) error
}

// Config configures a Gate.
type Config struct {
	Broker config.Broker
	Files  Files
	Mesh   *peer.Mesh
	Store  objstore.Store
	// Private is set if the store may be local to this machine, so other brokers must prove that they share it.
	Private bool
	// Implied is set if nobody has configured the store. It is then claimed only once it is used (O5).
	Implied bool
	// Metadata returns the node's metadata. New does not call it, because the store is opened before the metadata.
	Metadata func() Metadata
	// LastWriter finds the cluster that wrote the latest snapshot; see OwnershipConfig.
	LastWriter func(context.Context, objstore.Store, manifest.Layout) (Owner, error)
	// Point and AwaitRestoreCheck are as in LeaseConfig.
	Point             func() image.HistoryPoint
	AwaitRestoreCheck func(context.Context) *hold.Hold
	Logger            *slog.Logger
}

// Gate decides whether a broker may upload to and delete from its object store. It combines the metadata, the store's
// ownership, and the check that all brokers share one store. At startup, call InitOwnership, Verify and Start, in this
// order.
type Gate struct {
	*Checker
	cfg         Config
	ownership   *Ownership
	unsubscribe func()
	// acceptsLoss is set if accept-data-loss existed at this start, which removes the file.
	acceptsLoss bool
	// restored is set if the operator had removed remote-claim.json before this start, which writes the file again.
	// NoteOlderMetadata sets it too.
	restored   bool
	hadUploads atomic.Bool // the catalog listed uploads while the store was empty
}

// New returns a Gate, which immediately starts serving other brokers' store comparison requests.
func New(cfg Config) *Gate {
	g := &Gate{cfg: cfg, unsubscribe: func() {}}
	g.Checker = NewChecker(CheckerConfig{
		Mesh:     cfg.Mesh,
		Store:    cfg.Store,
		Private:  cfg.Private,
		Others:   g.otherBrokers,
		InUse:    g.InUse,
		Logger:   cfg.Logger,
		Attached: cfg.Broker.Store.Attached,
		Forming:  func() bool { return len(cfg.Metadata().Image().Nodes()) < cfg.Broker.ConfiguredVoters() },
	})
	return g
}

// InitOwnership returns the cluster's ownership of the store. The caller starts and closes it.
func (g *Gate) InitOwnership(clusterID string) *Ownership {
	b := g.cfg.Broker
	renewalInterval := b.TierManifestEvery
	if g.cfg.Store.Location().Scheme == objstore.SchemeGCS {
		renewalInterval = max(renewalInterval, objstore.GCSOverwriteInterval)
	}
	var needed func() bool
	if g.cfg.Implied {
		needed = g.needsStore
	}
	g.acceptsLoss = g.cfg.Files.AcceptsLoss()
	g.restored = g.cfg.Files.ClaimRecordRemoved()
	g.ownership = NewOwnership(OwnershipConfig{
		Store:       g.cfg.Store,
		ClusterID:   clusterID,
		Logger:      g.cfg.Logger,
		Expected:    g.expectedLocation,
		HoldIfEmpty: g.holdIfEmpty,
		LastWriter:  g.cfg.LastWriter,
		Lease: LeaseConfig{
			Interval:          renewalInterval,
			Broker:            b.NodeID,
			Load:              g.cfg.Files.loadClaims,
			Save:              g.cfg.Files.saveClaims,
			Point:             g.cfg.Point,
			AwaitRestoreCheck: g.cfg.AwaitRestoreCheck,
		},
		Together: len(b.Peers()) > 0 && g.cfg.Store.Location().IsBucket(),
		Needed:   needed,
	})
	return g.ownership
}

// ForgetClaimsOfReplacedDisk keeps a cluster member's new metadata disk from passing for a restored one, whose
// remote-claim.json the operator has removed. Call it before Verify, which records the store's address on that disk.
func (g *Gate) ForgetClaimsOfReplacedDisk() {
	recordsAddress := g.cfg.Store.Location().Scheme != objstore.SchemeMem
	if recordsAddress && g.cfg.Metadata().Image().Clustered() {
		g.cfg.Files.removeMirrorsOfReplacedDisk()
		g.restored = g.cfg.Files.ClaimRecordRemoved()
	}
}

// NoteOlderMetadata says that the metadata is older than the logs, so it may predate the first upload. Call it before
// the store is read.
func (g *Gate) NoteOlderMetadata() { g.restored = true }

// Start compares the stores now, and again whenever a broker joins or restarts. The first topic that uses the store
// wakes a dormant Ownership.
func (g *Gate) Start() {
	g.Checker.Start(g.ownership.MayDelete)
	g.unsubscribe = g.cfg.Metadata().Subscribe(func(_ *image.Image, d *image.Delta) {
		if d.Meta || len(d.Brokers) > 0 {
			g.Wake()
		}
		if g.ownership.Dormant() &&
			slices.ContainsFunc(d.Topics, func(c image.TopicChange) bool { return usesStore(c.Topic()) }) {
			g.ownership.wake()
		}
	})
}

// Close stops checking whether the other brokers use the same store.
func (g *Gate) Close() {
	g.unsubscribe()
	g.Checker.Close()
}

func (g *Gate) otherBrokers() (others []Broker) {
	img := g.cfg.Metadata().Image()
	for _, other := range img.Nodes() {
		if other.ID == cluster.BrokerID(g.cfg.Broker.NodeID) || !slices.Contains(other.Roles, config.RoleBroker) {
			continue
		}
		b := Broker{Endpoint: peer.Endpoint{Node: other.ID, Address: other.Address}}
		if registered, ok := img.Broker(other.ID); ok {
			b.Epoch, b.Unfenced = registered.Epoch, !registered.Fenced
		}
		others = append(others, b)
	}
	return others
}

// InUse reports whether a topic is tiered or still has remote segments.
func (g *Gate) InUse() bool {
	img, catalog := g.cfg.Metadata().Image(), g.cfg.Metadata().Catalog()
	for topic := range img.Topics() {
		if topic.Tiered {
			return true
		}
	}
	for tp := range catalog.Partitions() {
		sum, _ := catalog.Summary(tp)
		if _, exists := img.TopicByID(tp.Topic); exists && sum.LiveCount > 0 {
			return true
		}
	}
	return false
}

func usesStore(t *image.Topic) bool { return t.Tiered || t.Bucket() }

// needsStore reports whether a topic writes to the store, or the catalog has objects there to read or to delete.
func (g *Gate) needsStore() bool {
	meta := g.cfg.Metadata()
	for topic := range meta.Image().Topics() {
		if usesStore(topic) {
			return true
		}
	}
	for range meta.Catalog().Partitions() {
		return true
	}
	return len(meta.Catalog().DeletedTopics()) > 0
}

// ConfirmSweep checks that the other brokers allow deletions, and brings the metadata up to date.
func (g *Gate) ConfirmSweep(ctx context.Context) error {
	if err := g.MayDelete(ctx); err != nil {
		return err
	}
	return g.cfg.Metadata().CatchUp(ctx)
}

// SweepsDeletedTopics reports whether this broker removes the objects of deleted topics.
// While the tier is off, it removes them only if they are in its own store.
func (g *Gate) SweepsDeletedTopics() bool {
	// A topic that restored disks list as deleted may have been brought back after their backup.
	if g.ownership.Dormant() || g.cfg.Metadata().Image().RestoreAwaitsResume() {
		return false
	}
	if g.TierIsOff() {
		own, _ := g.ownership.Location()
		meta := g.cfg.Metadata()
		for tp := range meta.Catalog().Partitions() {
			sum, _ := meta.Catalog().Summary(tp)
			if _, exists := meta.Image().TopicByID(tp.Topic); !exists && sum.Location != "" {
				return sum.Location == own
			}
		}
	}
	return g.IsResponsibleForSweeps()
}

// TierIsOff reports whether tiering is disabled because the brokers have different stores and no topic uses
// them. It returns false for a nil Gate, which stands for a node without a store.
func (g *Gate) TierIsOff() bool { return g != nil && g.Problem() != nil && !g.InUse() }
