package api

import (
	"context"
	"slices"

	"strandline/broker/txn"
	"strandline/broker/txnroute"
	"strandline/internal/cluster"
)

// Transactions is this broker's transaction coordinator. A call returns once its
// record is committed. Errors are those of package txn. version is the transaction
// version that the request follows, and connection its Conn.Number.
type Transactions interface {
	txnroute.Coordinator
	// Init and End return the id and epoch to continue with, or txn.NoProducer.
	Init(ctx context.Context, id string, p txn.Producer, timeoutMs int32) (txn.Producer, error)
	End(
		ctx context.Context,
		id string,
		p txn.Producer,
		version int16,
		commit bool,
		connection uint64,
	) (txn.Producer, error)
	Add(
		ctx context.Context,
		id string,
		p txn.Producer,
		version int16,
		partitions []txn.Partition,
		connection uint64,
	) error
	Describe(ctx context.Context, id string) (txn.Metadata, error)
	List(ctx context.Context, filter txn.Filter) ([]txn.Listing, error)
}

// noTransactions stands for a broker that coordinates no transactional id.
type noTransactions struct{}

func (noTransactions) Verify(_ context.Context, v txnroute.Verification) []error {
	return slices.Repeat([]error{txn.ErrNotCoordinator}, len(v.Partitions))
}

func (noTransactions) Init(context.Context, string, txn.Producer, int32) (txn.Producer, error) {
	return txn.NoProducer, txn.ErrNotCoordinator
}

func (noTransactions) End(context.Context, string, txn.Producer, int16, bool, uint64) (txn.Producer, error) {
	return txn.NoProducer, txn.ErrNotCoordinator
}

func (noTransactions) Add(context.Context, string, txn.Producer, int16, []txn.Partition, uint64) error {
	return txn.ErrNotCoordinator
}

func (noTransactions) Describe(context.Context, string) (txn.Metadata, error) {
	return txn.UnknownMetadata(), txn.ErrNotCoordinator
}

func (noTransactions) List(context.Context, txn.Filter) ([]txn.Listing, error) { return nil, nil }

func txnProducer(id int64, epoch int16) txn.Producer {
	return txn.Producer{ID: cluster.ProducerID(id), Epoch: cluster.ProducerEpoch(epoch)}
}

// txnErrorCode maps a transaction coordinator error to a Kafka error code. Request versions that do not support
// PRODUCER_FENCED get INVALID_PRODUCER_EPOCH instead.
func (h *Handler) txnErrorCode(id string, err error, supportsProducerFenced bool) int16 {
	code := codeOf(err)
	switch {
	case code == codeProducerFenced && !supportsProducerFenced:
		return codeInvalidProducerEpoch
	case code == codeUnknownServerError && h.create.refused.Allow("transactional request", autoCreateFailureLogInterval):
		h.cfg.Logger.Error("a transactional request failed; this is said once a minute",
			"transactional_id", id[:min(len(id), loggedGroupIDBytesMax)], "error", err)
	}
	return code
}
