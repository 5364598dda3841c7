package partition

import "strandline/internal/cluster"

// leaderLogStart is a follower's work on its leader's log start offset. Partition.mu guards it.
type leaderLogStart struct {
	offset  cluster.Offset // yet to be persisted, or 0
	report  func(error)    // Fetched.OnLogStart
	running bool           // a goroutine is in followLogStart
}

// requestLogStart has a log start offset persisted and published in the background.
func (p *Partition) requestLogStart(start cluster.Offset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.followLogStartLocked(start, nil)
}

// followLogStartLocked has the leader's log start offset persisted in the background, while the follower keeps
// fetching. The offset is published only once it is durable, because fetches report the published offset and the
// leader answers DeleteRecords on that report (P9).
func (p *Partition) followLogStartLocked(start cluster.Offset, report func(error)) {
	s := &p.mu.leaderStart
	s.offset, s.report = start, report
	if !s.running && !p.mu.closed {
		s.running = true
		p.flushers.Go(p.followLogStart)
	}
}

// followLogStart adopts the leader's offsets until none is left. After a failure, the next fetch response brings the
// offset again.
func (p *Partition) followLogStart() {
	for more := true; more; {
		err := p.adoptLeaderLogStart()
		p.mu.Lock()
		more = err == nil && p.mu.leaderStart.offset != 0 && !p.mu.closed
		p.mu.leaderStart.running = more
		report := p.mu.leaderStart.report
		p.mu.Unlock()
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
func (p *Partition) takeLeaderLogStart() cluster.Offset {
	p.mu.Lock()
	defer p.mu.Unlock()
	offset := p.mu.leaderStart.offset
	p.mu.leaderStart.offset = 0
	return offset
}
