package replicas

import (
	"context"
	"fmt"
	"time"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// checkLeaderTimeout bounds one call of Config.CheckLeader.
const checkLeaderTimeout = 3 * time.Second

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

// CheckFiles returns nil if a replica has all its segments. If a file was changed externally, the replica goes offline.
func (m *Manager) CheckFiles(tp cluster.TopicPartition) error {
	r, err := m.hosted.open(tp)
	if err != nil {
		return err
	}
	if from := m.FirstMissingOffset(tp); from != cluster.NoOffset {
		return fmt.Errorf("it lacks records from offset %d on", from)
	}
	_, err = r.p.RunCopyStep((*locallog.Log).CheckFiles)
	return err
}

// verifyLeaderFiles asks the leader to verify its segment files. It must succeed before a damaged follower removes its
// intact later segments, because the leader may have lost them too without noticing yet.
func (m *Manager) verifyLeaderFiles(ctx context.Context, leader cluster.BrokerID, tp cluster.TopicPartition) error {
	if m.cfg.CheckLeader == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkLeaderTimeout)
	defer cancel()
	if err := m.cfg.CheckLeader(ctx, leader, tp); err != nil {
		return fmt.Errorf("the damaged log stays until broker %d confirms that its own is whole: %w", leader, err)
	}
	return nil
}
