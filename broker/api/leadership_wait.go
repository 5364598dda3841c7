package api

import (
	"context"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// newerEpochWaitMax bounds a request's wait for metadata that its client already has.
const newerEpochWaitMax = 250 * time.Millisecond

// electionWait lets one request wait briefly while this broker becomes a leader. Clients hear of a planned move
// from the old leader, and can arrive here first. After an error they would back off, some for seconds.
type electionWait struct{ caughtUp bool }

// await waits until the image has the leader epoch that the client knows, and then until the replica leads, if it is to.
// It returns the topic as it is afterwards.
func (w *electionWait) await(h *Handler, topic *image.Topic, index int32, known cluster.LeaderEpoch) *image.Topic {
	if h.cfg.Leadership == nil || !hasPartition(topic, index) {
		return topic
	}
	if known > topic.Partitions[index].LeaderEpoch {
		w.catchUp(h)
		if newer, ok := h.cfg.Cluster.Image().TopicByID(topic.ID); ok {
			topic = newer
		}
	}
	if topic.Partitions[index].Leader == cluster.BrokerID(h.cfg.Broker.NodeID) {
		h.cfg.Leadership.AwaitRole(cluster.TopicPartition{Topic: topic.ID, Partition: index})
	}
	return topic
}

// awaitAsWriter is await for a write that was refused with NOT_LEADER, and reports whether the replica now leads. A
// write names no leader epoch, so any replica that could have been elected asks the controller.
func (w *electionWait) awaitAsWriter(h *Handler, topic *image.Topic, index int32) bool {
	if h.cfg.Leadership == nil {
		return false
	}
	p, self := topic.Partitions[index], cluster.BrokerID(h.cfg.Broker.NodeID)
	electable := slices.Contains(p.ISR, self) || slices.Contains(p.ELR, self)
	if p.Leader != self && electable && !h.leaseExpired() { // without a lease, the controller would not answer either
		w.catchUp(h)
	}
	return h.cfg.Leadership.AwaitRole(cluster.TopicPartition{Topic: topic.ID, Partition: index})
}

func (w *electionWait) catchUp(h *Handler) {
	if w.caughtUp {
		return
	}
	w.caughtUp = true
	ctx, cancel := context.WithTimeout(h.ctx, newerEpochWaitMax)
	defer cancel()
	h.cfg.Leadership.ConfirmMetadataCurrent(ctx)
}

// awaitElections gives the partitions that failed because their election has yet to arrive a second chance. It reports
// whether there are any; the fetch must then read again.
func (f *fetchState) awaitElections() (again bool) {
	if !f.failed || f.h.cfg.Leadership == nil {
		return false
	}
	var wait electionWait
	for i := range f.parts {
		p := &f.parts[i]
		if p.image == nil || (p.code != codeUnknownLeaderEpoch && p.code != codeNotLeaderOrFollower) {
			continue
		}
		if p.rerouted {
			continue // a second look would serve the consumer, and it would stay in the wrong zone
		}
		known := p.read.CurrentLeaderEpoch
		if known <= p.image.LeaderEpoch && p.image.Leader != cluster.BrokerID(f.h.cfg.Broker.NodeID) {
			continue
		}
		topic := wait.await(f.h, p.topic, p.key.Partition, known)
		f.img = f.h.cfg.Cluster.Image()
		f.findReplica(p, topic)
		again = true
	}
	if again {
		f.failed = false
		for i := range f.parts {
			f.failed = f.failed || (f.parts[i].image != nil && f.parts[i].code != codeNone)
		}
	}
	return again
}

// leaderMovedDuringFetch reports whether this broker led a partition when the fetch arrived, and another does now. The
// fetch then gets NOT_LEADER, with which franz-go goes straight to the new leader. After FENCED_LEADER_EPOCH it asks
// any broker for the leader, and waits a second if that broker has yet to hear of the move.
func (f *fetchState) leaderMovedDuringFetch(p *fetchPartition) bool {
	self := cluster.BrokerID(f.h.cfg.Broker.NodeID)
	if p.image.Leader != self {
		return false
	}
	topic, ok := f.h.cfg.Cluster.Image().TopicByID(p.topic.ID)
	return ok && topic.Partitions[p.key.Partition].Leader != self
}
