package partition

import (
	"context"
	"fmt"
	"log/slog"

	"strandline/internal/cluster"
)

// ShouldRestartFromTier reports whether this follower should try RestartFromTier before fetching, because its log is
// empty and the tier has records. If that fails, the leader may still have the records locally. The result is false
// once tiering is disabled, because the objects may hold keys that compaction has since deleted. It is also false for
// the schema registry's topic, which must stay available while the object store is down.
func (p *Partition) ShouldRestartFromTier() bool {
	if p.attached() {
		return false
	}
	end := p.log.EndOffset()
	return p.settings.Load().Tiered && p.cfg.Topic != cluster.SchemasTopic && end == p.log.LocalStartOffset() &&
		p.remoteEnd() > max(end, p.catalogLogStartOffset())
}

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

// hasRemotePrefix reports whether the local log continues records that are in the remote tier. The leader may then lack
// the older records too, so copying its log again would not recover a missed tombstone.
func (p *Partition) hasRemotePrefix() bool {
	return p.settings.Load().Tiered && p.remoteEnd() > p.catalogLogStartOffset()
}

// localDeletionLimit returns the offset below which local segments may be removed (P4): their records are either
// deleted, or tiering is enabled and this broker can read them from the remote tier.
func (p *Partition) localDeletionLimit() cluster.Offset {
	start := p.log.StartOffset()
	if p.cfg.Remote == nil || !p.settings.Load().Tiered || p.mayNeedFullUpload() ||
		p.divergesFromRemoteTier(RemoteState{}) {
		return start
	}
	bound := p.readableRemoteEndOffset()
	if p.log.EndOffset() < p.remoteEnd() {
		// A short log cannot be compared with the tier, and may end with uncommitted records.
		bound = min(bound, p.HighWatermark())
	}
	return max(start, bound)
}

// readableRemoteEndOffset returns the offset up to which this broker is known to be able to read the remote tier. It
// also starts checking newly uploaded objects, for the next trim.
func (p *Partition) readableRemoteEndOffset() cluster.Offset {
	if p.cfg.Remote == nil {
		return 0
	}
	from := p.log.LocalStartOffset()
	if from == p.log.EndOffset() && from < p.remoteEnd() {
		return from // a new or recovered replica has nothing to trim, and would check every object of the partition
	}
	return p.cfg.Remote.ReachableEnd(p.cfg.TopicPartition, from)
}
