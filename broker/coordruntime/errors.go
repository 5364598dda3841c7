package coordruntime

import (
	"errors"
	"fmt"
)

// Outcomes of Do, Read and Tx.AfterCommit.
var (
	// ErrNotCoordinator: this broker does not lead the partition. In Tx.AfterCommit and
	// Unload: leadership was lost or the shard must reload before the append was confirmed.
	// The records may still survive.
	ErrNotCoordinator = errors.New("not the coordinator of the partition")
	// ErrLoading: this broker leads the partition and has not loaded it yet;
	// retriable.
	ErrLoading = errors.New("coordinator is loading the partition")
	// ErrBusy: the partition's event queue is full, and the event was not queued; retriable.
	ErrBusy = errors.New("coordinator has too many events waiting")
	// ErrTooLarge: the records of one event do not fit one batch.
	ErrTooLarge = errors.New("records of one event are larger than a batch may be")
	// ErrClosed: the runtime is closed.
	ErrClosed = errors.New("coordinator is closed")
)

// TooLargeError is ErrTooLarge with the size of the event's records and the topic's max.message.bytes.
type TooLargeError struct{ Bytes, Limit int }

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("%v: %d bytes, max.message.bytes %d", ErrTooLarge, e.Bytes, e.Limit)
}

func (e *TooLargeError) Unwrap() error { return ErrTooLarge }

// errViewReplaced stops a shard whose view must be rebuilt. A new shard then starts.
var errViewReplaced = errors.New("the view is built again")

// errViewInUse: an earlier local replica of the same partition has not released the view yet.
var errViewInUse = errors.New("the view is still in use")

// errRebuiltViewMismatch: a view that was just rebuilt still does not match its log. The rebuild
// is retried after a delay.
var errRebuiltViewMismatch = errors.New("the log contradicts itself")

// errLeadershipEnded: the shard has stopped serving its partition.
var errLeadershipEnded = errors.New("the leadership is over")
