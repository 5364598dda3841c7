package queuecoord

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

const (
	// localBytesMax and remoteBytesMax bound one read of each tier.
	localBytesMax  = 4 << 20
	remoteBytesMax = 1 << 20
	// pageLife is how long an unused remote read result keeps its files in the cache.
	pageLife = 10 * time.Second
	// remoteMax bounds a remote read.
	remoteMax = time.Minute
	// stallMin is how long a partitionReader pauses after a read that made no progress.
	stallMin = 50 * time.Millisecond
)

// tap serialises this broker's ShareFetch requests for one share partition. A new leader gets a new reader.
type tap struct {
	q       *Queues
	key     group.QueueKey
	id      int64
	leader  cluster.BrokerID
	replica Replica
	waiter  partition.Waiter
	seats   int // session slots that use this reader; guarded by Queues.mu

	mu sync.Mutex
	// err is set once the reader has failed. The next fetch opens a new reader.
	err error
	// next is the next deliverable offset, from the leader's reply with the highest sequence.
	next      cluster.Offset
	turn      uint64
	committed bool
	// line is in order of arrival. Only those that eligibleFetches yields may read.
	line []*Fetch
	// paused is set during a remote read, and for a moment after a read that made no progress.
	paused bool
	// remote is the result of the last remote read, until a fetch takes it. remoteErr is its error.
	remote  *page
	failure error
	expiry  *time.Timer
}

// openTap returns a queue's shared partitionReader and adds a reference to it.
func (q *Queues) openTap(key group.QueueKey) (*tap, error) {
	replica, err := q.cfg.Replica(partitionOf(key))
	if err != nil {
		return nil, err
	}
	q.mu.Lock()
	t := q.taps[key]
	fresh := t == nil || t.failed() != nil
	if fresh {
		t = &tap{q: q, key: key, id: int64(q.callers.Add(1)), replica: replica, next: cluster.NoOffset, committed: q.Settings(key.Group).ReadCommitted}
		t.leader, _ = leaderOf(q.cfg.Watch.Image(), partitionOf(key))
		t.waiter.Notify = func() { t.update(func() {}) }
		q.taps[key] = t
	}
	t.seats++
	q.mu.Unlock()
	if fresh {
		replica.AddWaiter(&t.waiter)
		q.send(t.leader, call{kind: kindWatch, key: key, number: t.id}, t.hear)
	}
	return t, nil
}

// close drops one reference to the reader. The last one stops it.
func (t *tap) close() {
	t.q.mu.Lock()
	t.seats--
	last := t.seats == 0
	if last && t.q.taps[t.key] == t {
		delete(t.q.taps, t.key)
	}
	t.q.mu.Unlock()
	if last {
		t.hear(reply{err: partition.ErrNotLeader})
		t.replica.RemoveWaiter(&t.waiter)
		t.q.send(t.leader, call{kind: kindUnwatch, key: t.key, number: t.id}, nil)
	}
}

func (t *tap) failed() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

// update runs change under t.mu, and wakes the fetches that can then proceed.
func (t *tap) update(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
	switch {
	case t.err != nil:
		t.keep(nil)
		for _, f := range t.line {
			chans.Signal(f.wake)
		}
	case len(t.line) > 0 && t.ready():
		for f := range t.readers {
			chans.Signal(f.wake)
		}
	}
}

// readers yields the first waiting fetch, and each with a lower MinBytes than all before
// it, which would otherwise starve. The caller holds t.mu.
func (t *tap) readers(yield func(*Fetch) bool) {
	least := math.MaxInt
	for _, f := range t.line {
		if f.MinBytes >= least {
			continue
		}
		if least = f.MinBytes; !yield(f) || least <= 1 {
			return
		}
	}
}

func (t *tap) mayRead(f *Fetch) bool {
	for reader := range t.readers {
		if reader == f {
			return true
		}
	}
	return false
}

// ready reports whether a read could find something, with t.mu held.
func (t *tap) ready() bool {
	end := t.replica.HighWatermark()
	if t.committed {
		end = t.replica.LastStableOffset()
	}
	return !t.paused && t.next != cluster.NoOffset && t.next < end
}

// hear records the error or the next deliverable offset from a leader's reply.
func (t *tap) hear(r reply) {
	t.update(func() {
		if t.err == nil {
			t.err = r.err
		}
		if r.turn > t.turn {
			t.next, t.turn = r.next, r.turn
		}
	})
}

func (t *tap) follow(img *image.Image) {
	_, p, ok := img.Partition(partitionOf(t.key))
	if !ok || p.Leader != t.leader || p.Leader != t.q.cfg.Self && !slices.Contains(p.ISR, t.q.cfg.Self) {
		t.hear(reply{err: partition.ErrNotLeader})
		return
	}
	committed := t.q.Settings(t.key.Group).ReadCommitted
	t.update(func() { t.committed = committed })
}

// keep replaces the kept remote read, with t.mu held. The old one is released on another
// goroutine, because that may close a file on a disk that hangs.
func (t *tap) keep(p *page) {
	if t.remote != nil {
		t.expiry.Stop()
		if !t.q.spawn(t.remote.release) {
			t.remote.release()
		}
	}
	if t.remote = p; p != nil {
		t.expiry = time.AfterFunc(pageLife, func() {
			t.update(func() {
				if t.remote == p {
					t.keep(nil)
				}
			})
		})
	}
}

