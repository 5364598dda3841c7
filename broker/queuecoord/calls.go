package queuecoord

import (
	"context"
	"errors"
	"slices"
	"time"

	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/internal/cluster"
	"strandline/internal/errkind"
	"strandline/internal/peer/ordered"
	"strandline/internal/varint"
)

const (
	streamKind = "queues"
	// frameBytesMax bounds both the size of one message between brokers and the total size of the messages waiting to be
	// sent.
	frameBytesMax = 64 << 20
	// pendingCallsMax bounds the unanswered calls on one stream to a broker. Each partitionReader keeps a watch call
	// open.
	pendingCallsMax = 1 << 18
	// callTimeout bounds the wait for a reply.
	callTimeout = 5 * time.Second
)

// callKind is the type of a call between brokers. The numbers are sent on the wire.
type callKind byte

const (
	// Calls from a session's broker to the partition's leader.

	// kindWatch replies whenever the next deliverable offset changes, until an error or kindUnwatch.
	kindWatch       callKind = iota + 1
	kindUnwatch              // has no reply
	kindCheck                // replies once the state epoch is confirmed
	kindAcquire              // replies with deliveries
	kindAcknowledge          // replies once the effect is saved
	kindLeave                // releases a member's records
	// Calls from the partition's leader to the group's coordinator.
	kindLoad
	kindSave
	// The call from the partition's leader to the leader of the dead-letter partition.
	kindAppend
	// Sent by the group coordinator to the partition leader. It acts like kindCheck, but does not load an idle queue.
	kindRefresh
)

// call is a request between brokers about a queue. Each kind uses only some of the fields.
type call struct {
	kind callKind
	key  group.QueueKey
	// epoch is the partition's leader epoch in the caller's image.
	epoch  cluster.LeaderEpoch
	member string
	// number is the partitionReader's id for kindWatch and kindUnwatch, and the state epoch to verify for kindLoad.
	number int64
	offer  queue.Candidates
	acks   []queue.Ack
	// bytes is a stored queue, or a batch to append.
	bytes []byte
	// closing says that acks come from the request that closes the session.
	closing bool
}

// reply is the response to a call. Each kind of call uses only some of the fields.
type reply struct {
	err error
	// next is the queue's next deliverable offset. Of two replies from one leaderQueue, the
	// one with the higher sequence is newer. With sequence 0, next is not set.
	next       cluster.Offset
	sequence   uint64
	deliveries []queue.Delivery
	// bytes is a stored queue.
	bytes []byte
}

var errCallFailed = errors.New("the broker could not carry out the call")

// replyErrors lists the errors that a reply can carry. The index is sent on the wire, so new ones go at the end.
var replyErrors = []error{
	nil, errCallFailed, partition.ErrNotLeader, partition.ErrStorage, queue.ErrRecordNotLocked,
	queue.ErrLockRenewalDisabled,
	group.ErrQueueNotFound, group.ErrQueueFenced, group.ErrQueueLeaderFenced, errBatchRefused,
}

// remoteError is one of replyErrors, with the error message from the other broker.
type remoteError struct {
	error
	text string
}

func (e remoteError) Error() string { return e.text }
func (e remoteError) Unwrap() error { return e.error }

func appendOffsetRange(b []byte, s queue.OffsetRange) []byte {
	return varint.Int(varint.Int(b, int64(s.First)), int64(s.End-s.First))
}

func readOffsetRange(in *varint.Reader) queue.OffsetRange {
	first := cluster.Offset(in.Int())
	return queue.OffsetRange{First: first, End: first + cluster.Offset(in.Int())}
}

func appendBytes(b, content []byte) []byte {
	return append(varint.Uint(b, uint64(len(content))), content...)
}

func readBytes(in *varint.Reader) []byte { return slices.Clone(in.Bytes(in.Count(1))) }

