package api

import (
	"context"
	"slices"
	"time"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// Leadership knows of leader changes that a replica has not applied yet.
type Leadership interface {
	// Leads reports whether this broker can be sure that it leads a partition.
	Leads(tp cluster.TopicPartition) bool
	// LeaderMayBeStale reports whether a partition may have a leader that this broker does not know of.
	LeaderMayBeStale(p *image.Partition) bool
	// SinceLeaseExpiry returns how long this broker has had no lease from the controller itself.
	SinceLeaseExpiry() time.Duration
	// Hung reports whether a disk of this broker hangs while others could work.
	Hung() bool
	// Blocked reports whether an append to a partition would wait for a hung disk.
	Blocked(tp cluster.TopicPartition) bool
	// Confirm returns true once the image holds all that the controller has committed. It
	// gives up within a second.
	Confirm(ctx context.Context) bool
	// AwaitRole waits briefly if this broker has just been elected. It reports
	// whether the replica now leads.
	AwaitRole(tp cluster.TopicPartition) bool
}

// mayHaveLostLeadership reports whether another broker may lead a partition.
func (h *Handler) mayHaveLostLeadership(t *image.Topic, partition int32) bool {
	return h.cfg.Leadership != nil && !h.cfg.Leadership.Leads(cluster.TopicPartition{Topic: t.ID, Partition: partition})
}

// leaderMayBeStale reports whether a partition may have a leader that this broker does not know of.
func (h *Handler) leaderMayBeStale(p *image.Partition) bool {
	return h.cfg.Leadership != nil && h.cfg.Leadership.LeaderMayBeStale(p)
}

// compactionFloorMayBeStale reports whether another replica may have removed tombstones from the tier
// whose old values this broker would still serve. Probes of the other replicas do not rule
// that out: a firewall that rejects connections looks like the death of the other
// replicas. A tombstone stays longer by the deletion delay, so that much lag is safe.
func (h *Handler) compactionFloorMayBeStale(img *image.Image, t *image.Topic, p *image.Partition) bool {
	if h.cfg.Leadership == nil || len(p.Replicas) == 1 || h.cfg.Leadership.SinceLeaseExpiry() <= h.cfg.Broker.TierDeleteDelay {
		return false
	}
	return config.EffectiveTopic(h.configLayers(img, t)).TierCompacted
}

// isOutOfISR reports whether this broker neither leads a partition nor is in its ISR. Its
// replica may still act as the leader, since a role change waits for a disk that hangs.
func (h *Handler) isOutOfISR(p *image.Partition) bool {
	self := cluster.BrokerID(h.cfg.Broker.NodeID)
	return p.Leader != self && !slices.Contains(p.ISR, self)
}

// appendWouldHang reports whether an append would hang. It would hold up the client's later
// requests, including the ones that would return the new leader.
func (h *Handler) appendWouldHang(t *image.Topic, partition int32) bool {
	return h.cfg.Leadership != nil && h.cfg.Leadership.Blocked(cluster.TopicPartition{Topic: t.ID, Partition: partition})
}

// leaderForConn is leaderFor, except that a broker without a lease does not name itself. A
// client prefers an open connection for its retry, so c is then closed after the response.
func (h *Handler) leaderForConn(c *Conn, img *image.Image, p *image.Partition, named cluster.BrokerID) (int32, int16) {
	if named == cluster.BrokerID(h.cfg.Broker.NodeID) && h.leaderMayBeStale(p) {
		c.CloseAfterResponse = true
		return int32(cluster.NoBroker), codeLeaderNotAvailable
	}
	return leaderFor(img, named, c.Listener)
}

// mayHaveLostGroup reports whether another broker may coordinate a group.
func (h *Handler) mayHaveLostGroup(img *image.Image, group string) bool {
	t, ok := img.Topic(groupsTopic)
	return ok && len(t.Partitions) > 0 && h.mayHaveLostLeadership(t, cluster.CoordinatorPartition(group, int32(len(t.Partitions))))
}

// appendAsLeader is appendOne that waits briefly if this broker has just been elected.
// That spares the client an error and its back-off.
func (h *Handler) appendAsLeader(p *produceState, topic *image.Topic, records []byte, at partitionAck) (ack PendingAck, full error) {
	result := p.result(at)
	ack, full = h.appendOne(p, topic, records, at)
	if result.ErrorCode == codeNotLeaderOrFollower && h.cfg.Leadership != nil &&
		h.cfg.Leadership.AwaitRole(cluster.TopicPartition{Topic: topic.ID, Partition: result.Partition}) {
		result.ErrorCode = codeNone
		ack, full = h.appendOne(p, topic, records, at)
	}
	// The process may have been frozen during the append. With acks=all, the followers notice.
	if p.req.Acks == 1 && full == nil && result.ErrorCode == codeNone && h.mayHaveLostLeadership(topic, result.Partition) {
		h.setProduceError(result, partition.ErrNotLeader)
		return nil, nil
	}
	return ack, full
}
