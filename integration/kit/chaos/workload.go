package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
)

// inFlightMax is the number of batches for which a broker recognises a retry.
const inFlightMax = 5

// placement is a partition's leader, epoch and replicas.
type placement = kmsg.MetadataResponseTopicPartition

// partition is what the clients of one topic share.
type partition struct {
	topic
	acks     atomic.Int64 // acknowledged requests of its main writer
	ackedAt  atomic.Int64 // the offset of the last of them
	retrying atomic.Bool  // the idempotent producer has unacknowledged batches

	switched atomic.Int32 // the number of switches that are done
	flipped  atomic.Int32 // the number of attempts to switch write.path

	probe  *producer // of expectWrites
	eraser *eraser   // nil unless the plan erases from the topic

	mu     sync.Mutex
	newest map[string]placement // by the zone of the client that was told
}

// placement has the true leader.
func (p *partition) placement() placement { return p.placementFor("") }

func (p *partition) placementFor(zone string) placement {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.newest[zone]
}

// learn keeps a placement unless it is older than the known one, as clients do.
func (p *partition) learn(zone string, at placement) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if at.LeaderEpoch >= p.newest[zone].LeaderEpoch {
		if p.newest == nil {
			p.newest = map[string]placement{}
		}
		p.newest[zone] = at
	}
}

// worker is one client of one partition. It stays with a leader until a request
// fails, so it keeps talking to a deposed one.
type worker struct {
	*client
	run *run
	p   *partition
	at  placement
	rng *rand.Rand
}

// refresh takes the newest leader that the worker's zone has been told.
func (w *worker) refresh() { w.at = w.p.placementFor(w.zone) }

