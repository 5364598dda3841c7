package forward

import (
	"context"
	"slices"
	"time"

	"strandline/internal/cluster"
)

// responseTimeoutMargin is the extra time that a write waits for its leader, on top of the linger, store and request
// timeouts.
const responseTimeoutMargin = 2 * time.Second

// Stream holds the unanswered writes of one client connection.
type Stream struct {
	f      *Forwarder
	number uint64
	ctx    context.Context // ends with the connection

	// Forwarder.mu guards the fields below.
	open map[cluster.TopicPartition][]*pendingBatch // oldest first
	lost bool
	pace routeChooser
	// newest is the latest write, or nil once it is answered. lastGroup is the latest batch group that contains a write
	// of this stream, or nil once that group is sent.
	newest    *PendingWrite
	lastGroup *batchGroup
}

// PendingWrite is a submitted write that awaits its results from the partition leaders.
type PendingWrite struct {
	stream   *Stream
	write    Write // the request's parameters; its batches are in items
	items    []pendingBatch
	bytes    int64
	deadline time.Time
	timer    *time.Timer
	left     int // items without a result
	done     chan struct{}
	// requests counts this Produce request plus the later ones whose responses are blocked only by this write.
	requests      int
	heldBackBytes int
}

// pendingBatch is a batch that awaits its result on the forwarding broker. Forwarder.mu guards it.
type pendingBatch struct {
	Batch
	of            *PendingWrite
	readers       []cluster.BrokerID // the brokers that will download the batch; nil if it is sent without a bundle
	leader        cluster.BrokerID   // NoBroker until it is sent
	produceNumber uint64
	result        Result
	finished      bool
}

// Open returns a new Stream for a client connection, whose number becomes Origin.Connection. The Stream does not need
// to be closed.
func (f *Forwarder) Open(connCtx context.Context, connection uint64) *Stream {
	return &Stream{f: f, number: connection, ctx: connCtx, open: map[cluster.TopicPartition][]*pendingBatch{}}
}

// Submit queues w for forwarding and takes ownership of it. w must have at least one batch. Submit blocks while the
// write buffer is full, and fails only if the connection closes meanwhile.
func (s *Stream) Submit(w Write, size RequestSize) (*PendingWrite, error) {
	f, img := s.f, s.f.cfg.Image()
	p := &PendingWrite{
		stream: s,
		write:  w,
		items:  make([]pendingBatch, len(w.Batches)),
		left:   len(w.Batches),
		done:   make(chan struct{}),
	}
	p.write.Batches = nil
	for i, b := range w.Batches {
		p.items[i] = pendingBatch{Batch: b, of: p, leader: cluster.NoBroker}
		if _, part, ok := img.Partition(b.TP); ok && spansZones(img, part.ISR) {
			p.items[i].readers = part.ISR
		}
		p.bytes += int64(len(b.Records) + batchOverhead)
	}
	if p.bytes = min(p.bytes, f.maxPendingWriteBytes()); !f.memory.TryAcquire(p.bytes) {
		f.cfg.LimitHit(LimitBuffer)
		if err := f.memory.Acquire(s.ctx, p.bytes); err != nil {
			return nil, err
		}
	}
	writable := f.cfg.Bundles.Writable()
	wait := f.cfg.Settings.Linger + 2*f.cfg.Settings.Timeout + w.Timeout + responseTimeoutMargin
	f.mu.Lock()
	defer f.mu.Unlock()
	p.deadline, p.timer = time.Now().Add(wait), time.AfterFunc(wait, p.expire)
	for i := range p.items {
		s.open[p.items[i].TP] = append(s.open[p.items[i].TP], &p.items[i])
	}
	way := routeStore
	if f.cfg.Settings.Adaptive && w.Acks != 0 {
		way = s.pace.recordRequest(time.Now(), size)
		p.requests = 1
		s.newest = p
	}
	if way == routeStore {
		f.addToGroupLocked(p, writable)
	} else {
		bytes := f.sendWithoutBundleLocked(p)
		if way == routeDirect {
			p.heldBackBytes = bytes
		}
	}
	return p, nil
}

