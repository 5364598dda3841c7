package txn

import "errors"

// Refusals of a request. Package api maps them to Kafka's codes.
var (
	// ErrInvalidRequest: the transactional id is empty or too long.
	ErrInvalidRequest = errors.New("invalid transactional request")
	// ErrInvalidTimeout: the timeout is not positive, or above transaction.max.timeout.ms.
	ErrInvalidTimeout = errors.New("invalid transaction timeout")
	// ErrInvalidProducerIDMapping: the transactional id is unknown, or has another
	// producer id.
	ErrInvalidProducerIDMapping = errors.New("the producer id does not belong to the transactional id")
	// ErrProducerFenced: a newer instance or a timeout has raised the epoch.
	ErrProducerFenced = errors.New("the producer's epoch is not the current one")
	// ErrInvalidState: the request contradicts the state of the transaction.
	ErrInvalidState = errors.New("the request does not fit the state of the transaction")
	// ErrAbortable: the partition was not added to the transaction.
	ErrAbortable = errors.New("the partition is not part of the transaction")
	// ErrIDNotFound: the coordinator does not know the transactional id.
	ErrIDNotFound = errors.New("unknown transactional id")
	// ErrCoordinatorFenced: a newer coordinator has written a marker.
	ErrCoordinatorFenced = errors.New("a newer transaction coordinator has taken over")
)

// Errors after which the same request may succeed.
var (
	// ErrConcurrent: the markers of the previous transaction are still being written.
	ErrConcurrent = errors.New("the previous transaction is still completing")
	// ErrAbandonedConnection: the request may be a late one of an earlier transaction. It may succeed on a new connection.
	ErrAbandonedConnection = errors.New("the producer has since used a newer connection")
	// ErrNotCoordinator: another broker coordinates the transactional id.
	ErrNotCoordinator = errors.New("not the coordinator of the transactional id")
	// ErrCoordinatorLoading: this broker is about to coordinate the transactional id.
	ErrCoordinatorLoading = errors.New("the transaction coordinator is loading")
	// ErrCoordinatorNotAvailable: the coordinator cannot be reached or cannot write.
	ErrCoordinatorNotAvailable = errors.New("the transaction coordinator is not available")
)

// ErrNeedProducerID asks the caller to run a transition again with TransitionEnv.FreshID.
var ErrNeedProducerID = errors.New("the transition needs a new producer id")

// ErrMalformedRecord marks a record that is damaged, or of a newer version.
var ErrMalformedRecord = errors.New("unreadable transaction record")
