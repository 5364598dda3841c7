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
	// localReadBytesMax and remoteReadBytesMax bound one read of each tier.
	localReadBytesMax  = 4 << 20
	remoteReadBytesMax = 1 << 20
	// remoteReadTTL is how long an unused remote read result keeps its files in the cache.
	remoteReadTTL = 10 * time.Second
	// remoteReadTimeout bounds a remote read.
	remoteReadTimeout = time.Minute
	// emptyReadPause is how long a partitionReader pauses after a read that made no progress.
	emptyReadPause = 50 * time.Millisecond
)

// partitionReader serialises this broker's ShareFetch requests for one share partition. A new leader gets a new reader.
type partitionReader struct {
	q         *Queues
	key       group.QueueKey
	id        int64
	leader    cluster.BrokerID
	replica   Replica
	waiter    partition.Waiter
	slotCount int // session slots that use this reader; guarded by Queues.mu

	mu sync.Mutex
	// err is set once the reader has failed. The next fetch opens a new reader.
	err error
	// next is the next deliverable offset, from the leader's reply with the highest sequence.
	next          cluster.Offset
	sequence      uint64
	readCommitted bool
	// waitingFetches is in order of arrival. Only those that eligibleFetches yields may read.
	waitingFetches []*Fetch
	// paused is set during a remote read, and for a moment after a read that made no progress.
	paused bool
	// remote is the result of the last remote read, until a fetch takes it. remoteErr is its error.
	remote    *indexedRead
	remoteErr error
	expiry    *time.Timer
}

// openReader returns a queue's shared partitionReader and adds a reference to it.
func (q *Queues) openReader(key group.QueueKey) (*partitionReader, error) {
	replica, err := q.cfg.Replica(partitionOf(key))
	if err != nil {
		return nil, err
	}
	q.mu.Lock()
	t := q.readers[key]
	fresh := t == nil || t.terminalErr() != nil
	if fresh {
		t = &partitionReader{q: q, key: key, id: int64(q.callers.Add(1)), replica: replica, next: cluster.NoOffset, readCommitted: q.Settings(key.Group).ReadCommitted}
		t.leader, _ = leaderOf(q.cfg.Watch.Image(), partitionOf(key))
		t.waiter.Notify = func() { t.update(func() {}) }
		q.readers[key] = t
	}
	t.slotCount++
	q.mu.Unlock()
	if fresh {
		replica.AddWaiter(&t.waiter)
		q.sendCall(t.leader, call{kind: kindWatch, key: key, number: t.id}, t.applyReply)
	}
	return t, nil
}

// close drops one reference to the reader, and stops the reader when no references remain.
func (t *partitionReader) close() {
	t.q.mu.Lock()
	t.slotCount--
	last := t.slotCount == 0
	if last && t.q.readers[t.key] == t {
		delete(t.q.readers, t.key)
	}
	t.q.mu.Unlock()
	if last {
		t.applyReply(reply{err: partition.ErrNotLeader})
		t.replica.RemoveWaiter(&t.waiter)
		t.q.sendCall(t.leader, call{kind: kindUnwatch, key: t.key, number: t.id}, nil)
	}
}

func (t *partitionReader) terminalErr() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

// update runs change under t.mu, and wakes the fetches that can then proceed.
func (t *partitionReader) update(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
	switch {
	case t.err != nil:
		t.setRemoteRead(nil)
		for _, f := range t.waitingFetches {
			chans.Signal(f.wake)
		}
	case len(t.waitingFetches) > 0 && t.ready():
		for f := range t.eligibleFetches {
			chans.Signal(f.wake)
		}
	}
}

// eligibleFetches yields the waiting fetches that may read: the oldest, and any whose MinBytes is lower than that of all older
// fetches, since it could otherwise starve. The caller holds t.mu.
func (t *partitionReader) eligibleFetches(yield func(*Fetch) bool) {
	least := math.MaxInt
	for _, f := range t.waitingFetches {
		if f.MinBytes >= least {
			continue
		}
		if least = f.MinBytes; !yield(f) || least <= 1 {
			return
		}
	}
}

