package replication

import (
	"context"
	"errors"

	"strandline/internal/cluster"
	"strandline/internal/peer"
)

const methodCheckFiles = "replication.check-files"

// CheckLeader returns nil if the leader has all files of its log. A follower calls it before deleting local records to
// fetch them again. A leader that runs an older release does not support the check.
func (m *Manager) CheckLeader(ctx context.Context, leader cluster.BrokerID, tp cluster.TopicPartition) error {
	_, err := peer.Call[struct{}](ctx, m.cfg.Mesh, m.cfg.Source(leader).Endpoint, methodCheckFiles, tp)
	if remote, ok := errors.AsType[*peer.RemoteError](err); ok && remote.Unserved {
		return nil
	}
	return err
}

func (m *Manager) checkFiles(_ context.Context, _ peer.Identity, tp cluster.TopicPartition) (struct{}, error) {
	if m.replica(tp) == nil {
		return struct{}{}, errNotFollowing
	}
	return struct{}{}, m.cfg.CheckFiles(tp)
}
