package txnroute

import (
	"context"

	"strandline/broker/txn"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// Marker is the outcome of a transaction.
type Marker struct {
	TransactionalID string
	ProducerID      cluster.ProducerID
	ProducerEpoch   cluster.ProducerEpoch
	// CoordinatorEpoch is the leader epoch of the id's partition of __transaction_state.
	CoordinatorEpoch int32
	Commit           bool
	// Version is the transaction.version under which the transaction ended.
	Version int16
}

// Verification asks whether partitions belong to a producer's open transaction.
type Verification struct {
	TransactionalID string
	ProducerID      cluster.ProducerID
	ProducerEpoch   cluster.ProducerEpoch
	// Add asks the coordinator to add the partitions instead of only checking them (transaction.version 2).
	Add        bool
	Partitions []txn.Partition
}

// Coordinator is this broker's transaction coordinator.
type Coordinator interface {
	// Verify returns nil if all partitions belong to the transaction. Otherwise it returns one result per partition: nil
	// or an error of package txn. It may wait until ctx ends.
	Verify(ctx context.Context, v Verification) []error
}

// Logs are this broker's replicas.
type Logs interface {
	// AppendMarker appends a marker if this broker leads the partition in that epoch.
	// The Ack is nil if the marker is committed already. Errors are those of
	// package partition.
	AppendMarker(tp cluster.TopicPartition, epoch cluster.LeaderEpoch, m Marker) (Ack, error)
}

// Ack is an append that is not committed yet; *partition.PendingAck implements it.
type Ack interface {
	Done() <-chan struct{}
	Err() error
}

// Watch is this broker's copy of the metadata.
type Watch interface {
	Image() *image.Image
	Subscribe(fn func(img *image.Image, d *image.Delta)) (cancel func())
	// CatchUp returns once the image holds all that the controller has committed.
	CatchUp(ctx context.Context) error
}