func (t *partitionReader) mayRead(f *Fetch) bool {
	for reader := range t.eligibleFetches {
		if reader == f {
			return true
		}
	}
	return false
}

// ready reports whether the reader is not paused and the next deliverable offset is readable. The caller holds t.mu.
func (t *partitionReader) ready() bool {
	end := t.replica.HighWatermark()
	if t.readCommitted {
		end = t.replica.LastStableOffset()
	}
	return !t.paused && t.next != cluster.NoOffset && t.next < end
}

// applyReply records the error or the next deliverable offset from a leader's reply.
func (t *partitionReader) applyReply(r reply) {
	t.update(func() {
		if t.err == nil {
			t.err = r.err
		}
		if r.sequence > t.sequence {
			t.next, t.sequence = r.next, r.sequence
		}
	})
}

func (t *partitionReader) applyImage(img *image.Image) {
	_, p, ok := img.Partition(partitionOf(t.key))
	if !ok || p.Leader != t.leader || p.Leader != t.q.cfg.Self && !slices.Contains(p.ISR, t.q.cfg.Self) {
		t.applyReply(reply{err: partition.ErrNotLeader})
		return
	}
	committed := t.q.Settings(t.key.Group).ReadCommitted
	t.update(func() { t.readCommitted = committed })
}

// setRemoteRead replaces the kept remote read, with t.mu held. The old one is released on another
// goroutine, because that may close a file on a disk that hangs.
func (t *partitionReader) setRemoteRead(p *indexedRead) {
	if t.remote != nil {
		t.expiry.Stop()
		if !t.q.spawn(t.remote.release) {
			t.remote.release()
		}
	}
	t.remote = p
	if p != nil {
		t.expiry = time.AfterFunc(remoteReadTTL, func() {
			t.update(func() {
				if t.remote == p {
					t.setRemoteRead(nil)
				}
			})
		})
	}
}

// backlog is what one read finds from the next deliverable offset on.
type backlog struct {
	bytes   int
	offsets int64
	more    bool // the read did not reach the end of what the group may see
}

// measureBacklog measures what a fetch could read now, up to about maxBytes.
func (t *partitionReader) measureBacklog(maxBytes int) backlog {
	t.mu.Lock()
	ready, req := t.ready(), readRequest(t.next, min(maxBytes, localReadBytesMax), t.readCommitted)
	t.mu.Unlock()
	if !ready {
		return backlog{}
	}
	read, err := t.replica.Read(req)
	read.Release()
	if err != nil || read.Remote { // acquire reports the error, or starts the remote read
		return backlog{more: true}
	}
	return backlog{bytes: read.Bytes, offsets: int64(read.NextOffset - req.Offset), more: read.More}
}

// acquire reads and locks records for a fetch, unless an earlier fetch goes first.
func (t *partitionReader) acquire(ctx context.Context, f *Fetch, want FetchLimits) (Records, error) {
	t.mu.Lock()
	if t.err != nil || !t.mayRead(f) || !t.ready() {
		defer t.mu.Unlock()
		return Records{}, t.err
	}
	req := readRequest(t.next, min(want.Bytes, localReadBytesMax), t.readCommitted)
	p := t.remote
	err := t.remoteErr
	t.remoteErr = nil
	if p != nil && p.First <= t.next && t.next < p.End && p.readCommitted == t.readCommitted {
		t.expiry.Stop()
		t.remote = nil
	} else {
		p = nil
	}
	t.mu.Unlock()
	// Get the leader epoch before reading, so that the leader can reject the batches if the log has been truncated since.
	_, epoch := leaderOf(t.q.cfg.Watch.Image(), partitionOf(t.key))
	if p == nil && err == nil {
		if p, err = t.readLocal(req, want.Records); err != nil {
			t.applyReply(reply{err: err}) // the replica may have been replaced
		}
	}
	if p == nil {
		return Records{}, err
	}
	defer t.cacheOrReleaseRead(p)
	offer := p.candidates(req.Offset, want)
	if offer.First == offer.End && len(p.batches) > 0 { // the response is full
		return Records{}, nil
	}
	r := t.q.callLeader(partitionOf(t.key), call{kind: kindAcquire, key: t.key, epoch: epoch, member: f.session.key.member, offer: offer}).wait(ctx)
	if r.err != nil {
		return Records{}, errors.Join(partition.ErrNotLeader, r.err)
	}
	t.applyReply(r)
	if len(r.deliveries) > 0 {
		return p.recordsFor(r.deliveries), nil
	}
	if r.next == req.Offset {
		t.update(func() { t.paused = true })
		time.AfterFunc(emptyReadPause, func() { t.update(func() { t.paused = false }) })
	}
	return Records{}, nil
}