// CountUnforwarded adds a Produce request that has no forwarded batches to the connection's throughput sample. It
// counts because responses are sent in order, so the store's latency delays this request too.
func (s *Stream) CountUnforwarded(size RequestSize) {
	s.f.mu.Lock()
	defer s.f.mu.Unlock()
	now := time.Now()
	s.pace.recordRequest(now, size)
	if s.newest != nil {
		s.newest.requests++
	} else {
		s.pace.recordResponses(now, 1)
	}
}

// WaitForPendingBatches blocks until all of the stream's forwarded batches for tp have been answered. Call it before
// appending to tp directly, to preserve the connection's write order (B4). On a nil Stream it returns at once.
func (s *Stream) WaitForPendingBatches(tp cluster.TopicPartition) {
	for s != nil {
		s.f.mu.Lock()
		var done chan struct{}
		if open := s.open[tp]; len(open) > 0 {
			done = open[0].of.done
		}
		s.f.mu.Unlock()
		if done == nil {
			return
		}
		<-done
	}
}

// AcksZeroFailed reports whether a write with acks=0 has failed.
func (s *Stream) AcksZeroFailed() bool {
	s.f.mu.Lock()
	defer s.f.mu.Unlock()
	return s.lost
}

// LatencyBypassBytes returns the bytes that bypass the store because its latency was slowing their connection.
func (p *PendingWrite) LatencyBypassBytes() int { return p.heldBackBytes }

// Done is closed when every batch has its result.
func (p *PendingWrite) Done() <-chan struct{} { return p.done }

// Result returns the outcome of a batch, once Done is closed.
func (p *PendingWrite) Result(batch int) Result { return p.items[batch].result }

func (p *PendingWrite) expire() {
	p.stream.f.mu.Lock()
	defer p.stream.f.mu.Unlock()
	for i := range p.items {
		p.items[i].finishLocked(Result{Err: ErrTimedOut})
	}
}

// wouldOvertakeEarlierBatch reports whether an earlier batch of the same connection and partition is still pending at a
// different leader. Sending this batch now could then reorder the two.
func (b *pendingBatch) wouldOvertakeEarlierBatch(leader cluster.BrokerID) bool {
	first := b.of.stream.open[b.TP][0]
	return first.leader != cluster.NoBroker && first.leader != leader
}

// finishLocked sets the batch's result, unless it is already set. If the batch failed, the connection's unsent batches
// for the same partition fail too, to preserve order (B4). Batches submitted afterwards are unaffected.
func (b *pendingBatch) finishLocked(r Result) {
	if b.finished {
		return
	}
	l := b.of.stream
	at := slices.Index(l.open[b.TP], b)
	b.setResultLocked(r)
	for _, later := range l.open[b.TP][at+1:] {
		if r.failed() && later.leader == cluster.NoBroker {
			later.setResultLocked(Result{Err: ErrNoLeader})
		}
	}
	if l.open[b.TP] = slices.DeleteFunc(l.open[b.TP],
		func(o *pendingBatch) bool { return o.finished }); len(l.open[b.TP]) == 0 {
		delete(l.open, b.TP)
	}
}

func (b *pendingBatch) setResultLocked(r Result) {
	p, f := b.of, b.of.stream.f
	b.result = r
	b.finished = true
	b.Records = nil
	if r.failed() && b.Order != nil {
		b.result = b.Order.Failed(r)
	}
	delete(f.sent, b.produceNumber)
	p.stream.lost = p.stream.lost || (p.write.Acks == 0 && r.failed())
	if p.left--; p.left == 0 {
		p.timer.Stop()
		p.stream.pace.recordResponses(time.Now(), p.requests)
		if p.stream.newest == p {
			p.stream.newest = nil
		}
		f.memory.Release(p.bytes)
		close(p.done)
	}
}
