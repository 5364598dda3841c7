package partition

import "strandline/broker/storage/locallog"

// SwapLog replaces the log with the completed copy that replace returns, and closes the old log. Appends and reads
// block meanwhile, but do not fail. truncationCount is the result of the copy's first RunCopyStep: if the log has been
// truncated or reset since then, SwapLog returns locallog.ErrSourceChanged.
func (p *Partition) SwapLog(truncationCount int64, replace func(old *locallog.Log) (*locallog.Log, error)) error {
	if err := p.swapLog(truncationCount, replace); err != nil {
		return err
	}
	p.advanceWatermarks()
	return nil
}

func (p *Partition) swapLog(truncationCount int64, replace func(old *locallog.Log) (*locallog.Log, error)) error {
	p.structure.Lock()
	defer p.structure.Unlock()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	p.log.moving.Lock()
	defer p.log.moving.Unlock()
	if err := p.checkOnline(); err != nil {
		return err
	}
	if p.log.changes.Load() != truncationCount {
		return locallog.ErrSourceChanged
	}
	old := p.log.raw()
	fresh, err := replace(old)
	if err != nil {
		return err
	}
	p.log.current.Store(fresh)
	return old.Close(false)
}
