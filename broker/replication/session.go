package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/bucket/traffic"
	"strandline/broker/partition"
	"strandline/broker/replicaquota"
	"strandline/broker/wire"
	"strandline/internal/cluster"
)

// linger is how long a new high watermark or log start waits for records to travel
// with. Without it, every append would cost two round trips.
const linger = 5 * time.Millisecond

// responseBytesMax keeps a response and its last batch within a frame's length.
const responseBytesMax = 1 << 30

// session is the leader's end of one follower's connection.
type session struct {
	m        *Manager
	follower cluster.BrokerID
	epoch    cluster.BrokerEpoch // the follower's; written under the manager's lock
	link     *link
	sender   *wire.Sender
	alarm    *time.Timer // interrupts the connection's read
	// sweepDue asks for a read of every partition.
	sweepDue atomic.Bool

	// Only the session's goroutine uses the fields from here to mu.
	req         kmsg.FetchRequest
	correlation int32
	open        bool // req is unanswered
	answerBy    time.Time
	repeatedAt  time.Time
	answers     []*served // for the next response
	reading     []*served
	again       []*served // to be read once more, although no waiter announces a change

	// mu is taken under a partition's lock, so no partition is called under it.
	mu      sync.Mutex
	parts   map[cluster.TopicPartition]*served // only the session's goroutine writes
	changed []*served                          // to be read, oldest first
	waiting bool                               // a change must wake the link
	alarmAt time.Time
}

// served is one partition of a session.
type served struct {
	tp     cluster.TopicPartition
	read   partition.ReadRequest
	asked  bool // the follower has sent a position and awaits its response (R2)
	queued bool // in session.changed; guarded by the session's lock
	listed bool // in session.answers
	again  bool // in session.again

	replica             Partition // nil: not hosted
	appends, watermarks *partition.Waiter

	copy    replicaquota.Copy
	wait    replicaquota.Wait  // the throttle wait after which the partition is read again
	unwatch context.CancelFunc // ends the goroutine that waits for the throttle

	result partition.ReadResult
	code   int16
	told   marks
}

// marks are the leader's offsets that a follower copies.
type marks struct{ highWatermark, logStart cluster.Offset }

func marksOf(r *partition.ReadResult) marks { return marks{r.HighWatermark, r.LogStartOffset} }

func (s *session) run() error {
	s.alarm = time.AfterFunc(time.Hour, s.link.wake)
	defer s.alarm.Stop()
	defer func() {
		for _, p := range s.parts {
			s.attach(p, nil)
		}
	}()
	for {
		frame, err := s.link.next()
		switch {
		case errors.Is(err, errWoken):
			err = nil
		case err != nil:
		case len(frame) == 0: // the follower has a new request
			s.answerBy = time.Time{}
		default:
			err = s.begin(frame)
		}
		if err == nil && s.open {
			err = s.step()
		}
		if err != nil {
			return err
		}
	}
}

// begin applies a request to the session.
func (s *session) begin(frame []byte) (err error) {
	if s.correlation, err = decodeRequest(frame, &s.req); err != nil {
		return err
	}
	if s.open || cluster.BrokerID(s.req.ReplicaState.ID) != s.follower {
		return fmt.Errorf("%w: a fetch out of turn, or for another broker", wire.ErrMalformed)
	}
	if epoch := cluster.BrokerEpoch(s.req.ReplicaState.Epoch); epoch != s.epoch || s.req.SessionEpoch == 0 {
		if err := s.m.admit(s, epoch); err != nil {
			return err
		}
		s.sweepDue.Store(true)
	}
	for i := range s.req.ForgottenTopics {
		t := &s.req.ForgottenTopics[i]
		for _, index := range t.Partitions {
			s.forget(cluster.TopicPartition{Topic: t.TopicID, Partition: index})
		}
	}
	for i := range s.req.Topics {
		t := &s.req.Topics[i]
		for j := range t.Partitions {
			s.ask(t.TopicID, &t.Partitions[j])
		}
	}
	if len(s.parts) > wire.MaxElements {
		return fmt.Errorf("%w: a session of %d partitions", wire.ErrMalformed, len(s.parts))
	}
	now, wait := time.Now(), s.m.cfg.waitMax()
	if now.Sub(s.repeatedAt) >= partition.FollowerReadEvery {
		s.repeatedAt = now
		s.repeat()
	}
	s.open, s.answerBy = true, now.Add(min(wait, time.Duration(s.req.MaxWaitMillis)*time.Millisecond))
	return nil
}

func (s *session) repeat() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.again {
		p.again = false
		s.queueLocked(p)
	}
	s.again = nil
}

func (s *session) ask(topic cluster.TopicID, a *kmsg.FetchRequestTopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	tp := cluster.TopicPartition{Topic: topic, Partition: a.Partition}
	p := s.parts[tp]
	if p == nil {
		p = &served{tp: tp, copy: s.m.cfg.Throttles.Sending(tp, s.follower)}
		s.parts[tp] = p
	}
	p.asked, p.read = true, readOf(a, s.follower)
	p.told = marks{cluster.Offset(a.HighWatermark), cluster.Offset(a.LogStartOffset)}
	s.queueLocked(p)
}

func (s *session) forget(tp cluster.TopicPartition) {
	if p := s.parts[tp]; p != nil {
		p.asked = false
		s.attach(p, nil)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.parts, tp)
	}
}

