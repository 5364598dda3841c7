package queuecoord

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"strandline/broker/queue"
	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// Errors of sessions.
var (
	ErrSessionNotFound = errors.New("the share session was not found")
	ErrSessionEpoch    = errors.New("the share session has another epoch")
	ErrSessionLimit    = errors.New(
		"the broker or this connection has reached its limit of share sessions (group.share.max.share.sessions) or of their memory",
	)
)

// The epochs of a request that opens a session, and of one that closes it.
const (
	OpenSessionEpoch  int32 = 0
	CloseSessionEpoch int32 = -1
)

type sessionKey struct{ group, member string }

// Session is one member's share session on this broker.
type Session struct {
	q   *Queues
	key sessionKey

	mu sync.Mutex
	// epoch is the session epoch that the next request must carry.
	epoch int32
	// openCount counts how often the session was opened. Only the connection that opened it last closes it.
	openCount int
	detach    func() bool
	closed    bool
	charge    sessionCharge
	// incompleteAt is nil unless Update dropped an unknown partition. It then holds the cluster's partition count at that
	// time.
	incompleteAt *int
	// order lists the keys of slots in fetch order. A partition that returned records moves to the end.
	order []cluster.TopicPartition
	slots map[cluster.TopicPartition]*sessionSlot
	// used has the partitions in which the member may hold records, even if they were removed from the session.
	used map[cluster.TopicPartition]struct{}
	// deniedAt is when TakeDenialTurn last returned true.
	deniedAt time.Time
}

// OpenSession opens a member's share session. An existing session is reset, but keeps its record locks. The session is
// closed when conn, the connection's context, ends. It fails with ErrSessionLimit.
func (q *Queues) OpenSession(conn context.Context, groupID, member string) (*Session, error) {
	for key := (sessionKey{groupID, member}); ; {
		q.mu.Lock()
		s := q.sessions[key]
		if s == nil {
			s = &Session{q: q, key: key, used: map[cluster.TopicPartition]struct{}{}}
			q.sessions[key] = s
		}
		q.mu.Unlock()
		if err := s.open(conn); err == nil {
			return s, nil
		} else if !errors.Is(err, ErrSessionNotFound) {
			return nil, err
		}
	}
}

func (s *Session) open(conn context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrSessionNotFound
	}
	s.reset()
	s.epoch, s.openCount = 1, s.openCount+1
	opened := s.openCount
	s.detach = context.AfterFunc(conn, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.openCount == opened {
			s.closeLocked()
		}
	})
	return s.updateConnectionUsage(conn.Done())
}

// updateConnectionUsage counts the session against conn's limits, and closes the session if it exceeds one. The caller
// holds s.mu.
func (s *Session) updateConnectionUsage(conn connectionID) error {
	next := sessionCharge{conn, sessionUsage{1, len(s.key.group) + sessionEntryBytes*(1+max(len(s.slots), len(s.used)))}}
	if next == s.charge {
		return nil
	}
	s.q.mu.Lock()
	fits := s.q.limits.replace(s.charge, next)
	s.q.mu.Unlock()
	if !fits {
		s.q.cfg.LimitHit(LimitSessions)
		s.closeLocked()
		return ErrSessionLimit
	}
	s.charge = next
	return nil
}

// reset detaches the session from its connection and its partitions, with s.mu held.
func (s *Session) reset() {
	if s.detach != nil {
		s.detach()
	}
	for _, slot := range s.slots {
		slot.releasePartitionReader()
	}
	s.slots = map[cluster.TopicPartition]*sessionSlot{}
	s.order = nil
	s.incompleteAt = nil
}

// ContinueSession looks up an open share session and advances its epoch. It fails with
// ErrSessionNotFound or ErrSessionEpoch.
func (q *Queues) ContinueSession(groupID, member string, epoch int32) (*Session, error) {
	q.mu.Lock()
	s := q.sessions[sessionKey{groupID, member}]
	q.mu.Unlock()
	if epoch == OpenSessionEpoch {
		return nil, ErrSessionEpoch
	} else if s == nil {
		return nil, ErrSessionNotFound
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return nil, ErrSessionNotFound
	case epoch == CloseSessionEpoch:
	case epoch != s.epoch, s.incompleteAt != nil && *s.incompleteAt != q.cfg.Watch.Image().PartitionCount():
		return nil, ErrSessionEpoch
	default:
		s.epoch = s.epoch%math.MaxInt32 + 1
	}
	return s, nil
}

// Close ends the session and releases the member's records.
func (s *Session) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeLocked()
}

func (s *Session) closeLocked() {
	if s.closed {
		return
	}
	s.closed = true
	for tp := range s.used {
		s.release(tp)
	}
	s.reset()
	s.q.mu.Lock()
	defer s.q.mu.Unlock()
	delete(s.q.sessions, s.key)
	s.q.limits.add(s.charge, -1)
}

