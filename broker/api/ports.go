package api

import (
	"context"
	"errors"
	"time"

	"strandline/broker/partition"
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

// Replicas finds the replicas hosted by this broker. Get is called for
// partitions that are in the image; an error that is not partition.ErrStorage
// means that the partition is not hosted here (yet).
type Replicas interface {
	Get(tp cluster.TopicPartition) (Partition, error)
}

// LogDirs are the log directories of this broker. Paths are absolute.
type LogDirs interface {
	// Known says that log.dirs lists the directory.
	Known(dir string) bool
	// Move starts to move a replica to a directory. It fails with partition.ErrStorage if
	// either is offline, and with ErrReplicaNotAvailable if this broker has no such replica.
	Move(tp cluster.TopicPartition, dir string) error
	// Describe lists each directory's replicas by topic.
	Describe() []LogDir
}

// LogDir describes a log directory. An offline directory lists no replicas.
type LogDir struct {
	Path                    string
	Offline, Cordoned       bool
	TotalBytes, UsableBytes int64 // sizes of the file system; -1 if unknown
	Replicas                []LogDirReplica
}

// LogDirReplica is a replica in a log directory. Future marks a copy being moved there,
// which is Lag offsets behind.
type LogDirReplica struct {
	Topic     string
	Partition int32
	Bytes     int64
	Lag       int64
	Future    bool
}

// ErrReplicaNotAvailable: no replica of the partition is on this broker.
var ErrReplicaNotAvailable = errors.New("no replica of the partition on this broker")

// PendingAck tracks an append that has not yet reached the durability that its acks setting requires.
type PendingAck interface {
	Done() <-chan struct{}
	Err() error // the outcome, once Done is closed
	WaitsSince(start time.Time) (flush, replication time.Duration)
}

// Partition is the handlers' interface to a hosted replica. HostedPartition adapts a
// partition.Partition to it.
type Partition interface {
	Append(req partition.AppendRequest) (partition.AppendResult, PendingAck, error)
	AppendMarker(m partition.Marker) (*partition.PendingAck, error)
	BeginVerification(w producerstate.TxnWrite) (producerstate.VerificationGuard, error)
	Read(req partition.ReadRequest) (partition.ReadResult, error)
	ReadRemote(ctx context.Context, req partition.ReadRequest) (partition.ReadResult, error)
	AddWaiter(w *partition.Waiter)
	RemoveWaiter(w *partition.Waiter)
	OffsetsBefore(timestamp int64, max int, replica cluster.BrokerID) ([]cluster.Offset, error)
	ListOffset(ctx context.Context, req partition.ListOffsetRequest) (partition.ListOffsetResult, error)
	DeleteRecords(ctx context.Context, offset cluster.Offset) (cluster.Offset, error)
	Producers() ([]producerstate.Entry, error)
	// DiskFull reports whether an append would find the disk full now.
	DiskFull() bool
	// MaxBatchBytes returns the topic's max.message.bytes.
	MaxBatchBytes() int
	// HasWholeLog reports whether the replica of a tiered, compacted topic does without the tier for reads.
	HasWholeLog() bool
	EpochEnd(current, epoch cluster.LeaderEpoch) (cluster.LeaderEpoch, cluster.Offset, error)
	ConsumerEpochEnd(current, epoch cluster.LeaderEpoch) (cluster.LeaderEpoch, cluster.Offset, error)
}

// HostedPartition adapts a *partition.Partition to the Partition interface.
type HostedPartition struct{ *partition.Partition }

// Append appends to the partition, and turns a nil *partition.PendingAck into a nil interface.
func (h HostedPartition) Append(req partition.AppendRequest) (partition.AppendResult, PendingAck, error) {
	res, ack, err := h.Partition.Append(req)
	if ack == nil {
		return res, nil, err
	}
	return res, ack, err
}

// MaxBatchBytes implements Partition.
func (h HostedPartition) MaxBatchBytes() int { return int(h.Settings().MaxMessageBytes) }

// Cluster is this node's view of the cluster, and its way to change it.
type Cluster interface {
	// Image returns the latest image; it costs next to nothing.
	Image() *image.Image
	// Submit asks the controller for a change and waits for its outcome.
	Submit(ctx context.Context, req request.Request) (request.Result, error)
	// Quorum describes the metadata quorum.
	Quorum() (watch.Quorum, error)
}
