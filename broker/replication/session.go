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

// responseBytesMax bounds a fetch response, so that it fits in one frame even if its last batch exceeds the limit.
const responseBytesMax = 1 << 30

// session is the leader's end of one of a follower's connections.
type session struct {
	m        *Manager
	follower cluster.BrokerID
	epoch    cluster.BrokerEpoch // the follower's; written under the manager's lock
	lane     lane                // written under the manager's lock
	link     *frameConn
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
	answers     []*sessionPartition // for the next response
	reading     []*sessionPartition
	again       []*sessionPartition // to be read once more, although no waiter announces a change

	// mu is acquired while a partition's lock is held, so no partition method may be called while holding mu.
	mu      sync.Mutex
	parts   map[cluster.TopicPartition]*sessionPartition // only the session's goroutine writes
	changed []*sessionPartition                          // to be read, oldest first
	waiting bool                                         // a change must wake the link
	alarmAt time.Time                                    // zero once the alarm has fired
	// unreadSince is when the first high watermark moved during the current wait, or zero.
	unreadSince time.Time
}

// sessionPartition is one partition of a session.
type sessionPartition struct {
	tp     cluster.TopicPartition
	read   partition.ReadRequest
	asked  bool // the follower has sent a position and awaits its response (R2)
	queued bool // in session.changed; guarded by the session's lock
	listed bool // in session.answers
	again  bool // in session.again

	replica             Partition // nil: not hosted
	appends, watermarks *partition.Waiter

	copy    replicaquota.ReplicaThrottle
	wait    replicaquota.Wait  // the throttle wait after which the partition is read again
	unwatch context.CancelFunc // ends the goroutine that waits for the throttle

	result   partition.ReadResult
	code     int16
	lastSent leaderOffsets
	// linger is how long new offsets may wait for records. Other goroutines read it only while session.waiting is set.
	linger time.Duration
}

// leaderOffsets are the leader's offsets that a follower copies.
type leaderOffsets struct{ highWatermark, logStart cluster.Offset }

func leaderOffsetsOf(r *partition.ReadResult) leaderOffsets {
	return leaderOffsets{r.HighWatermark, r.LogStartOffset}
}

func (s *session) run() error {
	s.alarm = time.AfterFunc(time.Hour, s.onAlarm)
	defer s.alarm.Stop()
	defer func() {
		for _, p := range s.parts {
			s.subscribeToReplica(p, nil)
		}
	}()
	for {
		frame, err := s.link.nextFrame()
		switch {
		case errors.Is(err, errReadInterrupted):
			err = nil
		case err != nil:
		case len(frame) == 0: // an empty frame asks to end the long poll, because the follower has a new request
			s.answerBy = time.Time{}
		default:
			err = s.applyRequest(frame)
		}
		if err == nil && s.open {
			err = s.readAndRespond()
		}
		if err != nil {
			return err
		}
	}
}

// applyRequest applies a request to the session.
func (s *session) applyRequest(frame []byte) (err error) {
	if s.correlation, err = decodeRequest(frame, &s.req); err != nil {
		return err
	}
	if s.open || cluster.BrokerID(s.req.ReplicaState.ID) != s.follower {
		return fmt.Errorf("%w: a fetch out of turn, or for another broker", wire.ErrMalformed)
	}
	if err := s.register(); err != nil {
		return err
	}
	s.takeLowDirs() // before the positions, which let a mirror append more
	for i := range s.req.ForgottenTopics {
		t := &s.req.ForgottenTopics[i]
		for _, index := range t.Partitions {
			s.forget(cluster.TopicPartition{Topic: t.TopicID, Partition: index})
		}
	}
	for i := range s.req.Topics {
		t := &s.req.Topics[i]
		for j := range t.Partitions {
			s.setFetchPosition(t.TopicID, &t.Partitions[j])
		}
	}
	if len(s.parts) > wire.MaxRequestArrayElements {
		return fmt.Errorf("%w: a session of %d partitions", wire.ErrMalformed, len(s.parts))
	}
	now, wait := time.Now(), s.m.cfg.longPollTimeout()
	if now.Sub(s.repeatedAt) >= partition.FollowerReadEvery {
		s.repeatedAt = now
		s.queueRereads()
	}
	s.open, s.answerBy = true, now.Add(min(wait, time.Duration(s.req.MaxWaitMillis)*time.Millisecond))
	return nil
}