func (s *Session) release(tp cluster.TopicPartition) {
	leader, _ := leaderOf(s.q.cfg.Watch.Image(), tp)
	s.q.sendCall(leader, call{kind: kindLeave, key: queueKeyOf(s.key.group, tp), member: s.key.member}, nil)
}

// Update adds and forgets partitions, and returns those to fetch, in order. It fails with
// ErrSessionLimit, and has then closed the session.
func (s *Session) Update(add, forget []cluster.TopicPartition) ([]cluster.TopicPartition, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, nil
	}
	for _, tp := range add {
		if s.slots[tp] == nil {
			s.slots[tp], s.order = &sessionSlot{}, append(s.order, tp)
		}
	}
	most := len(s.slots)
	drop := func(tp cluster.TopicPartition) {
		if slot := s.slots[tp]; slot != nil {
			slot.releasePartitionReader()
			delete(s.slots, tp)
		}
	}
	dropped := func(tp cluster.TopicPartition) bool { return s.slots[tp] == nil }
	for _, tp := range forget {
		drop(tp)
	}
	s.order = slices.DeleteFunc(s.order, dropped)
	named := slices.Clone(s.order)
	img := s.q.cfg.Watch.Image()
	unknown := 0
	for _, tp := range named {
		if _, _, ok := img.Partition(tp); !ok {
			if unknown++; unknown > unknownPartitionsMax {
				drop(tp)
				s.incompleteAt = new(img.PartitionCount())
			}
		}
	}
	if len(s.slots) < most { // copy both, because a map and a slice keep the memory of deleted entries
		s.slots, s.order = maps.Collect(maps.All(s.slots)),
			slices.Collect(slices.Values(slices.DeleteFunc(s.order, dropped)))
	}
	return named, s.updateConnectionUsage(s.charge.conn)
}

// unknownPartitionsMax bounds a session's partitions that are missing from this broker's metadata,
// which may lag behind the client's. Further ones are dropped, and the client must reopen
// the session when the cluster's partition count changes.
const unknownPartitionsMax = 64

// Acknowledge sends a member's acknowledgements for one partition to its leader. They take
// effect before any later fetch of the session. closing says that their request also closes the session.
func (s *Session) Acknowledge(tp cluster.TopicPartition, acks []queue.Ack, closing bool) PendingCall {
	return s.q.callLeader(tp, call{
		kind:    kindAcknowledge,
		key:     queueKeyOf(s.key.group, tp),
		member:  s.key.member,
		acks:    acks,
		closing: closing,
	})
}

// denialInterval is the least time between two reminders that a session has a forbidden topic.
const denialInterval = 10 * time.Second

// TakeDenialTurn reports whether a response may repeat the errors of forbidden topics. If so, the next turn comes after
// denialInterval.
func (s *Session) TakeDenialTurn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.deniedAt) < denialInterval {
		return false
	}
	s.deniedAt = time.Now()
	return true
}

// sessionSlot is a share session's state for one partition. Session.mu guards it.
type sessionSlot struct {
	reader *partitionReader
	// checked becomes true once the leader has confirmed the state epoch (V4). reader.mu guards the bool.
	checked *bool
}

func (s *sessionSlot) releasePartitionReader() {
	if s.reader != nil {
		s.reader.close()
	}
	*s = sessionSlot{}
}

// openSlot returns a partition's slot with a working reader, or the zero slot if the session no
// longer has the partition.
func (s *Session) openSlot(tp cluster.TopicPartition) (sessionSlot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.slots[tp]
	if at == nil {
		return sessionSlot{}, nil
	}
	if at.reader != nil && at.reader.terminalErr() == nil {
		return *at, nil
	}
	at.releasePartitionReader()
	t, err := s.q.openReader(queueKeyOf(s.key.group, tp))
	if err != nil {
		return sessionSlot{}, err
	}
	checked := new(bool)
	*at = sessionSlot{t, checked}
	s.q.sendCall(t.leader, call{kind: kindCheck, key: t.key}, func(r reply) {
		t.applyReply(r)
		t.update(func() {
			*checked = true
			for _, f := range t.waitingFetches {
				chans.Signal(f.wake)
			}
		})
	})
	return *at, nil
}

// markAcquired records that the member may hold records of a partition, and moves the partition to the
// end of the fetch order.
func (s *Session) markAcquired(tp cluster.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used[tp] = struct{}{}
	if s.closed {
		s.release(tp)
	} else if i := slices.Index(s.order, tp); i >= 0 {
		s.order = append(slices.Delete(s.order, i, i+1), tp)
	}
}