// spawn repeats round on a goroutine until ctx ends. With Buckets, the worker changes its
// zone now and then.
func (r *run) spawn(ctx context.Context, p *partition, pace time.Duration, round func(*worker) error) {
	r.workerCount++
	w := &worker{client: newClient(r.cluster), run: r, p: p, rng: r.plan.rand(1000 + r.workerCount)}
	pauses, moves := r.plan.rand(2000+r.workerCount), r.plan.rand(4000+r.workerCount)
	r.workers.Go(func() {
		defer w.close()
		var last string
		for w.at = p.placement(); sleep(ctx, upTo(pauses, 2*pace)); {
			if last != "" {
				w.at = p.placementFor(w.zone)
			}
			if r.plan.Buckets && p.name != offsetsTopic && moves.IntN(5) == 0 {
				w.zone = pick(moves, zones...)
				w.refresh()
			}
			if err := round(w); err == nil {
				last = ""
			} else if err.Error() != last {
				last = err.Error()
				w.record(history.Event{Kind: history.Note, Text: last})
			}
		}
	})
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

func (w *worker) record(e history.Event) {
	e.Partition, e.Epoch, e.Zone = w.p.name, w.at.LeaderEpoch, w.zone
	if e.Node == 0 {
		e.Node = w.at.Leader
	}
	w.run.history.Add(e)
}

func (r *run) startWorkload(ctx context.Context) {
	pace := r.plan.Pace
	if r.plan.Transactions { // the other clients make room, so a seed costs about the same
		pace *= 2
	}
	for _, p := range r.partitions {
		switch {
		case p.name == offsetsTopic:
			r.spawn(ctx, p, pace/2, (&committer{topic: r.partitions[0].name}).round)
			continue
		case p.name == transactionsTopic:
			r.startTransactions(ctx, p)
			continue
		case r.plan.mayLose(p.topic): // a loss would end an idempotent producer
			r.history.Add(history.Event{Kind: history.Unprotected, Partition: p.name})
			r.spawn(ctx, p, pace/3, newProducer(2).sendOnce)
		default:
			r.spawn(ctx, p, pace, newProducer(1).sendUntilAcked)
			r.spawn(ctx, p, pace, newProducer(2).sendOnce)
			if r.plan.Transactions {
				r.spawn(ctx, p, pace, (&reader{level: readCommitted}).round)
			}
		}
		r.spawn(ctx, p, pace, new(reader).round)
		if r.plan.Buckets {
			r.startBucket(ctx, p, pace)
		}
		if p.table {
			r.startTable(ctx, p)
		}
		if p.trimmed {
			r.spawn(ctx, p, 6*r.plan.Pace, trim)
		}
	}
}

// watch follows one node's metadata.
func (r *run) watch(ctx context.Context, node int32) {
	c := newClient(r.cluster)
	defer c.close()
	for turn := int(node); sleep(ctx, 300*time.Millisecond); turn++ {
		if _, err := r.look(c, node); err == nil && r.plan.Buckets { // the node may be down
			r.lookFrom(c, node, zones[1+turn%3])
		}
	}
}

// look asks a node for the metadata, and records the leaders in it.
func (r *run) look(c *client, node int32) (*kmsg.MetadataResponse, error) {
	m, err := c.metadata(node)
	if err != nil {
		return nil, err
	}
	r.controller.Store(m.ControllerID)
	for _, p := range r.partitions {
		at, ok := placementIn(m, p.name)
		if !ok {
			continue
		}
		p.learn("", at)
		if _, seen := r.leaders.LoadOrStore(leadership{p, at.LeaderEpoch, at.Leader}, true); !seen && at.Leader >= 0 {
			r.history.Add(history.Event{Kind: history.Leader, Partition: p.name, Node: at.Leader, Epoch: at.LeaderEpoch})
		}
	}
	return m, nil
}

type leadership struct {
	p             *partition
	epoch, leader int32
}

func placementIn(m *kmsg.MetadataResponse, topic string) (placement, bool) {
	for _, t := range m.Topics {
		if *t.Topic == topic && len(t.Partitions) == 1 {
			return t.Partitions[0], true
		}
	}
	return placement{}, false
}

type producer struct {
	id      int64 // Kafka's producer id, or -1
	next    history.ID
	first   int32 // the number of the record that has sequence 0
	pending []batch
}

func newProducer(name int32) *producer { return &producer{id: -1, next: history.ID{Producer: name}} }

func (p *producer) newBatch(w *worker) batch {
	records := make([]kmsg.Record, 1+w.rng.IntN(3))
	for i := range records {
		r := &records[i]
		r.Value = fmt.Appendf(nil, "%0*x", w.rng.IntN(100), w.rng.Uint32())
		if w.p.keyed() {
			// The keys drift, so later writes do not cover up what happened to a key.
			r.Key = fmt.Appendf(nil, "%d-%d", p.next.Producer, p.next.Number/4+w.rng.Int32N(8))
			if w.p.table && w.rng.IntN(5) == 0 { // a key of an old object
				r.Key = fmt.Appendf(nil, "%d-%d", p.next.Producer, w.rng.Int32N(p.next.Number/4+1))
			}
			// The history must learn of each tombstone, by its acknowledgement or its upload.
			if (p.id >= 0 || (w.p.table && w.p.alwaysTiered())) && w.rng.IntN(4) == 0 {
				r.Value = nil
			}
		}
	}
	b := newBatch(origin{id: p.id, sequence: p.next.Number - p.first}, p.next, records)
	p.next.Number += int32(len(records))
	w.record(history.Event{Kind: history.Sent, Records: b.records})
	return b
}

// sendUntilAcked is a round of an idempotent producer with acks=all.
func (p *producer) sendUntilAcked(w *worker) (err error) {
	if p.id < 0 || p.renew(w) {
		p.id, err = w.producerID(w.at.Leader)
		return err
	}
	w.p.retrying.Store(true)
	fresh := len(p.pending) == 0 && !w.run.draining.Load()
	if fresh {
		// The first batch goes alone: an ordinary topic takes any sequence from a new producer.
		more := w.rng.Int32N(inFlightMax)
		if !w.p.alwaysBucket() {
			more = min(p.next.Number, more)
		}
		for range 1 + more {
			p.pending = append(p.pending, p.newBatch(w))
		}
	}
	var acked int
	// Clients retry in order. After DeleteRecords, a new replica may not recognise a repeated batch.
	if w.run.plan.Buckets && fresh && len(p.pending) > 1 && !w.p.trimmed && w.rng.IntN(3) == 0 {
		acked, err = w.sendSplit(p.pending)
	} else {
		acked, err = w.produce(-1, history.Acked, p.pending...)
	}
	p.pending = p.pending[acked:]
	w.p.retrying.Store(len(p.pending) > 0)
	return err
}

// sendOnce is a round of a producer with acks=1 that never retries.
func (p *producer) sendOnce(w *worker) error {
	_, err := w.produce(1, history.AckedByLeader, p.newBatch(w))
	return err
}

// produce sends batches at once, and returns how many were acknowledged before the
// first failure.
func (w *worker) produce(acks int16, kind history.Kind, batches ...batch) (acked int, err error) {
	var requests []kmsg.Request
	for _, b := range batches {
		requests = append(requests, produceRequest(w.p.name, acks, b.bytes))
	}
	responses, err := w.exchange(w.at.Leader, requests...)
	for i, resp := range responses {
		refusal := w.noteAnswer(kind, batches[i], resp)
		if i != acked {
			continue
		}
		if w.p.keyed() && wasCompactedAway(refusal, responses[i+1:]) {
			acked++
			continue
		}
		if refusal != nil {
			err = fmt.Errorf("producing with acks=%d: %w", acks, refusal)
			continue
		}
		acked++
		if kind == history.Acked || w.run.plan.mayLose(w.p.topic) {
			w.p.acks.Add(1)
			w.p.ackedAt.Store(answerIn(resp).BaseOffset)
		}
	}
	return acked, err
}

// wasCompactedAway reports whether a repeated batch is in the past of a compacted log. A leader that has copied the log
// after compaction removed the batch does not recognise it, as in Kafka. But it then acknowledges a later one.
func wasCompactedAway(refusal error, later []kmsg.Response) bool {
	return errors.Is(refusal, kerr.OutOfOrderSequenceNumber) &&
		slices.ContainsFunc(later, func(resp kmsg.Response) bool { return answerIn(resp).ErrorCode == 0 })
}

func answerIn(resp kmsg.Response) kmsg.ProduceResponseTopicPartition {
	return resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
}

// noteAnswer records the acknowledgement of a batch, or returns its refusal.
func (w *worker) noteAnswer(kind history.Kind, b batch, resp kmsg.Response) error {
	answer := answerIn(resp)
	if answer.ErrorCode == 0 {
		w.record(history.Event{Kind: kind, Records: b.at(answer.BaseOffset)})
	}
	return kerr.ErrorForCode(answer.ErrorCode)
}

// reader follows the end of a log. Now and then it reads older records from any replica.
type reader struct {
	level       isolation
	start, next int64
}

func (r *reader) round(w *worker) error {
	choice, share := w.rng.IntN(6), w.rng.Float64()
	if choice == 0 && len(w.at.Replicas) > 0 {
		_, _, err := w.read(r.level, pick(w.rng, w.at.Replicas...), r.start+int64(share*float64(r.next-r.start)))
		return err
	}
	asked, kind := time.Now(), history.Latest
	if r.level == readCommitted {
		kind = history.LatestStable
	}
	if end, err := w.listOffsetAs(r.level, w.at, w.p.name, latest); err == nil {
		w.record(history.Event{Kind: kind, Offset: end, Asked: asked})
	} else if !refused(err) {
		return err
	}
	_, next, err := w.read(r.level, w.at.Leader, r.next)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		r.start, err = w.listOffset(w.at, w.p.name, earliest)
		next = r.start
	}
	r.next = next
	return err
}

