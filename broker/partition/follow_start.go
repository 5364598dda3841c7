package partition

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
