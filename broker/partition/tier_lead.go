package partition

import (
	"context"
	"fmt"

	"strandline/metadata/cluster"
)

// remoteState reads what the log needs to continue at RemoteEndOffset, where it
// ends before it; RemoteEndOffset is exact at an election (I9), because only a
// leader of this epoch may move it further.
func (p *Partition) remoteState(ctx context.Context) (RemoteState, error) {
	end := p.remoteEnd()
	if end <= p.log.EndOffset() || end <= p.catalogStart() {
		return RemoteState{}, nil
	}
	state, err := p.cfg.Remote.State(ctx, p.cfg.TopicPartition)
	if err != nil {
		return RemoteState{}, p.remoteError(ctx, fmt.Errorf("state at %d: %w", end, err))
	}
	if state.End != end {
		return RemoteState{}, fmt.Errorf("%s: %w: state at %d, remote end offset %d", p.name, ErrRemote, state.End, end)
	}
	return state, nil
}

// catalogStart returns LogStartOffset, that of the catalog where it has one.
func (p *Partition) catalogStart() cluster.Offset {
	start := p.log.StartOffset()
	if p.cfg.Remote != nil {
		if kept, known := p.cfg.Remote.LogStartOffset(p.cfg.TopicPartition); known {
			start = max(start, kept)
		}
	}
	return start
}

// reachRemoteEnd makes the log reach RemoteEndOffset and LogStartOffset (P7);
// writeMu is held.
func (p *Partition) reachRemoteEnd(state RemoteState) error {
	if state.End > p.log.EndOffset() {
		p.cfg.Logger.Warn("log ends before its remote part: it starts again there",
			"partition", p.name, "log_end_offset", p.log.EndOffset(), "remote_end_offset", state.End)
		if err := p.restartAt(state.End, state); err != nil {
			return err
		}
	}
	if err := p.reachLogStart(p.catalogStart()); err != nil {
		return err
	}
	p.raise(max(p.log.StartOffset(), min(p.remoteEnd(), p.log.EndOffset())))
	return nil
}
