package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
)

// startShortLived adds producers that conclude and abort as librdkafka does. They write to a partition that keeps all
// its records, because a record without an offset cannot be told from one that was deleted.
func (r *run) startShortLived(ctx context.Context) {
	i := slices.IndexFunc(r.partitions, func(p *partition) bool {
		return !p.keyed() && !p.trimmed && !r.plan.mayLose(p.topic)
	})
	if i < 0 {
		return
	}
	p := r.partitions[i]
	r.spawn(ctx, p, r.plan.Pace/2, (&newcomer{next: history.ID{Producer: 6}}).round)
	if !r.plan.Transactions {
		return
	}
	a := &aborter{target: p}
	a.next = history.ID{Producer: 10}
	r.spawn(ctx, p, r.plan.Pace, func(w *worker) error {
		a.worker = w
		return a.round()
	})
}

// batchesInFlight makes batches of one record each, as many as may be in flight.
func (w *worker) batchesInFlight(from origin, next *history.ID) []batch {
	batches := make([]batch, 1+w.rng.IntN(inFlightMax))
	for i := range batches {
		batches[i] = newBatch(from, *next, []kmsg.Record{{Value: fmt.Appendf(nil, "%x", w.rng.Uint32())}})
		w.record(history.Event{Kind: history.Sent, Records: batches[i].records})
		from.sequence++
		next.Number++
	}
	return batches
}

// sendAndConclude sends batches on one connection, with pauses in which an outage may end. It takes an acknowledgement
// for that of all earlier batches too. It returns how many it takes for delivered, and why it has no more.
func (w *worker) sendAndConclude(node int32, batches []batch, request func([]byte) kmsg.Request) (int, error) {
	var requests []kmsg.Request
	for _, b := range batches {
		requests = append(requests, request(b.bytes))
	}
	w.gap = upTo(w.rng, 400*time.Millisecond)
	responses, unanswered := w.exchange(node, requests...)
	w.gap = 0

	var delivered int
	var refusal error
	for i, resp := range responses {
		if err := w.noteAnswer(history.Acked, batches[i], resp); err != nil {
			refusal = cmp.Or(refusal, err)
			continue
		}
		for _, b := range batches[delivered:i] {
			w.record(history.Event{Kind: history.Concluded, Records: b.records})
		}
		delivered, refusal = i+1, nil
	}
	return delivered, cmp.Or(unanswered, refusal)
}

// newcomer is a series of idempotent producers. Each ends once its first batches are delivered.
type newcomer struct {
	next    history.ID
	pending []batch
}

func (n *newcomer) round(w *worker) error {
	if len(w.at.Replicas) == 0 {
		return errNoLeader
	}
	// Any replica gives an id while the leader is down. By stale metadata, it may get the batches too.
	other := pick(w.rng, w.at.Replicas...)
	if len(n.pending) == 0 {
		id, err := w.producerID(other)
		if err != nil {
			return err
		}
		n.pending = w.batchesInFlight(origin{id: id}, &n.next)
	}
	delivered, err := w.sendAndConclude(pick(w.rng, w.at.Leader, other), n.pending, func(b []byte) kmsg.Request {
		return produceRequest(w.p.name, -1, b)
	})
	n.pending = n.pending[delivered:]
	return err
}

// aborter is a series of transactional producers of the first protocol. Each aborts instead of retrying a batch, and
// then uses the sequence numbers of its undelivered batches again.
type aborter struct {
	transactor
	target *partition
}

func (a *aborter) round() error {
	if !a.ready || a.unsure || a.rng.IntN(10) == 0 {
		if err := a.start(); err != nil {
			return err
		}
	}
	a.ready = false
	if err := a.retry("AddPartitionsToTxn", transactionsTopic, func(leader int32) error {
		return a.addPartitions(leader, a.session, []*partition{a.target})
	}); err != nil {
		return err
	}
	txn, s := a.run.transactions.Add(1), a.session
	leader := a.turnTo(a.target.name)
	batches := a.batchesInFlight(origin{id: s.id, epoch: s.epoch, sequence: s.sequences[a.target], txn: txn}, &a.next)
	delivered, err := a.sendAndConclude(leader, batches, func(b []byte) kmsg.Request {
		return s.produceRequest(a.target.name, b)
	})
	s.sequences[a.target] += int32(delivered)
	// An unanswered batch may still arrive, and join the next transaction. A final error ends the epoch too.
	a.unsure = a.unsure || (err != nil && !kerr.IsRetriable(err))
	return errors.Join(err, a.end(txn, err == nil))
}

func (a *aborter) start() error {
	a.ready = false
	return a.retry("InitProducerId", transactionsTopic, func(leader int32) (err error) {
		a.session, err = a.initSession(leader, session{name: "aborter", id: -1, epoch: -1}, 2*retryMax)
		a.unsure = false
		return err
	})
}