func (c call) appendTo(b []byte) []byte {
	b = append(varint.String(append(b, byte(c.kind)), c.key.Group), c.key.Topic[:]...)
	b = varint.Int(varint.Int(b, int64(c.key.Partition)), int64(c.epoch))
	b = varint.Int(varint.String(b, c.member), c.number)
	b = varint.Bool(varint.Int(appendOffsetRange(b, c.offer.OffsetRange), c.offer.MaxRecords), c.offer.Exact)
	b = varint.Bool(b, c.offer.ResponseHasRecords)
	b = varint.Uint(b, uint64(len(c.offer.Batches)))
	for _, s := range c.offer.Batches {
		b = appendOffsetRange(b, s)
	}
	b = varint.Uint(b, uint64(len(c.acks)))
	for _, a := range c.acks {
		b = append(appendOffsetRange(b, a.OffsetRange), byte(a.Type))
	}
	return varint.Bool(appendBytes(b, c.bytes), c.closing)
}

func readCall(in *varint.Reader) call {
	c := call{
		kind:   callKind(in.Byte()),
		key:    group.QueueKey{Group: in.String(), Topic: in.ID(), Partition: in.Int32()},
		epoch:  cluster.LeaderEpoch(in.Int32()),
		member: in.String(),
		number: in.Int(),
		offer: queue.Candidates{
			OffsetRange:        readOffsetRange(in),
			MaxRecords:         in.Int(),
			Exact:              in.Bool(),
			ResponseHasRecords: in.Bool(),
		},
	}
	for range in.Count(2) {
		c.offer.Batches = append(c.offer.Batches, readOffsetRange(in))
	}
	for range in.Count(3) {
		c.acks = append(c.acks, queue.Ack{OffsetRange: readOffsetRange(in), Type: queue.AckType(in.Byte())})
	}
	c.bytes = readBytes(in)
	if in.Remaining() > 0 {
		c.closing = in.Bool()
	}
	return c
}

func (r reply) appendTo(b []byte) []byte {
	if r.err == nil {
		b = append(b, 0)
	} else {
		code := max(slices.IndexFunc(replyErrors, func(o error) bool { return errors.Is(r.err, o) }), 1)
		b = varint.String(append(b, byte(code)), r.err.Error())
	}
	b = varint.Uint(varint.Uint(varint.Int(b, int64(r.next)), r.sequence), uint64(len(r.deliveries)))
	for _, d := range r.deliveries {
		b = varint.Int(appendOffsetRange(b, d.OffsetRange), int64(d.Count))
	}
	return appendBytes(b, r.bytes)
}

func readReply(in *varint.Reader) (r reply) {
	if code := int(in.Byte()); code >= len(replyErrors) {
		r.err = remoteError{errCallFailed, in.String()}
	} else if code > 0 {
		r.err = remoteError{replyErrors[code], in.String()}
	}
	r.next, r.sequence = cluster.Offset(in.Int()), in.Uint()
	for range in.Count(3) {
		r.deliveries = append(r.deliveries, queue.Delivery{OffsetRange: readOffsetRange(in), Count: in.Int16()})
	}
	r.bytes = readBytes(in)
	if in.Failed() {
		return reply{err: errCallFailed}
	}
	return r
}

// errUnreachable makes a client look for the leader again.
var errUnreachable = errkind.Errorf(partition.ErrNotLeader, "the leader cannot be reached")

// sendCall sends a call to a broker, at most once and without blocking. answer may be nil, and must not block.
func (q *Queues) sendCall(to cluster.BrokerID, c call, answer func(reply)) {
	var taker ordered.Callbacks
	if answer == nil {
		answer = func(reply) {}
	} else if to != q.cfg.Self {
		watch := c.kind == kindWatch
		taker.Fail = func() { answer(reply{err: errUnreachable}) }
		taker.Reply = func(in *varint.Reader) bool {
			r := readReply(in)
			answer(r)
			return !watch || r.err != nil
		}
	}
	if to == q.cfg.Self {
		q.serve(q.local, c, answer)
	} else if to == cluster.NoBroker || q.streams.Call(q.ctx, to, c.appendTo, taker) != nil {
		answer(reply{err: errUnreachable})
	}
}

