package partition

// A leader that is alone in its ISR has the only copy of its newest records. This file gets them synced (P13).

// becomeSoleReplicaLocked is called when the ISR has only the leader, before the high watermark follows. The writes
// that have waited for a follower would then be acknowledged. Those of transactions must wait for a sync instead.
func (c *committer) becomeSoleReplicaLocked() {
	for _, w := range c.mu.replicated.waiting {
		if w.ack.transactional {
			c.mu.flush.add(w.next, w.ack, &w.ack.flushed)
			c.requestFlushLocked()
		}
	}
	c.askForSoleSyncLocked()
}

// askForSoleSyncLocked asks the owner for a call of FlushSoleReplica, unless one is to come or nothing needs it.
func (c *committer) askForSoleSyncLocked() {
	if c.mu.soleSyncAsked || c.cfg.OnSoleUnsynced == nil || !c.hasUnsyncedRecords() {
		return
	}
	c.mu.soleSyncAsked = true
	c.cfg.OnSoleUnsynced()
}

// FlushSoleReplica answers Config.OnSoleUnsynced. It starts a background sync if one is still needed, and reports that.
func (c *committer) FlushSoleReplica() (started bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.soleSyncAsked = false
	if !c.hasUnsyncedRecords() {
		return false
	}
	c.requestFlushLocked()
	return true
}

func (c *committer) hasUnsyncedRecords() bool { return c.log.FlushedOffset() < c.log.EndOffset() }
