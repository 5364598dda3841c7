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
func (v *tierView) ShouldRestartFromTier() bool {
	if v.attached() {
		return false
	}
	end := v.log.EndOffset()
	return v.settings.Load().Tiered && v.cfg.Topic != cluster.SchemasTopic && end == v.log.LocalStartOffset() &&
		v.remoteEnd() > max(end, v.catalogLogStartOffset())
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
func (v *tierView) hasRemotePrefix() bool {
	return v.settings.Load().Tiered && v.remoteEnd() > v.catalogLogStartOffset()
}

// localDeletionLimit returns the offset below which local segments may be removed (P4): their records are either
// deleted, or tiering is enabled and this broker can read them from the remote tier.
func (v *tierView) localDeletionLimit(highWatermark cluster.Offset) cluster.Offset {
	start := v.log.StartOffset()
	if v.cfg.Remote == nil || !v.settings.Load().Tiered || v.mayNeedFullUpload() ||
		v.divergesFromRemoteTier(RemoteState{}) {
		return start
	}
	bound := v.readableRemoteEndOffset()
	if v.log.EndOffset() < v.remoteEnd() {
		// A short log cannot be compared with the tier, and may end with uncommitted records.
		bound = min(bound, highWatermark)
	}
	return max(start, bound)
}

// readableRemoteEndOffset returns the offset up to which this broker is known to be able to read the remote tier. It
// also starts checking newly uploaded objects, for the next trim.
func (v *tierView) readableRemoteEndOffset() cluster.Offset {
	if v.cfg.Remote == nil {
		return 0
	}
	from := v.log.LocalStartOffset()
	if from == v.log.EndOffset() && from < v.remoteEnd() {
		return from // a new or recovered replica has nothing to trim, and would check every object of the partition
	}
	return v.cfg.Remote.ReachableEnd(v.cfg.TopicPartition, from)
}
