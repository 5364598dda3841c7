package partition

import "strandline/internal/cluster"

// offerSealedForUpload tells the archiver that a sealed segment can be uploaded. It calls Config.OnOffer once per roll,
// as soon as the segment is flushed (I6). The archiver then calls Archivable and uploads on its own goroutines, so a
// slow object store never delays the flusher.
func (p *Partition) offerSealedForUpload() {
	if p.cfg.OnOffer == nil || !p.settings.Load().Tiered {
		return
	}
	base := p.log.raw().SegmentBase(p.log.FlushedOffset()) // a busy log may have rolled again since the sync
	if p.offered.Swap(int64(base)) != int64(base) {
		p.cfg.OnOffer()
	}
}

// offerSealedAgain is offerSealedForUpload, even if the segment has been offered before.
func (p *Partition) offerSealedAgain() {
	p.offered.Store(0)
	p.offerSealedForUpload()
}

// repeatUploadOfferLocked has the flusher offer the last sealed segment for upload again, if an
// open transaction held it back and the last stable offset has now passed it.
func (p *Partition) repeatUploadOfferLocked(wasStable, stable cluster.Offset) {
	if end := cluster.Offset(p.offered.Load()); wasStable < end && end <= stable {
		p.offered.Store(0)
		p.requestFlushLocked()
	}
}
