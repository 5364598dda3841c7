package txnroute

import (
	"context"
	"errors"
	"slices"
	"time"

	"strandline/broker/txn"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

const (
	// verifyTimeout bounds the wait for a coordinator's reply to a verification.
	verifyTimeout = 5 * time.Second
	// coordinatorSearchTimeout bounds retries while the coordinator moves. Retrying here saves the client an error and a
	// back-off.
	coordinatorSearchTimeout = 500 * time.Millisecond
)

// Verify asks the transaction coordinator whether v's partitions belong to the transaction. It returns nil if all do,
// and otherwise one result per partition: nil or an error of package txn. If no coordinator gives an answer, every
// result is txn.ErrCoordinatorNotAvailable.
func (r *Router) Verify(ctx context.Context, v Verification) []error {
	began := time.Now()
	for pause := backoffMin; ctx.Err() == nil && r.ctx.Err() == nil; pause *= 2 {
		img, changed := r.image()
		outcome := r.verifyOnce(ctx, img, v)
		if !slices.ContainsFunc(outcome, func(err error) bool { return err != nil }) {
			return nil
		}
		if !slices.ContainsFunc(outcome, isInconclusive) {
			return outcome
		}
		if time.Since(began)+pause > coordinatorSearchTimeout {
			break
		}
		select {
		case <-changed:
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	return uniformReply(len(v.Partitions), txn.ErrCoordinatorNotAvailable)
}

// isInconclusive reports whether an outcome says nothing about the transaction.
func isInconclusive(err error) bool {
	return slices.ContainsFunc([]error{
		txn.ErrNotCoordinator, txn.ErrCoordinatorLoading, errUnreachable, errBusy, errCallFailed, errMarkerPending,
		context.Canceled, context.DeadlineExceeded,
	}, func(cause error) bool { return errors.Is(err, cause) })
}

func (r *Router) verifyOnce(ctx context.Context, img *image.Image, v Verification) (outcome reply) {
	broker, asked := coordinatorOf(img, v.TransactionalID)
	c := verifyCall{Verification: v, epoch: asked.epoch}
	switch broker {
	case cluster.NoBroker:
		return uniformReply(len(v.Partitions), txn.ErrNotCoordinator)
	case r.cfg.Self:
		outcome = r.serveVerify(ctx, c)
	default:
		c.topics = make([]cluster.TopicID, len(v.Partitions))
		for i, p := range v.Partitions {
			if t, ok := img.Topic(p.Topic); ok {
				c.topics[i] = t.ID
			}
		}
		outcome = r.verifyOnBroker(ctx, broker, c)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newestEpochs[asked.tp] > asked.epoch { // a newer coordinator may have ended the transaction (R4)
		return uniformReply(len(v.Partitions), txn.ErrNotCoordinator)
	}
	return outcome
}

// verifyOnBroker sends a verification to another broker. It waits for the reply only while that broker remains the
// coordinator.
func (r *Router) verifyOnBroker(ctx context.Context, broker cluster.BrokerID, c verifyCall) reply {
	replies := make(chan reply, 1)
	r.call(ctx, broker, c, replyHandler{len(c.Partitions), func(outcome reply) {
		select {
		case replies <- outcome:
		default:
		}
	}})
	for {
		img, changed := r.image()
		if now, _ := coordinatorOf(img, c.TransactionalID); now != broker || ctx.Err() != nil {
			return uniformReply(len(c.Partitions), txn.ErrNotCoordinator)
		}
		select {
		case outcome := <-replies:
			return outcome
		case <-changed:
		case <-ctx.Done():
		}
	}
}
