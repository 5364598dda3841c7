package partition

// lockForAppend takes writeMu for a leader's append, at a moment when appends are not paused (P28).
func (p *Partition) lockForAppend() {
	for {
		p.writeMu.Lock()
		// PauseAppends takes no writeMu, because a disk may hang under it. It stores the pause, and Progress then loads
		// appending. Here the order is the reverse, so either this append sees the pause, or Progress sees this append.
		p.appending.Store(true)
		pause := p.pause.Load()
		if pause == nil {
			return
		}
		p.unlockAfterAppend()
		<-pause.done
	}
}

func (p *Partition) unlockAfterAppend() {
	p.appending.Store(false)
	p.writeMu.Unlock()
}
