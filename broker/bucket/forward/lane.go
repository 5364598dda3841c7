package forward

import (
	"context"
	"slices"
	"time"

	"strandline/internal/cluster"
)

// patience is how long a write waits for its leader's answer, beyond all timeouts on its way.
const patience = 2 * time.Second

// Stream holds the unanswered writes of one client connection.
type Lane struct {
	f      *Forwarder
	number uint64
	ctx    context.Context // ends with the connection

	// Forwarder.mu guards these.
	open map[cluster.TopicPartition][]*item // oldest first
	lost bool
	pace pace
	// newest is the latest write, and lastGroup the latest group with a write of this stream.
	// Each is nil once done.
	newest *Pending
	load   *load
}

// Pending is a write that has been submitted.
type Pending struct {
	lane   *Lane
	write  Write // without batches
	items  []item
	bytes  int64
	giveUp time.Time
	timer  *time.Timer
	left   int // items without a result
	done   chan struct{}
	// requests counts this request and those behind it whose responses wait only for it.
	requests      int
	heldBackBytes int
}

// item is a batch that awaits its result on the forwarding broker. Forwarder.mu guards it.
type item struct {
	Batch
	of       *Pending
	readers  []cluster.BrokerID // the brokers that will download the batch; nil if a bundle would save nothing
	leader   cluster.BrokerID   // NoBroker until it is sent
	parcel   uint64
	result   Result
	finished bool
}

// Open returns the stream of a client connection. It needs no closing.
func (f *Forwarder) Open(conn context.Context) *Lane {
	return &Lane{f: f, number: f.numbers.Add(1), ctx: conn, open: map[cluster.TopicPartition][]*item{}}
}

// Submit takes over a write with at least one batch. It blocks while the buffer is full,
// and fails only if the connection ends meanwhile.
func (l *Lane) Submit(w Write, size Size) (*Pending, error) {
	f, img := l.f, l.f.cfg.Image()
	p := &Pending{lane: l, write: w, items: make([]item, len(w.Batches)), left: len(w.Batches), done: make(chan struct{})}
	p.write.Batches = nil
	for i, b := range w.Batches {
		p.items[i] = item{Batch: b, of: p, leader: cluster.NoBroker}
		if _, part, ok := img.Partition(b.TP); ok && spansZones(img, part.ISR) {
			p.items[i].readers = part.ISR
		}
		p.bytes += int64(len(b.Records) + batchOverhead)
	}
	if p.bytes = min(p.bytes, f.memoryMax()); !f.memory.TryAcquire(p.bytes) {
		f.cfg.LimitHit(LimitBuffer)
		if err := f.memory.Acquire(l.ctx, p.bytes); err != nil {
			return nil, err
		}
	}
	writable := f.cfg.Bundles.Writable()
	wait := f.cfg.Settings.Linger + 2*f.cfg.Settings.Timeout + w.Timeout + patience
	f.mu.Lock()
	defer f.mu.Unlock()
	p.giveUp, p.timer = time.Now().Add(wait), time.AfterFunc(wait, p.expire)
	for i := range p.items {
		l.open[p.items[i].TP] = append(l.open[p.items[i].TP], &p.items[i])
	}
	way := throughStore
	if f.cfg.Settings.Adaptive && w.Acks != 0 {
		way, p.requests, l.newest = l.pace.sent(time.Now(), size), 1, p
	}
	if way == throughStore {
		f.loadLocked(p, writable)
	} else if bytes := f.bypassLocked(p); way == heldBack {
		p.heldBackBytes = bytes
	}
	return p, nil
}

// CountUnforwarded records a Produce request without forwarded batches. Responses keep their
// order, so the store's latency delays this request too.
func (l *Lane) NoteOrdinary(size Size) {
	l.f.mu.Lock()
	defer l.f.mu.Unlock()
	now := time.Now()
	if l.pace.sent(now, size); l.newest != nil {
		l.newest.requests++
	} else {
		l.pace.answered(now, 1)
	}
}

// Await returns once the stream has no unanswered batch for a partition. An append that
// is not forwarded must wait for that (B4). A nil Stream returns at once.
func (l *Lane) Await(tp cluster.TopicPartition) {
	for l != nil {
		l.f.mu.Lock()
		var done chan struct{}
		if open := l.open[tp]; len(open) > 0 {
			done = open[0].of.done
		}
		l.f.mu.Unlock()
		if done == nil {
			return
		}
		<-done
	}
}

// Lost reports whether a write with acks=0 has failed.
func (l *Lane) Lost() bool {
	l.f.mu.Lock()
	defer l.f.mu.Unlock()
	return l.lost
}

// HeldBackBytes returns the bytes that bypass the store because its latency was slowing their connection.
func (p *Pending) HeldBackBytes() int { return p.heldBackBytes }

// Done is closed when every batch has its result.
func (p *Pending) Done() <-chan struct{} { return p.done }

// Result returns the outcome of a batch, once Done is closed.
func (p *Pending) Result(batch int) Result { return p.items[batch].result }

func (p *Pending) expire() {
	p.lane.f.mu.Lock()
	defer p.lane.f.mu.Unlock()
	for i := range p.items {
		p.items[i].finishLocked(Result{Err: ErrTimedOut})
	}
}

// overtakes reports whether sending this batch to a leader could pass an earlier batch
// that another leader may still refuse.
func (it *item) overtakes(leader cluster.BrokerID) bool {
	first := it.of.lane.open[it.TP][0]
	return first.leader != cluster.NoBroker && first.leader != leader
}

// finishLocked gives the batch its result, unless it has one. A failure also fails the
// unsent batches behind it (B4). They fail at once, so that later ones start afresh.
func (it *item) finishLocked(r Result) {
	if it.finished {
		return
	}
	l := it.of.lane
	at := slices.Index(l.open[it.TP], it)
	it.settleLocked(r)
	for _, later := range l.open[it.TP][at+1:] {
		if r.failed() && later.leader == cluster.NoBroker {
			later.settleLocked(Result{Err: ErrNoLeader})
		}
	}
	if l.open[it.TP] = slices.DeleteFunc(l.open[it.TP], func(o *item) bool { return o.finished }); len(l.open[it.TP]) == 0 {
		delete(l.open, it.TP)
	}
}

func (it *item) settleLocked(r Result) {
	p, f := it.of, it.of.lane.f
	it.result, it.finished, it.Records = r, true, nil
	delete(f.sent, it.parcel)
	p.lane.lost = p.lane.lost || p.write.Acks == 0 && r.failed()
	if p.left--; p.left == 0 {
		p.timer.Stop()
		if p.lane.pace.answered(time.Now(), p.requests); p.lane.newest == p {
			p.lane.newest = nil
		}
		f.memory.Release(p.bytes)
		close(p.done)
	}
}