// attach subscribes to the changes of a replica, in place of the previous one.
func (s *session) attach(p *served, replica Partition) {
	if p.replica == replica {
		return
	}
	if p.replica != nil {
		p.copy.Release()
		s.watch(p, replicaquota.Wait{})
		p.replica.RemoveWaiter(p.appends)
		p.replica.RemoveWaiter(p.watermarks)
	}
	if p.replica = replica; replica == nil {
		return
	}
	p.appends, p.watermarks = partition.NewFollowerWaiter(), partition.NewWaiter()
	p.appends.Notify = func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.queueLocked(p)
		s.wakeLocked()
	}
	p.watermarks.Notify = func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.queueLocked(p); s.waiting {
			s.alarmLocked(time.Now().Add(linger))
		}
	}
	replica.AddWaiter(p.appends)
	replica.AddWaiter(p.watermarks)
}

// reread reads a partition again, if the follower has asked for it.
func (s *session) reread(tp cluster.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.parts[tp]; p != nil {
		s.queueLocked(p)
		s.wakeLocked()
	}
}

func (s *session) queueLocked(p *served) {
	if !p.queued {
		p.queued = true
		s.changed = append(s.changed, p)
	}
}

func (s *session) wakeLocked() {
	if s.waiting {
		s.waiting = false
		s.link.wake()
	}
}

// wakeByLocked wakes the link no later than at. It leaves an earlier alarm alone: under
// load, a rare needless wake-up is cheaper than a timer reset in every round.
func (s *session) alarmLocked(at time.Time) {
	if now := time.Now(); at.Before(s.alarmAt) || !s.alarmAt.After(now) {
		s.alarmAt = at
		s.alarm.Reset(at.Sub(now))
	}
}

// step reads the changed partitions. It then responds, or arranges to be woken.
func (s *session) step() error {
	for {
		urgent := s.readChanged()
		now := time.Now()
		if urgent || !now.Before(s.answerBy) {
			return s.respond()
		}
		if soon := now.Add(linger); len(s.answers) > 0 && soon.Before(s.answerBy) {
			s.answerBy = soon
		}
		if s.wait() {
			return nil
		}
	}
}

// wait returns false if there are changes to read first.
func (s *session) wait() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting = len(s.changed) == 0; s.waiting {
		s.alarmLocked(s.answerBy)
	}
	return s.waiting
}

func (s *session) takeChanged() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sweepDue.Swap(false) {
		for _, p := range s.parts {
			s.queueLocked(p)
		}
	}
	clear(s.reading)
	s.reading, s.changed, s.waiting = s.changed, s.reading[:0], false
	for _, p := range s.reading {
		p.queued = false
	}
}

// readChanged reports whether the response must leave now.
func (s *session) readChanged() (urgent bool) {
	s.takeChanged()
	room := min(max(int(s.req.MaxBytes), 1), responseBytesMax)
	unserved := s.reading[:0]
	for _, p := range s.reading {
		if !p.asked {
			continue
		}
		done := s.read(p, room)
		if (!done || p.result.Again) && !p.again {
			p.again, s.again = true, append(s.again, p)
		}
		if !done {
			continue
		}
		r := &p.result
		if bytes := carried(r); bytes > 0 || r.Diverging != nil || p.code != codeNone {
			p.asked, urgent = false, true
			room -= bytes
			s.m.cfg.Traffic.Sent(traffic.Replication, p.tp.Topic, s.follower, r.Bytes+len(r.References)*referenceBytes)
		} else if room <= 0 {
			unserved = append(unserved, p)
		}
		if !p.listed && (!p.asked || marksOf(r).after(p.told)) {
			p.listed = true
			s.answers = append(s.answers, p)
		}
	}
	if len(unserved) > 0 {
		s.serveFirst(unserved)
	}
	return urgent
}

func (m marks) after(told marks) bool {
	return m.highWatermark > told.highWatermark || m.logStart > told.logStart
}

// serveFirst puts partitions that found no room at the front of the queue (R3).
func (s *session) serveFirst(parts []*served) {
	s.mu.Lock()
	defer s.mu.Unlock()
	others := slices.Clone(s.changed)
	for _, p := range others {
		p.queued = false
	}
	s.changed = s.changed[:0]
	for _, p := range slices.Concat(parts, others) {
		s.queueLocked(p)
	}
}

// read reads a partition. Without room it still reports the follower's position. It
// returns false if this broker has yet to take the role that the follower knows of.
// RoleChanged then repeats the read, so the follower needs no retry.
func (s *session) read(p *served, room int) bool {
	if s.attach(p, s.m.replica(p.tp)); p.replica == nil {
		return false
	}
	req := p.read
	if room > 0 {
		room = s.admitted(p, min(req.MaxBytes, room))
	}
	req.ReplicaEpoch, req.MaxBytes, req.MinOneBatch = s.epoch, max(room, 0), room > 0
	result, err := p.replica.Read(req)
	if room > 0 {
		p.copy.Charge(result.Bytes, result.NextOffset-req.Offset, result.HighWatermark)
	}
	if errors.Is(err, partition.ErrUnknownLeaderEpoch) || errors.Is(err, partition.ErrNotLeader) {
		return false
	}
	p.result, p.code = result, codeOf(err)
	return true
}

func (s *session) respond() error {
	out := s.sender.NewOut()
	defer out.Free()
	encodeResponse(out, s.correlation, s.answers)
	for _, p := range s.answers {
		p.listed, p.told = false, marksOf(&p.result)
	}
	clear(s.answers)
	s.answers, s.open = s.answers[:0], false
	return s.sender.Send(out)
}