// read fetches once and records the answer.
func (w *worker) read(level isolation, node int32, offset int64) (records []history.Record, next int64, err error) {
	asked := time.Now()
	answer, err := w.fetch(level, node, w.at.LeaderEpoch, w.p.name, offset)
	if errors.Is(err, kerr.OffsetOutOfRange) && node == w.at.Leader {
		w.record(history.Event{Kind: history.OutOfRange, Offset: offset, Asked: asked})
	}
	if err != nil {
		return nil, offset, fmt.Errorf("fetching offset %d from node %d: %w", offset, node, err)
	}
	if node == w.at.Leader && w.zone == "" { // a follower's watermarks lag
		w.record(history.Event{Kind: history.Watermark, Offset: answer.HighWatermark, Asked: asked})
		if level == readCommitted && (answer.LastStableOffset >= 0 || !w.p.trimmed) { // unknown during a deletion
			w.record(history.Event{Kind: history.Stable, Offset: answer.LastStableOffset, Asked: asked})
		}
	}
	records, next, err = decode(level, answer, offset)
	if err != nil {
		w.record(history.Event{
			Kind: history.Corrupt,
			Node: node,
			Text: fmt.Sprintf("a fetch at offset %d: %v", offset, err),
		})
	}
	kind := history.Read
	if level == readCommitted {
		kind = history.ReadCommitted
	}
	if next > offset {
		w.record(history.Event{Kind: kind, Node: node, Offset: offset, End: next, Records: records, Asked: asked})
	}
	return records, next, err
}

// trim deletes records. It spares the idempotent producer's last batch, from which a
// new replica learns the sequence.
func trim(w *worker) error {
	below := w.p.ackedAt.Load() - w.rng.Int64N(60)
	if below <= 0 {
		return nil
	}
	w.refresh()
	w.record(history.Event{Kind: history.DeleteSent, Offset: below})
	err := w.deleteRecords(w.at.Leader, w.p.name, below)
	if err == nil {
		w.record(history.Event{Kind: history.Deleted, Offset: below})
	}
	return err
}

// committer reads a group's offset and commits a higher one.
type committer struct {
	topic  string
	offset int64
}

func (c *committer) round(w *worker) error {
	offset, err := w.committedNumber(w.at.Leader, group, c.topic, false)
	if err != nil {
		return err
	}
	w.record(history.Event{Kind: history.CommitRead, Offset: offset})
	c.offset++
	switch err = w.commit(w.at.Leader, group, c.topic, c.offset); {
	case err == nil:
		w.record(history.Event{Kind: history.Committed, Offset: c.offset})
		w.p.acks.Add(1)
	case !refused(err):
		w.record(history.Event{Kind: history.CommitUnanswered, Offset: c.offset})
	}
	return err
}
