package partition

import (
	"context"
	"fmt"
	"log/slog"

	"strandline/internal/cluster"
)

// RestartFromTier empties a follower's log and starts it at RemoteEndOffset, with the
// leader epochs and producer state of the last object. It reads the store. It fails
// with ErrRemote and changes nothing while the store is down or the catalog lags.
func (p *Partition) RestartFromTier(ctx context.Context, epoch cluster.LeaderEpoch) error {
	state, err := p.remoteState(ctx)
	if err != nil {
		return err
	}
	return p.changeFollowerLogAndCheckpoint(epoch, func() error {
		if end := p.log.EndOffset(); state.End <= end && !p.divergesFromRemoteTier(state) {
			return fmt.Errorf("%s: %w: this broker's catalog has no segment at offset %d yet", p.name, ErrRemote, end)
		}
		if p.cfg.Remote != nil &&
			p.cfg.Remote.Repairing(p.cfg.TopicPartition, p.log.LocalStartOffset(), p.log.EndOffset()) {
			return fmt.Errorf("%s: %w: the log stays until a bad object is uploaded again from it", p.name, ErrRemote)
		}
		return p.alignWithTierAtLogLevel(state, slog.LevelInfo)
	})
}
