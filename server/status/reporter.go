package status

import (
	"context"
	"log/slog"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"strandline/broker/clients"
	"strandline/broker/cuts"
	"strandline/broker/groupcoord"
	"strandline/broker/lifecycle"
	"strandline/broker/mirrorcoord"
	"strandline/broker/queuecoord"
	"strandline/broker/quota"
	"strandline/broker/replicas"
	"strandline/broker/security/audit"
	"strandline/broker/security/authorizer"
	"strandline/broker/txnage"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/peer"
	"strandline/internal/ratelimit"
	"strandline/metadata/clocks"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/server/certificates"
	"strandline/server/cpu"
	"strandline/server/events"
	"strandline/tiering/archive"
	"strandline/tiering/attach"
	"strandline/tiering/backup"
	"strandline/tiering/billing"
	"strandline/tiering/bundlestore"
	tiercompaction "strandline/tiering/compaction"
	"strandline/tiering/compressor"
	"strandline/tiering/flush"
	"strandline/tiering/journal"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
	"strandline/tiering/rangecache"
	"strandline/tiering/remotelog"
	"strandline/tiering/restoreddisks"
	"strandline/tiering/sweep"
	"strandline/tiering/verify"
)

// Metadata is the part of the metadata plane that reports read.
type Metadata interface {
	ClusterID() string
	Waiting() string
	Controller() (cluster.BrokerID, <-chan struct{})
	Image() *image.Image
	Catalog() watch.Catalog
	Quorum() (watch.Quorum, error)
	UncleanElections() int64
	ClockSkew() clocks.Skew
	StopReasons() map[cluster.BrokerID]string
	CatchUp(ctx context.Context) error
	Submit(ctx context.Context, req request.Request) (request.Result, error)
	Subscribe(fn func(img *image.Image, d *image.Delta)) (cancel func())
}

// Reporter builds status reports about this node and its cluster. Its fields are set gradually during startup, because
// a starting node already answers status probes. No exported field changes after Serving has returned true.
type Reporter struct {
	Self     cluster.BrokerID
	Broker   *config.Broker
	Version  string
	Admin    string // URL of the admin listener
	Now      func() time.Time
	Began    time.Time // when the node began to start, by Now
	Meta     Metadata
	Mesh     *peer.Mesh
	Disks    *disk.Watchdog
	Logger   *slog.Logger
	LogLevel *slog.LevelVar   // the level that Logger follows
	Events   *events.Recorder // nil: the node keeps none
	// ReplicaLimit is the maximum number of replicas that this broker accepts.
	ReplicaLimit int
	// Authorizer is nil without authorizer.class.name.
	Authorizer *authorizer.Authorizer
	Audit      *audit.Log
	Serving    func() bool // false while the node starts or stops

	Certificates *certificates.Watch
	CPU          *cpu.Watch

	// TxnAges, Cuts, Replicas and Parts are set later in the start, and stay nil without the broker role.
	TxnAges  *txnage.Ages
	Cuts     *cuts.Service
	Replicas *replicas.Manager
	Parts    *BrokerParts

	startObstacle atomic.Pointer[string] // see ShowStartObstacle
	joined        sync.Map               // ids of the configured voters that have been members since this process started
	traffic       trafficMeter
	timestamps    recentCache[Position, time.Time]
	searches      recordSearches
	keyLookups    keyLookupSlots
	panics        ratelimit.Log
	inodeCount    singleflight.Group // keeps calls from piling up on a disk that hangs
	loadPlans     singleflight.Group
	strays        strayFolders
	timelines     timelines
}

// BrokerParts holds the broker components that a Reporter queries. They are accessed only while the broker is serving.
type BrokerParts struct {
	PlanRecovery, PlanAttachment func(context.Context, url.Values) (any, error)
	Lifecycle                    *lifecycle.Lifecycle
	Store                        objstore.Location
	Gate                         *location.Gate
	Guard                        *restoreddisks.Guard
	Ownership                    *location.Ownership
	Meter                        *billing.Meter
	Zones                        *billing.ZoneMeter
	Bundles                      *bundlestore.Store
	Cache                        *rangecache.Cache
	Remote                       *remotelog.Log
	Follower                     *attach.Follower // nil without remote.attach.url
	Archiver                     *archive.Archiver
	Backup                       *backup.Writer
	Journal                      *journal.Service
	Flusher                      *flush.Flusher
	Sweeper                      *sweep.Sweeper
	Verifier                     *verify.Service
	Compactor                    *tiercompaction.Compactor
	Compressor                   *compressor.Compressor
	CopyLimit                    *ratelimit.Limiter
	Quotas                       *quota.Quotas
	Clients                      *clients.Table
	Groups                       *groupcoord.Groups
	Queues                       *queuecoord.Queues
	Mirrors                      *mirrorcoord.Coordinator

	// ReadBackBytes returns this broker's part of report.Tier.ReadBackBytes.
	ReadBackBytes func() int64

	CoordinatorsReady ReadinessCheck
	LeadershipReady   ReadinessCheck // nil for a lone broker
}

// DiskUsage reports the space of one of the broker's directories. The cache answers for its own,
// because it does not wait for a disk that hangs.
func (r *Reporter) DiskUsage(dir string) (disk.Usage, error) {
	if dir == r.Broker.Cache.Dir && r.Serving() {
		return r.Parts.Cache.DiskUsage()
	}
	return r.Disks.Usage(dir)
}
