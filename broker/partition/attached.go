package partition

import (
	"sync/atomic"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// attachedOffsets are the offsets of a replica of a followed or frozen topic (P21). Its log on disk stays empty, at
// offset 0. The rest of this package sees an empty log that starts at end, with the tier below it. So new records cost
// no write.
type attachedOffsets struct{ start, end atomic.Int64 }

// attached reports whether the topic is followed or frozen. A branch has an ordinary log.
func (rep *replica) attached() bool { return rep.log.attached != nil }

// endOr returns one of the log's offsets. In an attached replica, each of them is the end.
func (s *swappableLog) endOr(offset func(*locallog.Log) cluster.Offset) cluster.Offset {
	if s.attached != nil {
		return cluster.Offset(s.attached.end.Load())
	}
	return offset(s.raw())
}

func (s *swappableLog) ActiveBase() cluster.Offset    { return s.endOr((*locallog.Log).ActiveBase) }
func (s *swappableLog) EndOffset() cluster.Offset     { return s.endOr((*locallog.Log).EndOffset) }
func (s *swappableLog) FlushedOffset() cluster.Offset { return s.endOr((*locallog.Log).FlushedOffset) }

func (s *swappableLog) LocalStartOffset() cluster.Offset {
	return s.endOr((*locallog.Log).LocalStartOffset)
}

func (s *swappableLog) StartOffset() cluster.Offset {
	if s.attached != nil {
		return cluster.Offset(s.attached.start.Load())
	}
	return s.raw().StartOffset()
}

func (s *swappableLog) Segments() []locallog.SegmentInfo {
	segments := s.raw().Segments()
	if s.attached != nil {
		end := s.EndOffset()
		for i := range segments {
			segments[i].Base, segments[i].Next = end, end
		}
	}
	return segments
}

// followCatalog raises an attached replica's start and end to the catalog's. It does no I/O.
func (c *committer) followCatalog() {
	if c.cfg.Remote == nil {
		return
	}
	// The end is read second, so that it is not older than the start.
	start, _ := c.cfg.Remote.LogStartOffset(c.cfg.TopicPartition)
	end, _ := c.cfg.Remote.RemoteEndOffset(c.cfg.TopicPartition)
	c.mu.Lock()
	defer c.mu.Unlock()
	start = max(start, c.log.StartOffset())
	end = max(end, start, c.mu.end)
	if start == c.log.StartOffset() && end == c.mu.end {
		return
	}
	// Raise the offsets from the highest to the lowest, because readers load them in the opposite order (P1).
	c.log.attached.end.Store(int64(end))
	c.mu.end = end
	c.highWatermark.Store(max(c.highWatermark.Load(), int64(start)))
	c.advanceWatermarksLocked(c.role.Load())
	c.log.attached.start.Store(int64(start))
	for i := range c.mu.sync.followers {
		if f := &c.mu.sync.followers[i]; f.hasFetched {
			f.start, f.end = start, end
		}
	}
	c.wakeWaitersLocked()
}

// becomeAttachedLeader is becomeLeader for an attached replica. It reads no object and writes no marker.
func (p *Partition) becomeAttachedLeader(elected *role) error {
	p.followCatalog() // the catalog has all that an earlier leader has served
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if err := p.checkOnline(); err != nil || p.role.Load() != elected {
		return err
	}
	l := elected.Leadership
	l.Leader = p.cfg.Self
	p.hasLed = true
	p.setRole(&role{Leadership: l, leading: true, firstEpoch: l.LeaderEpoch}, true)
	return nil
}

// readAttached is Read for an attached replica. No log can diverge from it, and a follower has nothing to copy.
func (rd *reader) readAttached(r *role, req ReadRequest) (ReadResult, error) {
	if req.Offset > rd.log.EndOffset() {
		rd.followCatalog() // RemoteAdvanced may be on its way
	}
	if req.Replica < 0 {
		return rd.readLocal(req)
	}
	_, err := rd.recordFollowerFetch(r, req, 0)
	return rd.withWatermarks(req, rd.bounds(), ReadResult{}), err
}

// adoptAttachedLeaderMark is AppendFetched for an attached replica.
func (c *committer) adoptAttachedLeaderMark(f Fetched) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.requireFollower(f.LeaderEpoch); err != nil {
		return err
	}
	c.mu.leaderMark = f.HighWatermark
	c.advanceWatermarksLocked(c.role.Load())
	return nil
}
