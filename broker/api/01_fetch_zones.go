package api

import (
	"context"
	"errors"
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// applyZoneRoutingToFetch lets an in-sync follower of a bucket topic serve a consumer. If Metadata no longer advertises
// this broker to the consumer as leader, it refuses one fetch so that the consumer refreshes. Only the connection's
// reader refuses.
//
// The fetch is not refused if the consumer sends a leader epoch, since the epoch rises whenever the advertised leader
// changes. It is also not refused if the consumer comes back after a refusal or was never routed here: that consumer's
// Metadata requests may be attributed to another zone, so the refusals could repeat forever.
func applyZoneRoutingToFetch(f *fetchState, p *fetchPartition) {
	if p.topic.Bucket() && f.h.isInSyncBucketFollower(p.topic, p.key.Partition) {
		p.read.AnyReplica, p.read.PastEnd = true, true
	}
	if !f.deferred && p.read.CurrentLeaderEpoch == cluster.NoLeaderEpoch &&
		f.h.stoppedBeingAdvertisedLeader(&f.call, f.img, p.topic, p.key.Partition) {
		p.code, p.rerouted = codeNotLeaderOrFollower, true
	}
}

// stoppedBeingAdvertisedLeader reports whether Metadata used to advertise this broker to the client as the leader of a
// fetched partition, but no longer does. It returns true only once per change.
func (h *Handler) stoppedBeingAdvertisedLeader(c *call, img *image.Image, t *image.Topic, index int32) bool {
	if (!t.Bucket() && !c.from.Steered) || len(t.Partitions[index].Replicas) == 1 {
		return false
	}
	memo, tp := &c.zone, cluster.TopicPartition{Topic: t.ID, Partition: index}
	_, was := memo.advertised[tp]
	switch is := h.advertisedLeader(*c, img, t, index) == cluster.BrokerID(h.cfg.Broker.NodeID); {
	case was && !is:
		delete(memo.advertised, tp)
		return true
	case is && !was:
		if memo.advertised == nil {
			memo.advertised = map[cluster.TopicPartition]struct{}{}
		}
		if len(memo.advertised) >= 2*img.PartitionCount() { // by now most entries belong to deleted topics
			maps.DeleteFunc(memo.advertised, func(old cluster.TopicPartition, _ struct{}) bool {
				_, exists := img.TopicByID(old.Topic)
				return !exists
			})
		}
		memo.advertised[tp] = struct{}{}
	}
	return false
}

// readLocalPartition reads a partition from the local log. A follower that answers for the leader cannot validate an
// offset that its log lacks. It returns no records, and leaves the check to checkPositionsWithLeaders.
func readLocalPartition(f *fetchState, p *fetchPartition) (partition.ReadResult, error) {
	res, err := p.partition.Read(p.read)
	if p.read.PastEnd && (errors.Is(err, partition.ErrPastEnd) || res.Diverging != nil) {
		res.Diverging, err = nil, nil
		if p.position == positionInLog {
			p.position, f.needsLeaderCheck = positionMissing, true
		}
	}
	return res, err
}

// fetchOffsetCheckState is the state of a follower's validation of a consumer's fetch offset.
type fetchOffsetCheckState uint8

const (
	positionInLog   fetchOffsetCheckState = iota // the follower's log has the fetch offset
	positionMissing                              // the follower lacks the fetch offset, so the leader must be asked
	positionChecked                              // the leader has been asked during this fetch
)

// checkPositionsWithLeaders asks the leaders about the fetch offsets that this follower lacks. A partition
// with a valid offset goes on waiting for the follower to catch up. The others get the
// answer that the leader would give, which confirmOutOfRange must then check.
func checkPositionsWithLeaders(ctx context.Context, f *fetchState) {
	var asks forwardedEpochRequests
	ends := make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, len(f.parts))
	for i := range f.parts {
		if p := &f.parts[i]; p.position == positionMissing {
			epoch := p.read.LastFetchedEpoch
			if epoch < 0 {
				epoch = p.image.LeaderEpoch // the current epoch ends at the leader's log end
			}
			queueEpochLookupForLeader(&asks, f.h.cfg.Broker.NodeID, p.topic, &ends[i],
				kmsg.OffsetForLeaderEpochRequestTopicPartition{
					Partition:          p.key.Partition,
					CurrentLeaderEpoch: int32(p.image.LeaderEpoch),
					LeaderEpoch:        int32(epoch),
				})
		}
	}
	f.h.forwardEpochRequests(ctx, asks)
	f.needsLeaderCheck = false
	for i := range f.parts {
		p := &f.parts[i]
		if p.position != positionMissing {
			continue
		}
		p.position = positionChecked
		epoch, end := cluster.LeaderEpoch(ends[i].LeaderEpoch), cluster.Offset(ends[i].EndOffset)
		switch {
		case ends[i].ErrorCode != codeNone:
			p.code, f.failed = codeNotLeaderOrFollower, true
			continue
		case end >= p.read.Offset && epoch >= p.read.LastFetchedEpoch:
			continue
		case end >= 0 && p.read.LastFetchedEpoch >= 0:
			p.result.Diverging = &partition.Divergence{LeaderEpoch: epoch, EndOffset: end}
		default:
			p.code, f.failed = codeOffsetOutOfRange, true
		}
		if f.h.cfg.Leadership != nil {
			p.needsConfirmation, f.needsConfirmation = true, true
		}
	}
}
