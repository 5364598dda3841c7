package fetchsession

import (
	"sync"

	"strandline/internal/cluster"
)

// Key names a partition as its request does: by the id of its topic, or by its
// name where the request's version has no ids.
type Key struct {
	ID        cluster.TopicID
	Name      string
	Partition int32
}

// Ask holds a request's fields for one partition.
type Ask struct {
	Key
	Offset             cluster.Offset
	MaxBytes           int32
	CurrentLeaderEpoch cluster.LeaderEpoch
	LastFetchedEpoch   cluster.LeaderEpoch
}

// Answer holds a response's fields for one partition.
type Answer struct {
	HighWatermark    cluster.Offset
	LastStableOffset cluster.Offset
	LogStartOffset   cluster.Offset
	// A partition with Data, Failed or Diverging set is always included in the response.
	Data, Failed, Diverging bool
}

func (a Answer) offsets() offsets {
	return offsets{a.HighWatermark, a.LastStableOffset, a.LogStartOffset}
}

type offsets struct{ highWatermark, lastStable, logStart cluster.Offset }

// unseen marks a partition whose offsets the client has not received yet.
var unseen = offsets{-1, -1, -1}

// Part is one partition of a session.
type Part struct {
	Ask
	// Topic is the name that the key's topic id resolved to, or "" before that.
	Topic string

	said       offsets
	prev, next *Part
}

// Session is one client's fetch session. mu guards its content, except for fields
// marked as guarded by the cache's lock.
type Session struct {
	id        int32
	byID      bool
	principal string
	place

	mu    sync.Mutex
	epoch int32 // the epoch that the next request must carry
	parts map[Key]*Part
	ring  Part // sentinel of the partition list: next is served first, prev last

	saying func(*Part, Answer) bool // recordResult, bound once to save an allocation per response
}

func newSession(id int32, h Head, size int) *Session {
	s := &Session{id: id, byID: h.ByID, principal: h.Principal, epoch: 1, parts: make(map[Key]*Part, size)}
	s.ring.next, s.ring.prev = &s.ring, &s.ring
	s.saying = s.say
	return s
}

func (s *Session) add(a Ask) *Part {
	if p, ok := s.parts[a.Key]; ok {
		p.Ask = a
		return p
	}
	p := &Part{Ask: a, said: unseen}
	s.parts[a.Key] = p
	s.link(p)
	return p
}

func (s *Session) link(p *Part) {
	p.prev, p.next = s.ring.prev, &s.ring
	p.prev.next, p.next.prev = p, p
}

func (s *Session) forget(k Key) {
	if p, ok := s.parts[k]; ok {
		delete(s.parts, k)
		p.unlink()
	}
}

func (p *Part) unlink() { p.prev.next, p.next.prev = p.next, p.prev }

// say records a partition's result and reports whether the response must include
// it.
func (s *Session) say(p *Part, a Answer) bool {
	now := a.offsets()
	must := a.Data || a.Failed || a.Diverging || now != p.said
	p.said = now
	if a.Failed {
		p.said = unseen
	}
	if a.Data { // a partition with data moves to the end of the order (F3)
		p.unlink()
		s.link(p)
	}
	return must
}

// Turn is one fetch request's access to its session.
type Turn struct {
	session *Session
	epoch   int32 // the session's epoch after this request
}

// ID is the id of the session.
func (t Turn) ID() int32 { return t.session.id }

// Parts calls fn with each partition, in the order in which they are to be served. fn may
// set Topic and must not block.
func (t Turn) Parts(size func(int), fn func(*Part)) {
	s := t.session
	s.mu.Lock()
	defer s.mu.Unlock()
	size(len(s.parts))
	for p := s.ring.next; p != &s.ring; p = p.next {
		fn(p)
	}
}

// Answer calls fn, which calls record once per partition to learn whether the response
// must include it. If a later request has overtaken this one, it returns ErrEpoch without
// calling fn (F1).
func (t Turn) Answer(fn func(say func(*Part, Answer) bool)) error {
	s := t.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch != t.epoch {
		return ErrEpoch
	}
	fn(s.saying)
	return nil
}