// register registers the session at its first request, and again when the follower has a new broker epoch.
func (s *session) register() (err error) {
	epoch, part := cluster.BrokerEpoch(s.req.ReplicaState.Epoch), s.lane
	switch {
	case s.req.SessionEpoch == 0:
		if part, err = laneIn(&s.req); err != nil {
			return err
		}
	case epoch == s.epoch:
		return nil
	}
	s.sweepDue.Store(true)
	return s.m.registerSession(s, epoch, part)
}

// sweep has the session read all its partitions again. Any goroutine may call it.
func (s *session) sweep() {
	s.sweepDue.Store(true)
	s.link.wake()
}

func (s *session) queueRereads() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.again {
		p.again = false
		s.queueLocked(p)
	}
	s.again = nil
}

func (s *session) setFetchPosition(topic cluster.TopicID, a *kmsg.FetchRequestTopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	tp := cluster.TopicPartition{Topic: topic, Partition: a.Partition}
	p := s.parts[tp]
	if p != nil && !p.asked && isRenewal(a) {
		return // the answer is on its way, and the follower sends a new position after it (R9)
	}
	if p == nil {
		p = &sessionPartition{tp: tp, linger: shortLinger, copy: s.m.cfg.Throttles.LeaderThrottle(tp, s.follower)}
		s.parts[tp] = p
	}
	p.asked, p.read = true, toReadRequest(a, s.follower)
	p.lastSent = leaderOffsets{cluster.Offset(a.HighWatermark), cluster.Offset(a.LogStartOffset)}
	s.queueLocked(p)
}

func (s *session) forget(tp cluster.TopicPartition) {
	if p := s.parts[tp]; p != nil {
		p.asked = false
		s.subscribeToReplica(p, nil)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.parts, tp)
	}
}

// subscribeToReplica subscribes to the changes of a replica, in place of the previous one.
func (s *session) subscribeToReplica(p *sessionPartition, replica Partition) {
	if p.replica == replica {
		return
	}
	if p.replica != nil {
		p.copy.Release()
		s.rereadAfter(p, replicaquota.Wait{})
		p.replica.RemoveWaiter(p.appends)
		p.replica.RemoveWaiter(p.watermarks)
	}
	p.replica = replica
	if replica == nil {
		return
	}
	p.appends, p.watermarks = partition.NewFollowerWaiter(), partition.NewWaiter()
	p.appends.Notify = func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.queueLocked(p)
		s.wakeLocked()
	}
	p.watermarks.Notify = func() { s.onWatermark(p) }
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

func (s *session) queueLocked(p *sessionPartition) {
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

// scheduleWakeLocked schedules a wake-up of the session's goroutine no later than at. It keeps an earlier timer: under
// load, a rare needless wake-up is cheaper than resetting the timer for every fetch. It also keeps a timer that is due
// but has not fired yet, because a reset would postpone the response that waits for it.
func (s *session) scheduleWakeLocked(at time.Time) {
	if s.alarmAt.IsZero() || at.Before(s.alarmAt) {
		s.alarmAt = at
		s.alarm.Reset(time.Until(at))
	}
}

func (s *session) onAlarm() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.alarmAt = time.Time{}
	s.link.wake()
}

// readAndRespond reads the changed partitions. It then responds, or arranges to be woken.
func (s *session) readAndRespond() error {
	for {
		urgent := s.readChangedPartitions()
		if urgent || !time.Now().Before(s.answerBy) || (len(s.answers) > 0 && s.m.stopping.Load()) {
			return s.respond()
		}
		if s.wait() {
			return nil
		}
	}
}

// wait arranges for the session to be woken later. It returns false if partitions have changed and must be read first.
func (s *session) wait() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting = len(s.changed) == 0; s.waiting {
		s.scheduleWakeLocked(s.answerBy)
	}
	return s.waiting
}

