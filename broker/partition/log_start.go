package partition

import (
	"context"
	"fmt"

	"strandline/internal/cluster"
)

// checkpointLogStart makes a log start offset durable; startMu is held.
func (p *Partition) checkpointLogStart(ctx context.Context, to cluster.Offset) error {
	if p.cfg.Checkpoint == nil {
		return nil
	}
	if err := p.cfg.Checkpoint.Persist(ctx, p.cfg.TopicPartition, to); err != nil {
		return fmt.Errorf("%s: keep log start %d: %w", p.name, to, err)
	}
	return nil
}

// publishLogStart raises the log's start and wakes waiters.
func (p *Partition) publishLogStart(to cluster.Offset) cluster.Offset {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	return p.raiseLogStart(to)
}

// RemoteAdvanced tells the partition that its entry in the catalog of remote segments has changed. It adopts the
// catalog's log start offset if that is higher, and an attached replica adopts the end too. It may wait for an append
// in progress.
func (p *Partition) RemoteAdvanced() {
	if p.attached() {
		p.followCatalog()
	} else if p.cfg.Remote != nil {
		if start, known := p.cfg.Remote.LogStartOffset(p.cfg.TopicPartition); known && start > p.log.StartOffset() {
			p.publishLogStart(start)
		}
		if p.uploadingCompactedLog() {
			p.offerCompactedLogForUpload()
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
