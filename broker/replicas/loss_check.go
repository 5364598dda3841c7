package replicas

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strandline/broker/partition"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/segment"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// checkLeaderTimeout bounds one call of Config.CheckReplica, and verifyStepTimeout one that reads batches.
const (
	checkLeaderTimeout = 3 * time.Second
	verifyStepTimeout  = 30 * time.Second
)

// verifyRetryPause follows a failed leaderVerification.
const verifyRetryPause = 10 * time.Second

// FirstMissingOffset returns the first offset that a replica has lost and waits to copy, or NoOffset.
func (m *Manager) FirstMissingOffset(tp cluster.TopicPartition) cluster.Offset {
	r, err := m.hosted.open(tp)
	if err != nil {
		return cluster.NoOffset
	}
	r.role.Lock()
	defer r.role.Unlock()
	return r.role.hole
}

// CheckFiles returns nil if a replica's log is whole: it has all its segments, no known damage, and the records on
// which its compaction has relied.
func (m *Manager) CheckFiles(tp cluster.TopicPartition) error {
	r, err := m.hosted.open(tp)
	if err != nil {
		return err
	}
	if basis := r.p.MissingBasis(); basis.End > 0 {
		return fmt.Errorf("it lacks records below offset %d, on which its compaction has relied", basis.End)
	}
	_, err = m.CheckCopy(tp, partition.CopyCheck{})
	return err
}

// CheckCopy fails if a replica lacks a segment, or has damage that concerns c. If a file was changed externally, the
// replica goes offline.
func (m *Manager) CheckCopy(tp cluster.TopicPartition, c partition.CopyCheck) (none partition.CopyProgress, _ error) {
	r, err := m.hosted.open(tp)
	if err != nil {
		return none, err
	}
	if from := m.FirstMissingOffset(tp); from != cluster.NoOffset {
		return none, fmt.Errorf("it lacks records from offset %d on", from)
	}
	if !c.Verify { // a verification has many steps, and follows a check of all files
		if _, err := r.p.RunCopyStep((*locallog.Log).CheckFiles); err != nil {
			return none, err
		}
	}
	return r.p.CheckCopy(c)
}

// verifyLeaderFiles asks the leader to verify its segment files. It must succeed before a damaged follower removes its
// intact segments from an offset on, because the leader may have lost them too without noticing yet.
func (m *Manager) verifyLeaderFiles(
	ctx context.Context, leader cluster.BrokerID, tp cluster.TopicPartition, from cluster.Offset,
) error {
	if m.cfg.CheckReplica == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkLeaderTimeout)
	defer cancel()
	if _, err := m.cfg.CheckReplica(ctx, leader, tp, partition.CopyCheck{From: from}); err != nil {
		return fmt.Errorf("the damaged log stays until broker %d confirms that its own is whole: %w", leader, err)
	}
	return nil
}

// verifyCopies has each source read its batches from an offset on. All first check what they know, so that a retry
// does not read one copy again only to fail at the next.
func (m *Manager) verifyCopies(sources []cluster.BrokerID, tp cluster.TopicPartition, from cluster.Offset) error {
	ask := func(source cluster.BrokerID, c partition.CopyCheck) (partition.CopyProgress, error) {
		ctx, cancel := context.WithTimeout(m.ctx, verifyStepTimeout)
		defer cancel()
		at, err := m.cfg.CheckReplica(ctx, source, tp, c)
		if err != nil {
			return at, fmt.Errorf("broker %d %w: %w", source, ErrCopyUnconfirmed, err)
		}
		// An empty answer, or a step without progress, verifies nothing. This replica must not discard records on its word.
		if at.End == 0 || (c.Verify && at.Next <= c.Next) {
			return at, fmt.Errorf("broker %d lacks the records", source)
		}
		return at, nil
	}
	var err error
	begun := make([]partition.CopyProgress, len(sources))
	for i, source := range sources {
		if begun[i], err = ask(source, partition.CopyCheck{From: from}); err != nil {
			return err
		}
	}
	for i, source := range sources {
		for at := begun[i]; at.Next < begun[i].End; { // later batches were verified when they were appended
			if at, err = ask(source, partition.CopyCheck{From: from, Verify: true, Next: at.Next}); err != nil {
				return err
			}
		}
	}
	return nil
}

// leaderVerification is a call of verifyCopies for a replica whose log does not open.
type leaderVerification struct {
	epoch cluster.LeaderEpoch
	sound chan bool // cap 1
}

// leaderCanReplace reports whether a log that does not open may lose its segments from an offset on. Sound records
// follow a bad block, so the leader first reads its copies (M11). That runs in the background, and the applier asks
// again.
func (m *Manager) leaderCanReplace(r *replica, p *image.Partition, from cluster.Offset) bool {
	if !m.leading || p.Leader == cluster.NoBroker ||
		m.verifyLeaderFiles(m.ctx, p.Leader, r.TopicPartition(), from) != nil {
		return false
	}
	if m.cfg.CheckReplica == nil || errors.Is(r.err, segment.ErrTornTail) { // a cut file counts as a lost segment
		return true
	}
	if r.verification == nil {
		v := &leaderVerification{p.LeaderEpoch, make(chan bool, 1)}
		r.verification = v
		m.workers.Go(func() { v.sound <- m.verifyLeaderCopy(r, p.Leader, from) })
	}
	select {
	case sound := <-r.verification.sound:
		sameLeader := r.verification.epoch == p.LeaderEpoch
		r.verification = nil
		return sound && sameLeader
	default:
		return false
	}
}

// verifyLeaderCopy pauses after a failure, so that retries do not keep the leader's disk busy.
func (m *Manager) verifyLeaderCopy(r *replica, leader cluster.BrokerID, from cluster.Offset) (sound bool) {
	err := m.verifyCopies([]cluster.BrokerID{leader}, r.TopicPartition(), from)
	if err != nil && m.ctx.Err() == nil {
		m.cfg.Logger.Warn("a damaged log stays offline until its leader has a sound copy",
			"partition", r.Key.String(), "err", err)
		chans.Sleep(m.ctx, verifyRetryPause)
	}
	return err == nil
}