// cacheOrReleaseRead caches p if it is a remote read with undelivered records, and releases it otherwise. Caching lets the object
// store be read once and sequentially.
func (t *partitionReader) cacheOrReleaseRead(p *indexedRead) {
	kept := false
	t.update(func() {
		if kept = p.read.Tier == partition.Remote && t.remote == nil && t.next < p.End; kept {
			t.setRemoteRead(p)
		}
	})
	if !kept {
		p.release()
	}
}

// readLocal reads the local log. For an offset in the remote tier, it returns nil and
// starts a background read that outlasts the fetch (V2).
func (t *partitionReader) readLocal(req partition.ReadRequest, recordsWanted int64) (*indexedRead, error) {
	read, err := t.replica.Read(req)
	switch {
	case errors.Is(err, partition.ErrOffsetOutOfRange): // an acquire without candidates makes the leader check the log start
		return &indexedRead{OffsetRange: queue.OffsetRange{First: req.Offset, End: req.Offset}}, nil
	case err != nil:
		return nil, err
	case !read.Remote:
		return newIndexedRead(req, read, recordsWanted)
	}
	t.update(func() { t.paused = true })
	t.q.spawn(func() {
		ctx, cancel := context.WithTimeout(t.q.ctx, remoteReadTimeout)
		defer cancel()
		req.MaxBytes = remoteReadBytesMax
		p, err := t.q.readRemote(ctx, t.replica, req)
		if errors.Is(err, partition.ErrOffsetOutOfRange) || ctx.Err() != nil {
			err = nil // the next fetch tries again
		}
		if err == nil && (p == nil || p.End == p.First) {
			pause(ctx, nil, emptyReadPause)
		}
		t.update(func() {
			t.paused, t.remoteErr = false, err
			t.setRemoteRead(p)
		})
	})
	return nil, nil
}

// readRemote reads from the remote tier, within the broker's rate limit.
func (q *Queues) readRemote(ctx context.Context, replica Replica, req partition.ReadRequest) (*indexedRead, error) {
	sequence := q.cfg.RemoteLimit.TakeUpToBurst(int64(req.MaxBytes))
	if err := sequence.Wait(ctx); err != nil {
		return nil, err
	}
	req.MaxBytes = int(min(int64(req.MaxBytes), q.cfg.RemoteLimit.BurstBytes()))
	read, err := replica.ReadRemote(ctx, req)
	sequence.ChargeActual(int64(read.Bytes))
	if err != nil {
		return nil, err
	}
	return newIndexedRead(req, read, math.MaxInt64)
}

// readAnyTier reads from whichever tier has the requested offset.
func (q *Queues) readAnyTier(ctx context.Context, replica Replica, req partition.ReadRequest) (*indexedRead, error) {
	read, err := replica.Read(req)
	if err != nil {
		return nil, err
	}
	if read.Remote {
		return q.readRemote(ctx, replica, req)
	}
	return newIndexedRead(req, read, math.MaxInt64)
}
