package replication

import (
	"context"
	"fmt"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/peer"
)

// methodStartState returns a leader's Partition.StateAtLocalStart.
const methodStartState = "replication.start-state"

type startStateRequest struct {
	Partition   cluster.TopicPartition
	LeaderEpoch cluster.LeaderEpoch
}

func (m *Manager) startState(_ context.Context, _ peer.Identity, req startStateRequest) (partition.RemoteState, error) {
	replica := m.replica(req.Partition)
	if replica == nil {
		return partition.RemoteState{}, errNotFollowing
	}
	return replica.StateAtLocalStart(req.LeaderEpoch)
}

// skipTieredRecords moves the replica past the records that its leader has only in the tier. If the store cannot
// supply the state there, the leader does, so that a lost object or an outage keeps no new replica out of the ISR.
func (fo *follower) skipTieredRecords() error {
	tierErr := fo.restartFromTier(requiredTierStartTimeout)
	if tierErr == nil || fo.ctx.Err() != nil {
		return tierErr
	}
	if err := fo.replica.StartFromLeader(fo.epoch, fo.askForStartState); err != nil {
		return fmt.Errorf("%w; nor can the replica start from its leader: %w", tierErr, err)
	}
	fo.fetcher.m.cfg.Logger.Info("a new replica starts where its leader's disk does, because the tier cannot be read",
		"topic", fo.replica.Topic(), "partition", fo.tp.Partition, "cause", tierErr)
	return nil
}

func (fo *follower) askForStartState() (partition.RemoteState, error) {
	m := fo.fetcher.m
	ctx, cancel := context.WithTimeout(fo.ctx, requiredTierStartTimeout)
	defer cancel()
	// Each call has a connection of its own, and thousands of replicas may start at once.
	select {
	case m.startSlots <- struct{}{}:
		defer func() { <-m.startSlots }()
	case <-ctx.Done():
		return partition.RemoteState{}, ctx.Err()
	}
	leader := m.cfg.Source(fo.position.Leader).Endpoint
	return peer.Call[partition.RemoteState](ctx, m.cfg.Mesh, leader, methodStartState, startStateRequest{fo.tp, fo.epoch})
}
