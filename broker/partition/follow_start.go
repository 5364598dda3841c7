package partition

import "strandline/internal/cluster"

// leaderLogStart is a follower's work on its leader's log start offset. committer.mu guards it.
type leaderLogStart struct {
	offset  cluster.Offset // yet to be persisted, or 0
	report  func(error)    // Fetched.OnLogStart
	running bool           // a goroutine is in followLogStart
}

// requestLogStart has a log start offset persisted and published in the background.
func (c *committer) requestLogStart(start cluster.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.followLogStartLocked(start, nil)
}

// followLogStartLocked has the leader's log start offset persisted in the background, while the follower keeps
// fetching. The offset is published only once it is durable, because fetches report the published offset and the
// leader answers DeleteRecords on that report (P9).
func (c *committer) followLogStartLocked(start cluster.Offset, report func(error)) {
	s := &c.mu.leaderStart
	s.offset, s.report = start, report
	if !s.running && !c.mu.closed {
		s.running = true
		c.flushers.Go(c.followLogStart)
	}
}

// followLogStart adopts the leader's offsets until none is left. After a failure, the next fetch response brings the
// offset again.
func (c *committer) followLogStart() {
	for more := true; more; {
		err := c.adoptLogStart()
		c.mu.Lock()
		more = err == nil && c.mu.leaderStart.offset != 0 && !c.mu.closed
		c.mu.leaderStart.running = more
		report := c.mu.leaderStart.report
		c.mu.Unlock()
		if report != nil {
			report(err)
		}
	}
}

// adoptLeaderLogStart persists and then publishes the log start offset that the leader sent last.
func (p *Partition) adoptLeaderLogStart() error {
	// Take the offset under startMu. A truncation clears it, because it may lie past the new log end.
	p.startMu.Lock()
	defer p.startMu.Unlock()
	to := p.takeLeaderLogStart()
	if to <= p.log.StartOffset() {
		return nil
	}
	if p.log.FlushedOffset() < to {
		if err := p.flushBeforeDeletion(p.ctx); err != nil {
			return err
		}
	}
	if err := p.checkpointLogStart(p.ctx, to); err != nil {
		return err
	}
	p.publishLogStart(to)
	return nil
}

// takeLeaderLogStart returns and clears the offset that is yet to be persisted.
func (c *committer) takeLeaderLogStart() cluster.Offset {
	c.mu.Lock()
	defer c.mu.Unlock()
	offset := c.mu.leaderStart.offset
	c.mu.leaderStart.offset = 0
	return offset
}
