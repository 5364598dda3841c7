package partition

// handOverSealed is where a segment passes from the local log to the tier. It calls
// Config.OnOffer once for each roll, as soon as the sealed segment is flushed (I6).
// The archive then asks Archivable and uploads on its own goroutines, so a slow
// store never delays the flusher.
func (p *Partition) handOverSealed() {
	base := p.log.ActiveBase()
	if p.cfg.OnOffer == nil || p.log.FlushedOffset() < base || !p.settings.Load().Tiered {
		return
	}
	if p.offered.Swap(int64(base)) != int64(base) {
		p.cfg.OnOffer()
	}
}
