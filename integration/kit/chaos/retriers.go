package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
	"strandline/metadata/handover"
)

const (
	// retrierPace is the mean pause of a retrying producer during an operation. It is below a follower's round trip, so
	// that a leader usually has records which its followers lack.
	retrierPace = 10 * time.Millisecond
	// retrierBackoff follows a failure that names no other leader.
	retrierBackoff = 100 * time.Millisecond
	// pauseEndMax is how long a paused write may wait for its answer, whatever fails.
	pauseEndMax = handover.PauseMax + 200*time.Millisecond
	// plannedWaitMax is the same without a fault.
	plannedWaitMax = time.Second
)

// retrier is a producer without idempotence that sends each batch until it is acknowledged. Retries may reorder the
// batches that are in flight together, so each place in flight is a producer of its own in the history.
type retrier struct {
	acks   int16
	places []*producer
	last   time.Time // when the last round began
}

func (r *run) startRetriers(ctx context.Context) {
	for _, p := range r.partitions {
		if !r.plan.Handovers || p.internal() {
			continue
		}
		for _, t := range []*retrier{
			{acks: 1, places: []*producer{newProducer(21), newProducer(22)}},
			{acks: -1, places: []*producer{newProducer(23), newProducer(24)}},
		} {
			r.spawn(ctx, p, retrierPace, func(w *worker) error { return t.round(ctx, w) })
		}
	}
}

func (t *retrier) round(ctx context.Context, w *worker) error {
	if !w.run.hurrying.Load() && time.Since(t.last) < 2*w.run.plan.Pace {
		return nil
	}
	t.last = time.Now()
	w.answerMax = strainedWaitMax
	if w.run.plan.Interrupts {
		w.answerMax = pauseEndMax
	}
	var pending []batch
	for _, p := range t.places[:1+w.rng.IntN(len(t.places))] {
		pending = append(pending, p.newBatch(w))
	}
	for {
		asked := w.at.Leader
		if pending = t.send(w, pending); len(pending) == 0 {
			return nil
		}
		if w.at.Leader == asked {
			if !sleep(ctx, retrierBackoff) {
				return ctx.Err()
			}
			w.refresh()
		}
		if s := w.run.strained.Load(); w.run.plan.Interrupts || (s != nil && s.doubles) {
			for _, b := range pending {
				w.record(history.Event{Kind: history.Resent, Records: b.records})
			}
		}
	}
}

// send produces batches on one connection, and returns those that failed. It turns to a newer leader that a refusal
// names.
func (t *retrier) send(w *worker, batches []batch) (failed []batch) {
	exact, kind := !w.run.plan.Interrupts, history.Acked
	if t.acks == 1 && !exact {
		kind = history.AckedByLeader
	}
	var requests []kmsg.Request
	for _, b := range batches {
		requests = append(requests, patientProduceRequest(w.p.name, t.acks, b.bytes))
	}
	began, next := time.Now(), w.at
	responses, err := w.exchange(w.at.Leader, requests...)
	if waited := time.Since(began); exact && waited > w.run.plannedWait() {
		w.run.outage(w.p, "a write with acks=%d waited %v for node %d", t.acks, waited, w.at.Leader)
	}
	if err != nil {
		w.record(history.Event{Kind: history.Note, Text: "retrying after: " + err.Error()})
	}
	for i, resp := range responses {
		switch refusal := w.noteAnswer(kind, batches[i], resp); {
		case refusal == nil:
			continue
		case errors.Is(refusal, kerr.NotLeaderForPartition):
			w.record(history.Event{Kind: history.Redirected, Records: batches[i].records})
		case exact:
			w.run.outage(w.p, "node %d refused a write with acks=%d: %v", w.at.Leader, t.acks, refusal)
		}
		failed = append(failed, batches[i])
		if hint := answerIn(resp).CurrentLeader; hint.LeaderID > 0 && hint.LeaderEpoch > next.LeaderEpoch {
			next.Leader, next.LeaderEpoch = hint.LeaderID, hint.LeaderEpoch
		}
	}
	w.at = next
	return append(failed, batches[len(responses):]...)
}

// plannedWait returns how long a write may now wait for its answer.
func (r *run) plannedWait() time.Duration {
	if r.strained.Load() != nil {
		return strainedWaitMax
	}
	return plannedWaitMax
}

// patientProduceRequest has a timeout that outlasts every pause, and a version whose refusals name the leader.
func patientProduceRequest(topic string, acks int16, batch []byte) *kmsg.ProduceRequest {
	req := produceRequest(topic, acks, batch)
	req.Version, req.TimeoutMillis = 10, 30_000
	return req
}
