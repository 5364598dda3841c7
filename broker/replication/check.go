package replication

import (
	"context"
	"errors"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/peer"
)

const methodCheckFiles = "replication.check-files"

// checkRequest is the request of methodCheckFiles.
type checkRequest struct {
	cluster.TopicPartition
	partition.CopyCheck
}

// CheckReplica fails if another broker's replica lacks a file or has damage. A replica calls it before deleting local
// records to fetch them again.
func (m *Manager) CheckReplica(
	ctx context.Context, broker cluster.BrokerID, tp cluster.TopicPartition, c partition.CopyCheck,
) (partition.CopyProgress, error) {
	endpoint := m.cfg.Source(broker).Endpoint
	at, err := peer.Call[partition.CopyProgress](ctx, m.cfg.Mesh, endpoint, methodCheckFiles, checkRequest{tp, c})
	if remote, ok := errors.AsType[*peer.RemoteError](err); ok && remote.Unserved {
		return at, nil
	}
	return at, err
}

func (m *Manager) checkFiles(_ context.Context, _ peer.Identity, req checkRequest) (partition.CopyProgress, error) {
	if m.replica(req.TopicPartition) == nil {
		return partition.CopyProgress{}, errNotFollowing
	}
	return m.cfg.CheckFiles(req.TopicPartition, req.CopyCheck)
}

// reportBadBatch has the leader verify the batch that this follower has rejected. The leader sends batches unread, so
// it would not notice a wrong checksum itself.
func (fo *follower) reportBadBatch() {
	m, offset := fo.fetcher.m, fo.position.Offset
	ctx, cancel := context.WithTimeout(fo.ctx, m.cfg.idleTimeout())
	defer cancel()
	check := partition.CopyCheck{From: offset, Verify: true, Next: offset}
	_, _ = m.CheckReplica(ctx, fo.position.Leader, fo.tp, check) // the next rejection reports it again
}
