package partition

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
