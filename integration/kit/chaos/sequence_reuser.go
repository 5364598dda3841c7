package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
)

// sequenceReuserName is the producer in the ids of a sequenceReuser's records.
const sequenceReuserName = 11

var errAnswerLost = errors.New("the producer has lost an answer")

// sequenceReuser is a series of idempotent producers that act as kafkajs does. After any error, each takes the batch's
// sequence numbers back, and chooses a partition anew for the retry.
type sequenceReuser struct {
	all []*partition

	id int64 // -1 until the next producer has one
	// targets are the partitions that this producer may still choose.
	targets   []*partition
	sequences map[*partition]int32

	next    history.ID    // of the first pending record
	pending []kmsg.Record // of the send that is being retried
}

// startSequenceReuser writes to the partitions that keep all their records.
func (r *run) startSequenceReuser(ctx context.Context) {
	all := slices.DeleteFunc(slices.Clone(r.partitions), func(p *partition) bool {
		return p.keyed() || p.trimmed || r.plan.mayLose(p.topic) || p.name == history.DeadLetterTopic
	})
	if len(all) > 0 {
		s := &sequenceReuser{all: all, id: -1, next: history.ID{Producer: sequenceReuserName}}
		r.spawn(ctx, all[0], r.plan.Pace, s.round)
	}
}

func (s *sequenceReuser) round(w *worker) (err error) {
	if s.id < 0 {
		s.targets, s.sequences = slices.Clone(s.all), map[*partition]int32{}
		s.id, err = w.producerID(w.turnTo(s.all[0].name))
		return err
	}
	if len(s.pending) == 0 {
		for range pick(w.rng, 1, 1, 1, 1, 2) {
			s.pending = append(s.pending, kmsg.Record{Value: fmt.Appendf(nil, "%x", w.rng.Uint32())})
		}
	}
	target := pick(w.rng, s.targets...)
	if err = s.send(w, target); err == nil {
		s.sequences[target] += int32(len(s.pending))
		s.endSend()
		return nil
	}
	if target.tiered { // the batch may leave the disk, and the next one would then be taken for its duplicate
		s.targets = slices.DeleteFunc(s.targets, func(p *partition) bool { return p == target })
	}
	switch {
	case (refused(err) && !kerr.IsRetriable(err)) || len(s.targets) == 0:
		s.id = -1
		s.endSend()
	case w.rng.IntN(3) == 0: // the send has used up its retries
		s.endSend()
	}
	return err
}

// send stamps the pending records anew, and sends them once.
func (s *sequenceReuser) send(w *worker, target *partition) error {
	leader := w.turnTo(target.name)
	b := newBatch(origin{id: s.id, sequence: s.sequences[target]}, s.next, s.pending)
	w.record(history.Event{Kind: history.Sent, Records: b.records})
	req := produceRequest(target.name, -1, b.bytes)
	req.Version = 7 // as kafkajs; the broker trusts the sequence numbers of later versions
	responses, err := w.exchange(leader, req)
	if err != nil {
		return err
	}
	if w.rng.IntN(6) == 0 {
		w.close()
		return errAnswerLost
	}
	return w.noteAnswer(history.Acked, b, responses[0])
}

func (s *sequenceReuser) endSend() {
	s.next.Number += int32(len(s.pending))
	s.pending = nil
}
