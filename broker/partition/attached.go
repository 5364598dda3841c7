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
