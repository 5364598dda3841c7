package partition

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
