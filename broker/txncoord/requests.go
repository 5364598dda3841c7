package txncoord

import (
	"context"
	"fmt"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/txn"
	"strandline/broker/txnroute"
	"strandline/internal/cluster"
)

// Init serves InitProducerId. It waits for the abort of an ongoing transaction.
func (c *Coordinator) Init(ctx context.Context, id string, p txn.Producer, timeoutMs int32) (txn.Producer, error) {
	if err := txn.CheckID(id); err != nil {
		return txn.NoProducer, err
	}
	if longest := c.cfg.Transactions.MaxTimeout; timeoutMs <= 0 || time.Duration(timeoutMs)*time.Millisecond > longest {
		return txn.NoProducer, fmt.Errorf("%w: %d ms, and transaction.max.timeout.ms is %d",
			txn.ErrInvalidTimeout, timeoutMs, longest.Milliseconds())
	}
	m, err := c.runTransition(ctx, id, noConnection, func(m txn.Metadata, env txn.TransitionEnv) txn.Result {
		return m.Init(env, p, timeoutMs)
	})
	return m.ClientProducer(), err
}

// Add adds partitions to the producer's transaction. connection numbers the client's connection: newer ones have
// higher numbers, and 0 is not checked (X5).
func (c *Coordinator) Add(
	ctx context.Context, id string, p txn.Producer, version int16, partitions []txn.Partition, connection uint64,
) error {
	_, err := c.runTransition(ctx, id, connection, func(m txn.Metadata, env txn.TransitionEnv) txn.Result {
		return m.Add(env, p, version, partitions)
	})
	return err
}

// Verify handles a partition leader's request to check that partitions belong to a transaction, or to add them. It
// returns nil if the producer may write to all of them, and otherwise one result per partition.
func (c *Coordinator) Verify(ctx context.Context, v txnroute.Verification) []error {
	p := txn.Producer{ID: v.ProducerID, Epoch: v.ProducerEpoch}
	m, err := c.runTransition(
		ctx,
		v.TransactionalID,
		noConnection,
		func(m txn.Metadata, env txn.TransitionEnv) txn.Result {
			if v.Add {
				return m.Add(env, p, txn.Version2, v.Partitions)
			}
			return m.Verify(p)
		},
	)
	if err == nil {
		err = txn.ErrAbortable
	}
	var errs []error
	for i, partition := range v.Partitions {
		if m.Has(partition) {
			continue
		}
		if errs == nil {
			errs = make([]error, len(v.Partitions))
		}
		errs[i] = err
	}
	return errs
}

// End commits or aborts the producer's transaction. It returns once the decision is committed; the markers are written
// in the background. connection is as for Add.
func (c *Coordinator) End(
	ctx context.Context, id string, p txn.Producer, version int16, commit bool, connection uint64,
) (txn.Producer, error) {
	m, err := c.runTransition(ctx, id, connection, func(m txn.Metadata, env txn.TransitionEnv) txn.Result {
		return m.End(env, p, version, commit)
	})
	return m.ClientProducer(), err
}

// Describe returns the committed state of an id, or txn.ErrIDNotFound.
func (c *Coordinator) Describe(ctx context.Context, id string) (m txn.Metadata, err error) {
	tp, err := c.partitionOf(id)
	if err != nil {
		return m, err
	}
	err = c.readView(ctx, tp, func(r coordruntime.Reader) (err error) {
		m, err = readTxnMetadata(r, txn.Key(id))
		return err
	})
	if err == nil && !m.Known() {
		err = txn.ErrIDNotFound
	}
	return m, err
}

// List returns the matching ids of all partitions that this broker leads. It
// fails with txn.ErrCoordinatorLoading if the list would be incomplete.
func (c *Coordinator) List(ctx context.Context, filter txn.Filter) ([]txn.Listing, error) {
	topic, ok := c.cfg.Image().Topic(txn.Topic)
	if !ok {
		return nil, nil
	}
	var list []txn.Listing
	now := c.cfg.Expiry.Stamp()
	for i, p := range topic.Partitions {
		if p.Leader != c.cfg.Node {
			continue
		}
		err := c.readView(ctx, cluster.TopicPartition{Topic: topic.ID, Partition: int32(i)},
			func(r coordruntime.Reader) error {
				return scanTxnMetadata(r, nil, func(id string, m txn.Metadata) bool {
					if filter.Matches(id, m, now) {
						list = append(list, txn.Listing{ID: id, ProducerID: m.Producer.ID, State: m.State})
					}
					return ctx.Err() == nil
				})
			})
		if err != nil {
			return nil, fmt.Errorf("%w: %s", txn.ErrCoordinatorLoading, err.Error())
		}
	}
	return list, toTxnError(ctx.Err())
}

// readView calls fn with a reader of the committed state of tp, which this broker must lead.
func (c *Coordinator) readView(
	ctx context.Context, tp cluster.TopicPartition, fn func(coordruntime.Reader) error,
) error {
	return c.retryWhileLoading(ctx, tp, func() error { return c.runtime.Read(tp.Partition, fn) })
}

// readTxnMetadata returns the transactional id's metadata stored under a record key.
func readTxnMetadata(r coordruntime.Reader, key []byte) (txn.Metadata, error) {
	e, ok, err := r.Get(key)
	if err != nil || !ok {
		return txn.UnknownMetadata(), err
	}
	return txn.ParseValue(e.Value)
}

// scanTxnMetadata calls visit for each transactional id, starting at the record key from, until visit returns false. It
// skips records that cannot be decoded; requests for those ids report the error.
func scanTxnMetadata(r coordruntime.Reader, from []byte, visit func(id string, m txn.Metadata) bool) error {
	for e, err := range r.ScanFrom(nil, from) {
		if err != nil {
			return err
		}
		id, ok := txn.ParseKey(e.Key)
		if m, err := txn.ParseValue(e.Value); ok && err == nil && !visit(id, m) {
			break
		}
	}
	return nil
}