// backlog returns the bytes that a fetch could get, up to about most.
func (t *tap) backlog(most int) int {
	t.mu.Lock()
	ready, req := t.ready(), readRequest(t.next, most, t.committed)
	t.mu.Unlock()
	if !ready {
		return 0
	}
	read, err := t.replica.Read(req)
	read.Release()
	if err != nil || read.Remote || read.NextOffset < read.HighWatermark && !req.ReadCommitted || read.NextOffset < read.LastStableOffset {
		return most
	}
	return read.Bytes
}

// take reads and locks records for a fetch, unless an earlier fetch goes first.
func (t *tap) take(ctx context.Context, f *Fetch, want Want) (Records, error) {
	t.mu.Lock()
	if t.err != nil || !t.mayRead(f) || !t.ready() {
		defer t.mu.Unlock()
		return Records{}, t.err
	}
	req, p, err := readRequest(t.next, min(want.Bytes, localBytesMax), t.committed), t.remote, t.failure
	if t.failure = nil; p != nil && p.First <= t.next && t.next < p.End && p.committed == t.committed {
		t.expiry.Stop()
		t.remote = nil
	} else {
		p = nil
	}
	t.mu.Unlock()
	// The epoch is taken before the read. The leader refuses batches from a log that it has truncated since.
	_, epoch := leaderOf(t.q.cfg.Watch.Image(), partitionOf(t.key))
	if p == nil && err == nil {
		if p, err = t.readLocal(req, want.Records); err != nil {
			t.hear(reply{err: err}) // the replica may have been replaced
		}
	}
	if p == nil {
		return Records{}, err
	}
	defer t.putBack(p)
	offer := p.offer(req.Offset, want)
	if offer.First == offer.End && len(p.batches) > 0 { // the response is full
		return Records{}, nil
	}
	r := t.q.begin(partitionOf(t.key), call{kind: kindAcquire, key: t.key, epoch: epoch, member: f.session.key.member, offer: offer}).wait(ctx)
	if r.err != nil {
		return Records{}, errors.Join(partition.ErrNotLeader, r.err)
	}
	t.hear(r)
	if len(r.deliveries) > 0 {
		return p.cut(r.deliveries), nil
	}
	if r.next == req.Offset {
		t.update(func() { t.paused = true })
		time.AfterFunc(stallMin, func() { t.update(func() { t.paused = false }) })
	}
	return Records{}, nil
}

// putBack keeps a remote read that has undelivered records, so the store is read once and in
// order. It releases any other.
func (t *tap) putBack(p *page) {
	kept := false
	t.update(func() {
		if kept = p.read.Tier == partition.Remote && t.remote == nil && t.next < p.End; kept {
			t.keep(p)
		}
	})
	if !kept {
		p.release()
	}
}

// readLocal reads the local log. For an offset in the remote tier, it returns nil and
// starts a background read that outlasts the fetch (V2).
func (t *tap) readLocal(req partition.ReadRequest, records int64) (*page, error) {
	read, err := t.replica.Read(req)
	switch {
	case errors.Is(err, partition.ErrOffsetOutOfRange): // an acquire without candidates makes the leader check the log start
		return &page{Span: queue.Span{First: req.Offset, End: req.Offset}}, nil
	case err != nil:
		return nil, err
	case !read.Remote:
		return newPage(req, read, records)
	}
	t.update(func() { t.paused = true })
	t.q.spawn(func() {
		ctx, cancel := context.WithTimeout(t.q.ctx, remoteMax)
		defer cancel()
		req.MaxBytes = remoteBytesMax
		p, err := t.q.readRemote(ctx, t.replica, req)
		if errors.Is(err, partition.ErrOffsetOutOfRange) || ctx.Err() != nil {
			err = nil // the next fetch tries again
		}
		if err == nil && (p == nil || p.End == p.First) {
			pause(ctx, nil, stallMin)
		}
		t.update(func() {
			t.paused, t.failure = false, err
			t.keep(p)
		})
	})
	return nil, nil
}

// readRemote reads from the remote tier, within the broker's rate limit.
func (q *Queues) readRemote(ctx context.Context, replica Replica, req partition.ReadRequest) (*page, error) {
	turn := q.cfg.RemoteLimit.TakeSlice(int64(req.MaxBytes))
	if err := turn.Wait(ctx); err != nil {
		return nil, err
	}
	req.MaxBytes = int(min(int64(req.MaxBytes), q.cfg.RemoteLimit.Slice()))
	read, err := replica.ReadRemote(ctx, req)
	if turn.Settle(int64(read.Bytes)); err != nil {
		return nil, err
	}
	return newPage(req, read, math.MaxInt64)
}

// readPage reads from whichever tier has the requested offset.
func (q *Queues) readPage(ctx context.Context, replica Replica, req partition.ReadRequest) (*page, error) {
	read, err := replica.Read(req)
	if err != nil {
		return nil, err
	}
	if read.Remote {
		return q.readRemote(ctx, replica, req)
	}
	return newPage(req, read, math.MaxInt64)
}
