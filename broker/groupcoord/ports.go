package groupcoord

import (
	"context"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/txnroute"
	"strandline/metadata/image"
)

// Runtime runs a state machine for each offsets partition that this broker leads. *coordruntime.Runtime implements it.
type Runtime interface {
	Do(partition int32, fn func(now time.Time, m coordruntime.Machine, tx *coordruntime.Tx)) error
	Read(partition int32, fn func(coordruntime.Reader) error) error
	LedPartitions() (loaded, loading []int32)
	BeginVerification(partition int32, p coordruntime.Producer, adds bool) (coordruntime.Producer, error)
}

// Verifier checks with the transaction coordinator that partitions belong to a transaction. *txnroute.Router implements
// it.
type Verifier interface {
	Verify(ctx context.Context, v txnroute.Verification) []error
}

// Watch is the part of watch.Watch that groups use.
type Watch interface {
	Image() *image.Image
	Subscribe(fn func(img *image.Image, d *image.Delta)) (cancel func())
}

// Schema maps keys of __consumer_offsets to keys of the view.
type Schema struct{}
