package partition

import "strandline/internal/cluster"

// offerSealedForUpload tells the archiver that a sealed segment can be uploaded. It calls Config.OnOffer once per roll,
// as soon as the segment is flushed (I6). The archiver then calls Archivable and uploads on its own goroutines, so a
// slow object store never delays the flusher.
func (c *committer) offerSealedForUpload() {
	if c.cfg.OnOffer == nil || !c.settings.Load().Tiered {
		return
	}
	base := c.log.raw().SegmentBase(c.log.FlushedOffset()) // a busy log may have rolled again since the sync
	if c.offered.Swap(int64(base)) != int64(base) {
		c.cfg.OnOffer()
	}
}

// offerSealedAgain is offerSealedForUpload, even if the segment has been offered before.
func (c *committer) offerSealedAgain() {
	c.offered.Store(0)
	c.offerSealedForUpload()
}

// repeatUploadOfferLocked has the flusher offer the last sealed segment for upload again, if an
// open transaction held it back and the last stable offset has now passed it.
func (c *committer) repeatUploadOfferLocked(wasStable, stable cluster.Offset) {
	if end := cluster.Offset(c.offered.Load()); wasStable < end && end <= stable {
		c.offered.Store(0)
		c.requestFlushLocked()
	}
}

// offerCompactedLogForUpload wakes the archiver if this leader may have to upload a locally compacted log.
func (c *committer) offerCompactedLogForUpload() {
	if c.cfg.OnOffer == nil || !c.role.Load().leading || !c.settings.Load().Tiered {
		return
	}
	if c.settings.Load().TierCompacted || c.uploadingCompactedLog() || c.CompactedBelow() > c.remoteEnd() {
		c.cfg.OnOffer()
	}
}
