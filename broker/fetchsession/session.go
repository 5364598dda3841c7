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

// PartitionRequest holds a request's fields for one partition.
type PartitionRequest struct {
	Key
	Offset             cluster.Offset
	MaxBytes           int32
	CurrentLeaderEpoch cluster.LeaderEpoch
	LastFetchedEpoch   cluster.LeaderEpoch
}

// PartitionResult holds a response's fields for one partition.
type PartitionResult struct {
	HighWatermark    cluster.Offset
	LastStableOffset cluster.Offset
	LogStartOffset   cluster.Offset
	// A partition with Data, Failed or Diverging set is always included in the response.
	Data, Failed, Diverging bool
}

func (p PartitionResult) offsets() offsets {
	return offsets{p.HighWatermark, p.LastStableOffset, p.LogStartOffset}
}

type offsets struct{ highWatermark, lastStable, logStart cluster.Offset }

// unsentOffsets marks a partition whose offsets the client has not received yet.
var unsentOffsets = offsets{-1, -1, -1}

// CachedPartition is one partition of a session.
type CachedPartition struct {
	PartitionRequest
	// Topic is the name that the key's topic id resolved to, or "" before that.
	Topic string

	sent       offsets
	prev, next *CachedPartition
}

// Session is one client's fetch session. mu guards its content, except for fields
// marked as guarded by the cache's lock.
type Session struct {
	id        int32
	byID      bool
	principal string
	cacheEntry

	mu    sync.Mutex
	epoch int32 // the epoch that the next request must carry
	parts map[Key]*CachedPartition
	ring  CachedPartition // sentinel of the partition list: next is served first, prev last

	// recordResult, bound once to save an allocation per response
	recordResultFn func(*CachedPartition, PartitionResult) bool
}

func newSession(id int32, h Header, partitionCount int) *Session {
	s := &Session{
		id:        id,
		byID:      h.ByID,
		principal: h.Principal,
		epoch:     1,
		parts:     make(map[Key]*CachedPartition, partitionCount),
	}
	s.ring.next, s.ring.prev = &s.ring, &s.ring
	s.recordResultFn = s.recordResult
	return s
}

func (s *Session) add(a PartitionRequest) *CachedPartition {
	if p, ok := s.parts[a.Key]; ok {
		p.PartitionRequest = a
		return p
	}
	p := &CachedPartition{PartitionRequest: a, sent: unsentOffsets}
	s.parts[a.Key] = p
	s.appendToServeOrder(p)
	return p
}

func (s *Session) appendToServeOrder(p *CachedPartition) {
	p.prev, p.next = s.ring.prev, &s.ring
	p.prev.next, p.next.prev = p, p
}

func (s *Session) forget(k Key) {
	if p, ok := s.parts[k]; ok {
		delete(s.parts, k)
		p.unlink()
	}
}

func (p *CachedPartition) unlink() { p.prev.next, p.next.prev = p.next, p.prev }

// recordResult records a partition's result and reports whether the response must include
// it.
func (s *Session) recordResult(p *CachedPartition, a PartitionResult) bool {
	now := a.offsets()
	must := a.Data || a.Failed || a.Diverging || now != p.sent
	p.sent = now
	if a.Failed {
		p.sent = unsentOffsets
	}
	if a.Data { // a partition with data moves to the end of the order (F3)
		p.unlink()
		s.appendToServeOrder(p)
	}
	return must
}

// Handle is one fetch request's access to its session.
type Handle struct {
	session *Session
	epoch   int32 // the session's epoch after this request
}

// ID is the id of the session.
func (h Handle) ID() int32 { return h.session.id }

// EachPartition calls fn with each partition, in the order in which they are to be served. fn may
// set Topic and must not block.
func (h Handle) EachPartition(reportCount func(int), fn func(*CachedPartition)) {
	s := h.session
	s.mu.Lock()
	defer s.mu.Unlock()
	reportCount(len(s.parts))
	for p := s.ring.next; p != &s.ring; p = p.next {
		fn(p)
	}
}

// RecordResults calls fn, which calls record once per partition to learn whether the response
// must include it. If a later request has overtaken this one, it returns ErrInvalidEpoch without
// calling fn (F1).
func (h Handle) RecordResults(fn func(record func(*CachedPartition, PartitionResult) bool)) error {
	s := h.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch != h.epoch {
		return ErrInvalidEpoch
	}
	fn(s.recordResultFn)
	return nil
}