// PendingCall is a call that has been sent.
type PendingCall struct {
	q         *Queues
	to        cluster.BrokerID
	partition cluster.TopicPartition
	sent      time.Time
	replies   chan reply
}

// callLeader sends a call that expects a single reply to the leader of a partition.
func (q *Queues) callLeader(tp cluster.TopicPartition, c call) PendingCall {
	p := PendingCall{q: q, partition: tp, sent: time.Now(), replies: make(chan reply, 1)}
	p.to, _ = leaderOf(q.cfg.Watch.Image(), tp)
	q.sendCall(p.to, c, func(r reply) { p.replies <- r })
	return p
}

// Wait returns the outcome. After context.DeadlineExceeded or partition.ErrNotLeader, the
// call may still have taken effect.
func (p PendingCall) Wait(ctx context.Context) error { return p.wait(ctx).err }

// wait returns the reply. It gives up if the partition's leader changes, because the old leader may be frozen.
func (p PendingCall) wait(ctx context.Context) reply {
	select {
	case r := <-p.replies:
		return r
	default:
	}
	late := time.NewTimer(callTimeout - time.Since(p.sent))
	defer late.Stop()
	for {
		img, changed := p.q.image()
		if leader, _ := leaderOf(img, p.partition); leader != p.to && len(p.replies) == 0 {
			return reply{err: errUnreachable}
		}
		select {
		case r := <-p.replies:
			return r
		case <-changed:
		case <-late.C:
			return reply{err: context.DeadlineExceeded}
		case <-ctx.Done():
			return reply{err: ctx.Err()}
		}
	}
}

// caller is the origin of calls: this broker, or a stream from another broker.
type caller struct {
	ctx context.Context
	via uint64
}

// acceptStream serves another broker's stream. When the stream ends, the records locked by that
// broker's sessions are released.
func (q *Queues) acceptStream(ctx context.Context, _ cluster.BrokerID) ordered.CallHandler {
	from := &caller{ctx: ctx, via: q.callers.Add(1)}
	context.AfterFunc(ctx, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		for _, o := range q.leaderQueues {
			o.dropCaller(from)
		}
	})
	return func(in *varint.Reader, send func(ordered.BodyAppender)) {
		c := readCall(in)
		if !in.Failed() {
			q.serve(from, c, func(r reply) { send(r.appendTo) })
		}
	}
}

// serve starts a call. It does not block.
func (q *Queues) serve(from *caller, c call, answer func(reply)) {
	switch c.kind {
	case kindWatch, kindUnwatch, kindCheck, kindAcquire, kindAcknowledge, kindLeave, kindRefresh:
		q.serveAsLeader(from, c, answer)
	default:
		work := func() {
			ctx, cancel := context.WithTimeout(from.ctx, callTimeout)
			defer cancel()
			answer(q.serveBlocking(ctx, c))
		}
		if !q.spawn(work) {
			answer(reply{err: errUnreachable})
		}
	}
}

// serveBlocking serves the calls that block on a log: queue loads, queue saves and dead-letter appends.
func (q *Queues) serveBlocking(ctx context.Context, c call) reply {
	switch c.kind {
	case kindLoad:
		stored, err := q.cfg.Groups.LoadQueue(ctx, group.LoadQueueRequest{
			QueueKey:        c.key,
			LeaderEpoch:     c.epoch,
			CheckStateEpoch: c.number,
		})
		return reply{err: err, bytes: stored.Append(nil)}
	case kindSave:
		stored, err := group.ParseQueue(c.bytes)
		if err == nil {
			err = q.cfg.Groups.SaveQueue(ctx, group.SaveQueueRequest{QueueKey: c.key, Queue: stored})
		}
		return reply{err: err}
	case kindAppend:
		return reply{err: q.appendDeadLetters(ctx, partitionOf(c.key), c.bytes)}
	default:
		return reply{err: errCallFailed}
	}
}
