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
	c.raiseWatermarksLocked(start)
	c.advanceWatermarksLocked(c.role.Load())
	c.log.attached.start.Store(int64(start))
	for i := range c.mu.sync.followers {
		if f := &c.mu.sync.followers[i]; f.hasFetched {
			f.start, f.end = start, end
		}
	}
	c.wakeWaitersLocked()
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
