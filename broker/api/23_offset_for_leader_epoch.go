package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/image"
)

// offsetForLeaderEpoch returns the end offset of each requested leader epoch.
//
// Versions: v3 adds the replica id. A request without one is treated as coming from a consumer.
func (h *Handler) offsetForLeaderEpoch(
	ctx context.Context, c call, req *kmsg.OffsetForLeaderEpochRequest,
) *kmsg.OffsetForLeaderEpochResponse {
	img := h.cfg.Cluster.Image()
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	var leaders forwardedEpochRequests
	var election electionWait
	epochEnd := Partition.EpochEnd
	if req.ReplicaID < 0 {
		epochEnd = Partition.ConsumerEpochEnd
	}
	for i := range req.Topics {
		asked := &req.Topics[i]
		t := kmsg.NewOffsetForLeaderEpochResponseTopic()
		t.Topic = asked.Topic
		topic, code := lookUpTopic(img, false, asked.Topic, [16]byte{})
		if !h.allowedOnClusterOrTopic(c, access.ClusterAction, access.Describe, asked.Topic) {
			code = codeTopicAuthorizationFailed
		}
		t.Partitions = make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			a, p := &asked.Partitions[j], &t.Partitions[j]
			p.Partition, p.ErrorCode = a.Partition, code
			p.LeaderEpoch, p.EndOffset = int32(cluster.NoLeaderEpoch), int64(cluster.NoOffset)
			if code == codeNone {
				topic = election.await(h, topic, a.Partition, cluster.LeaderEpoch(a.CurrentLeaderEpoch))
			}
			if code == codeNone && h.shouldForward(c, topic, a.Partition) {
				queueEpochLookupForLeader(&leaders, req.ReplicaID, topic, p, *a)
			} else if code == codeNone {
				var replica Partition
				replica, p.ErrorCode = h.replica(topic, a.Partition)
				if p.ErrorCode == codeNone &&
					(h.leaderMayBeStale(topic.Partitions[a.Partition]) || h.isOutOfISR(topic.Partitions[a.Partition])) {
					p.ErrorCode = codeNotLeaderOrFollower
				}
				if p.ErrorCode == codeNone {
					epoch, end, err := epochEnd(replica, cluster.LeaderEpoch(a.CurrentLeaderEpoch),
						cluster.LeaderEpoch(a.LeaderEpoch))
					if p.ErrorCode = codeOf(err); p.ErrorCode == codeNone {
						p.LeaderEpoch, p.EndOffset = int32(epoch), int64(end)
					}
				}
			}
		}
		resp.Topics = append(resp.Topics, t)
	}
	h.forwardEpochRequests(ctx, leaders)
	return resp
}

type forwardedEpochRequests = requestsByLeader[kmsg.OffsetForLeaderEpochRequest, kmsg.OffsetForLeaderEpochResponseTopicPartition]

func queueEpochLookupForLeader(
	leaders *forwardedEpochRequests,
	replicaID int32,
	t *image.Topic,
	result *kmsg.OffsetForLeaderEpochResponseTopicPartition,
	asked kmsg.OffsetForLeaderEpochRequestTopicPartition,
) {
	result.ErrorCode = codeNotLeaderOrFollower
	to := leaders.add(t, asked.Partition, result)
	to.ReplicaID = replicaID
	to.Topics = append(to.Topics, kmsg.OffsetForLeaderEpochRequestTopic{
		Topic:      t.Name,
		Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{asked},
	})
}

func (h *Handler) forwardEpochRequests(ctx context.Context, leaders forwardedEpochRequests) {
	const version = 4 // this version has every field of the earlier ones
	ctx, cancel := context.WithTimeout(ctx, forwardedLookupTimeout)
	defer cancel()
	forwardToLeaders(ctx, h, version, leaders,
		func(r *kmsg.OffsetForLeaderEpochResponse) (all []kmsg.OffsetForLeaderEpochResponseTopicPartition) {
			for _, t := range r.Topics {
				all = append(all, t.Partitions...)
			}
			return all
		})
}
