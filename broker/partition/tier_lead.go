package partition

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/planted"
	"strandline/metadata/config"
)

// remoteState reads the leader epochs and producer state at RemoteEndOffset from the object store, but only if the log
// ends below that offset, diverges from the tier or lacks transaction markers. RemoteEndOffset is exact at an election
// (I9), because only the leader of this epoch may advance it.
func (p *Partition) remoteState(ctx context.Context) (RemoteState, error) {
	end := p.remoteEnd()
	if !p.needsRemoteState() {
		return RemoteState{}, nil
	}
	state, err := p.cfg.Remote.State(ctx, p.cfg.TopicPartition)
	if err != nil {
		return RemoteState{}, p.mapRemoteError(ctx, fmt.Errorf("state at %d: %w", end, err))
	}
	if state.End < end {
		return RemoteState{}, fmt.Errorf("%s: %w: state at %d, remote end offset %d", p.name, ErrRemote, state.End, end)
	}
	return state, nil
}

// needsRemoteState reports whether a new leader must read its state from the object store (see remoteState).
func (p *Partition) needsRemoteState() bool {
	end := p.remoteEnd()
	return end > p.catalogLogStartOffset() &&
		(end > p.log.EndOffset() || p.divergesFromRemoteTier(RemoteState{}) || p.needsTxnOutcomes(end))
}

// needsTxnOutcomes reports whether endOrphanedTxns will end a transaction that began in the remote tier.
func (p *Partition) needsTxnOutcomes(remoteEnd cluster.Offset) bool {
	if p.role.Load().Mirror {
		return false
	}
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	return slices.ContainsFunc(p.log.Producers().OpenTxns(), func(t producerstate.OpenTxn) bool {
		return t.First < remoteEnd && (t.Mirrored() || remoteEnd == p.log.EndOffset())
	})
}

// alignWithTier resets the local log if it ends before RemoteEndOffset or LogStartOffset, or diverges from the remote
// tier (P7); writeMu is held.
func (p *Partition) alignWithTier(state RemoteState) error {
	level := slog.LevelWarn
	if p.settings.Load().Attach == config.AttachBranch && p.log.EndOffset() == 0 {
		level = slog.LevelDebug // every log of a branch begins at the end of the inherited records
	}
	return p.alignWithTierAtLogLevel(state, level)
}

// alignWithTierAtLogLevel is alignWithTier, and logs at the given level if the log ends before the tier.
func (p *Partition) alignWithTierAtLogLevel(state RemoteState, level slog.Level) error {
	var err error
	switch at := max(state.End, p.catalogLogStartOffset()); {
	case state.End > p.log.EndOffset():
		p.cfg.Logger.Log(p.ctx, level, "log ends before its remote part: it starts again there",
			"partition", p.name, "log_end_offset", p.log.EndOffset(), "remote_end_offset", state.End)
		err = p.resetLogAt(state.End, state)
	case !p.divergesFromRemoteTier(state):
	case at < p.remoteEnd() || (state.End > 0 && at > state.End):
		err = fmt.Errorf("%s: %w: the catalog changed while the log was compared with it", p.name, ErrRemote)
	default:
		p.cfg.Logger.Warn(
			"log has other leader epochs than the tier, as after an unclean election: it starts again at the tier's end",
			"partition", p.name, "log_end_offset", p.log.EndOffset(), "remote_end_offset", at)
		err = p.resetLogAt(at, state)
	}
	if err != nil {
		return err
	}
	if err := p.restartIfBelowLogStart(p.catalogLogStartOffset()); err != nil {
		return err
	}
	// Uploaded records are committed. But this log may lack a transaction marker that the uploader had, so its open
	// transactions still limit the last stable offset.
	uploaded := max(p.log.StartOffset(), min(p.remoteEnd(), p.log.EndOffset()))
	p.raiseWatermarks(min(uploaded, p.log.LocalStartOffset()))
	p.raiseHighWatermark(uploaded)
	return nil
}

// endOrphanedTxns has a new leader write the markers that no coordinator will send; writeMu is held. There are two
// cases:
//
//   - The log was restarted at RemoteEndOffset. The transactions that are open there ended before the upload (I6).
//   - The topic was a mirror topic, and some of the source's markers were not copied (P20).
//
// A transaction that began in the remote tier gets the outcome that the last object records. Any other is aborted.
func (p *Partition) endOrphanedTxns(state RemoteState, l Leadership) error {
	if l.Mirror && !planted.On(planted.MirrorEndsTxnEarly) {
		return nil // the markers come from the source (P19)
	}
	restarted := state.End == p.log.EndOffset()
	for _, t := range p.log.Producers().OpenTxns() {
		if !restarted && !t.Mirrored() {
			continue
		}
		m := Marker{
			ProducerID:       t.ProducerID,
			ProducerEpoch:    t.ProducerEpoch,
			CoordinatorEpoch: max(t.CoordinatorEpoch, 0),
			Commit:           state.committed(t),
		}
		b := recordbatch.Batch(m.Request(p.cfg.Now().UnixMilli()).Records)
		b.SetBaseOffset(p.log.EndOffset())
		b.SetPartitionLeaderEpoch(l.LeaderEpoch)
		if _, err := p.log.Append(b); err != nil {
			return p.handleLogError(err)
		}
		message := "a transaction's marker was lost with the local log and is written again; its records after the tier's end are lost too"
		if t.Mirrored() {
			message = "a mirrored transaction is ended, because its marker was not copied before the failover"
		}
		p.cfg.Logger.Warn(message, "partition", p.name, "producer_id", t.ProducerID, "commit", m.Commit)
		p.FlushSoon()
	}
	return nil
}