// takeChangedPartitions moves the queue to s.reading. It returns the time from which their lingers count.
func (s *session) takeChangedPartitions() (changedAt time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sweepDue.Swap(false) {
		for _, p := range s.parts {
			s.queueLocked(p)
		}
	}
	clear(s.reading)
	s.reading, s.changed = s.changed, s.reading[:0]
	s.waiting = false
	for _, p := range s.reading {
		p.queued = false
	}
	changedAt, s.unreadSince = s.unreadSince, time.Time{}
	if changedAt.IsZero() {
		return time.Now()
	}
	return changedAt
}

// readChangedPartitions reads the partitions that have changed, and reports whether the response must be sent
// immediately. New offsets without records only bring answerBy forward.
func (s *session) readChangedPartitions() (respondNow bool) {
	changedAt := s.takeChangedPartitions()
	servesConsumers := s.m.cfg.ServesConsumers(s.follower)
	room := min(max(int(s.req.MaxBytes), 1), responseBytesMax)
	unserved := s.reading[:0]
	for _, p := range s.reading {
		if !p.asked || s.link.ctx.Err() != nil { // an ended session's positions may be out of date (R8)
			continue
		}
		done := s.read(p, room)
		if p.result.Again && !p.again {
			p.again, s.again = true, append(s.again, p)
		}
		if !done {
			continue
		}
		r := &p.result
		if bytes := recordBytes(r); bytes > 0 || r.Diverging != nil || p.code != codeNone {
			p.asked, respondNow = false, true
			room -= bytes
			s.m.cfg.Traffic.CountSentToBroker(traffic.Replication, p.tp.Topic, s.follower,
				r.Bytes+len(r.References)*bundleReferenceBytes)
		} else if room <= 0 {
			unserved = append(unserved, p)
		}
		if !p.listed && (!p.asked || leaderOffsetsOf(r).after(p.lastSent)) {
			p.listed = true
			s.answers = append(s.answers, p)
		}
		p.linger = p.lingerAfterRead(servesConsumers)
		if by := changedAt.Add(p.linger); p.listed && by.Before(s.answerBy) {
			s.answerBy = by
		}
	}
	if len(unserved) > 0 {
		s.moveToQueueFront(unserved)
	}
	return respondNow
}

func (l leaderOffsets) after(lastSent leaderOffsets) bool {
	return l.highWatermark > lastSent.highWatermark || l.logStart > lastSent.logStart
}

// moveToQueueFront moves partitions that did not fit into the response to the front of the read queue (R3).
func (s *session) moveToQueueFront(parts []*sessionPartition) {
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

// read reads up to room bytes of a partition. Even with no room, it tells the partition the follower's fetch offset. It
// returns false if the follower knows of a leader change that this broker has not applied yet. RoleChanged then repeats
// the read, so the follower need not retry.
func (s *session) read(p *sessionPartition, room int) bool {
	s.subscribeToReplica(p, s.m.replica(p.tp))
	if p.replica == nil {
		p.result.Again = false
		return false
	}
	req := p.read
	if room > 0 {
		room = s.throttleAllowance(p, min(req.MaxBytes, room))
	}
	req.ReplicaEpoch = s.epoch
	req.MaxBytes = max(room, 0)
	req.MinOneBatch = room > 0
	result, err := p.replica.Read(req)
	if room > 0 {
		p.copy.Charge(result.Bytes, result.NextOffset-req.Offset, result.HighWatermark)
	}
	if errors.Is(err, partition.ErrUnknownLeaderEpoch) || errors.Is(err, partition.ErrNotLeader) {
		p.result.Again = errors.Is(err, partition.ErrNotLeader) // RoleChanged is certain only for a new epoch
		return false
	}
	p.result, p.code = result, errorCodeOf(err)
	return true
}

func (s *session) respond() error {
	out := s.sender.NewOut()
	defer out.Free()
	encodeResponse(out, s.correlation, s.answers)
	for _, p := range s.answers {
		p.listed, p.lastSent = false, leaderOffsetsOf(&p.result)
	}
	clear(s.answers)
	s.answers, s.open = s.answers[:0], false
	return s.sender.Send(out)
}
