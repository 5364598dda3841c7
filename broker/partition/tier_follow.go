package partition

import (
	"context"
	"fmt"

	"strandline/metadata/cluster"
)

// PrefersTier reports whether this follower has no records and the tier has some. It
// should then try RestartFromTier before it fetches. If that fails, the leader may
// still have the records locally.
func (p *Partition) PrefersTier() bool {
	end := p.log.EndOffset()
	return end == p.log.LocalStartOffset() && p.remoteEnd() > max(end, p.catalogStart())
}

// RestartFromTier empties a follower's log and starts it at RemoteEndOffset, with the
// leader epochs and producer state of the last object. It reads the store. It fails
// with ErrRemote and changes nothing while the store is down or the catalog lags.
func (p *Partition) RestartFromTier(ctx context.Context, epoch cluster.LeaderEpoch) error {
	state, err := p.remoteState(ctx)
	if err != nil {
		return err
	}
	p.structure.Lock()
	defer p.structure.Unlock()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if err := p.online(); err != nil {
		return err
	}
	if r := p.role.Load(); r.leading || r.LeaderEpoch != epoch {
		return p.wrap(ErrFencedLeaderEpoch, nil)
	}
	if end := p.log.EndOffset(); state.End <= end {
		return fmt.Errorf("%s: %w: this broker's catalog has no segment at offset %d yet", p.name, ErrRemote, end)
	}
	if err := p.reachRemoteEnd(state); err != nil {
		return err
	}
	p.takeEnd()
	return nil
}
