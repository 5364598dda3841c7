package replication

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/bucket/bundle"
	"strandline/broker/bucket/traffic"
	"strandline/broker/partition"
	"strandline/broker/replicaquota"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/watch"
)

// LimitPendingBytes is passed to Config.LimitHit when too many fetched bytes are waiting to be appended to slow
// partitions.
const LimitPendingBytes = "replication_pending_bytes"

// Partition is a hosted replica. See partition.Partition for the methods.
type Partition interface {
	Topic() string
	TopicPartition() cluster.TopicPartition

	// As the leader:
	Read(req partition.ReadRequest) (partition.ReadResult, error)
	AddWaiter(w *partition.Waiter)
	RemoveWaiter(w *partition.Waiter)
	HighWatermark() cluster.Offset
	StateAtLocalStart(epoch cluster.LeaderEpoch) (partition.RemoteState, error)

	// As a follower:
	FetchPosition() (partition.FetchPosition, bool)
	AppendFetched(f partition.Fetched) error
	AwaitSynced(ctx context.Context) error
	TruncateToLeader(epoch cluster.LeaderEpoch, d partition.Divergence) error
	RestartAtLogStart(epoch cluster.LeaderEpoch, start cluster.Offset) error
	ShouldRestartFromTier() bool
	RestartFromTier(ctx context.Context, epoch cluster.LeaderEpoch) error
	StartFromLeader(epoch cluster.LeaderEpoch, leaderState func() (partition.RemoteState, error)) error
}

// FetchSource is the endpoint and broker epoch of a broker to fetch from. Address is empty if it is unknown.
type FetchSource struct {
	peer.Endpoint
	Epoch cluster.BrokerEpoch
}

// Config configures a Manager. Every field but Traffic must be set.
type Config struct {
	Self        cluster.BrokerID
	BrokerEpoch func() cluster.BrokerEpoch
	Mesh        *peer.Mesh
	// Source looks a broker up in the latest image.
	Source     func(cluster.BrokerID) FetchSource
	Controller watch.Submitter
	LogDirs    []string
	Throttles  *replicaquota.Set
	Bundles    bundle.Store
	Traffic    *traffic.Meter
	// CheckFiles verifies a local replica's segment files when another calls CheckReplica. It is called only for
	// replicas that have been given a role.
	CheckFiles func(cluster.TopicPartition, partition.CopyCheck) (partition.CopyProgress, error)
	// LowDirs returns the log directories that have no room for mirrors, without waiting for a disk. It is called only
	// after a replica has been given a role.
	LowDirs func() []cluster.DirectoryID
	// ServesConsumers reports whether consumers may be redirected to a follower (KIP-392). It must not block.
	ServesConsumers func(follower cluster.BrokerID) bool
	// Fetchers returns num.replica.fetchers, from 1 to config.ReplicaFetchersMax. It must not block.
	Fetchers func() int

	PartitionBytes int32         // replica.fetch.max.bytes
	ResponseBytes  int32         // replica.fetch.response.max.bytes
	Wait           time.Duration // replica.fetch.wait.max.ms
	Backoff        time.Duration // replica.fetch.backoff.ms
	SocketTimeout  time.Duration // replica.socket.timeout.ms
	LagMax         time.Duration // replica.lag.time.max.ms

	Logger   *slog.Logger
	Registry prometheus.Registerer
	LimitHit func(limit string)

	positionsMax int // tests lower defaultPartitionsPerFetchMax
}

// longPollTimeout returns the maximum wait of a follower's fetch, which is a fraction of replica.lag.time.max.ms at
// most.
func (c *Config) longPollTimeout() time.Duration {
	return max(min(c.Wait, c.LagMax/4), 2*shortLinger)
}

// idleTimeout is how long a connection may be silent before it is closed. It is short enough for a follower to
// reconnect before it drops out of the ISR.
func (c *Config) idleTimeout() time.Duration {
	const least = 100 * time.Millisecond
	return c.longPollTimeout() + max(min(c.SocketTimeout, c.LagMax/3), least)
}
