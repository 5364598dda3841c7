package api

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/image"
)

// concurrentTimestampLookupsMax bounds one request's parallel lookups by timestamp, since each may read an
// index from the remote tier.
const concurrentTimestampLookupsMax = 8

// listOffsets looks up offsets by time or by a special timestamp.
//
// Versions: v0 returns a list of offsets and uses no time index. v2 adds the isolation level, v4 leader epochs, and v10
// a timeout. Special timestamps: v7 adds max timestamp (-3), v8 earliest local offset (-4), v9 last tiered offset (-5),
// and v11 earliest offset not yet uploaded (-6).
func (h *Handler) listOffsets(ctx context.Context, c call, req *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	wait := req.TimeoutMillis
	if req.Version < 10 {
		wait = 0 // this version has no timeout field; ignore the decoder's default
	}
	img := h.cfg.Cluster.Image()
	ctx, cancel := withTimeoutOrDefault(ctx, wait,
		h.configLayers(img, nil).DynamicDuration("remote.list.offsets.request.timeout.ms", h.cfg.Broker.RemoteListTimeout))
	defer cancel()
	resp := kmsg.NewPtrListOffsetsResponse()
	var (
		lookups  sync.WaitGroup
		slots    = make(chan struct{}, concurrentTimestampLookupsMax)
		leaders  forwardedOffsetRequests
		election electionWait
	)
	twice := duplicatePartitions(req.Topics)
	for i := range req.Topics {
		asked := &req.Topics[i]
		t := kmsg.NewListOffsetsResponseTopic()
		t.Topic = asked.Topic
		topic, code := h.permittedTopic(c, access.Describe, img, false, asked.Topic, [16]byte{})
		// Allocate the full capacity now, because concurrent lookups hold pointers into the slice.
		t.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, 0, len(asked.Partitions))
		for j := range asked.Partitions {
			a := &asked.Partitions[j]
			at := partitionKey{asked.Topic, a.Partition}
			if twice[at] == duplicatePartitionAnswered {
				continue
			}
			if twice[at] > 0 {
				twice[at] = duplicatePartitionAnswered
			}
			t.Partitions = append(t.Partitions, emptyListOffsetsResult(a.Partition, code))
			p := &t.Partitions[len(t.Partitions)-1]
			topic := topic
			if code == codeNone {
				topic = election.await(h, topic, a.Partition, cluster.LeaderEpoch(a.CurrentLeaderEpoch))
			}
			switch {
			case code == codeTopicAuthorizationFailed:
			case twice[at] > 0:
				p.ErrorCode = codeInvalidRequest
			case !versionSupportsTimestamp(req.Version, a.Timestamp):
				p.ErrorCode = codeUnsupportedVersion
			case code != codeNone:
			case errors.Is(ctx.Err(), context.Canceled): // the client has left; after a timeout, local lookups still run
				p.ErrorCode = codeRequestTimedOut
			case req.ReplicaID != debuggingReplica && h.shouldForward(c, topic, a.Partition):
				p.ErrorCode = codeNotLeaderOrFollower
				to := leaders.add(topic, a.Partition, p)
				to.ReplicaID = req.ReplicaID
				to.IsolationLevel = req.IsolationLevel
				to.TimeoutMillis = forwardedRequestTimeoutMs(ctx)
				to.Topics = append(to.Topics, kmsg.ListOffsetsRequestTopic{
					Topic:      asked.Topic,
					Partitions: asked.Partitions[j : j+1],
				})
			case a.Timestamp >= 0:
				slots <- struct{}{}
				lookups.Add(1)
				go func() {
					defer func() { <-slots; lookups.Done() }()
					defer c.Quota.MeasureWork().End()
					h.listOffset(ctx, req, topic, a, p)
				}()
			default:
				h.listOffset(ctx, req, topic, a, p)
			}
		}
		if len(t.Partitions) > 0 || len(asked.Partitions) == 0 {
			resp.Topics = append(resp.Topics, t)
		}
	}
	h.forwardListOffsets(ctx, req.Version, leaders)
	lookups.Wait()
	return resp
}

type forwardedOffsetRequests = requestsByLeader[kmsg.ListOffsetsRequest, kmsg.ListOffsetsResponseTopicPartition]

// forwardListOffsets sends the collected lookups to their leaders. Only a lookup by timestamp gets a long
// timeout, since it may read the remote tier.
func (h *Handler) forwardListOffsets(ctx context.Context, version int16, leaders forwardedOffsetRequests) {
	if len(leaders) == 0 {
		return
	}
	byTime := false
	for _, to := range leaders {
		for _, t := range to.req.Topics {
			at := t.Partitions[0].Timestamp
			byTime = byTime || at >= 0 || at == partition.MaxTimestamp
		}
	}
	if !byTime {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, forwardedLookupTimeout)
		defer cancel()
	}
	forwardToLeaders(ctx, h, version, leaders,
		func(r *kmsg.ListOffsetsResponse) (all []kmsg.ListOffsetsResponseTopicPartition) {
			for _, t := range r.Topics {
				all = append(all, t.Partitions...)
			}
			return all
		})
}

func emptyListOffsetsResult(index int32, code int16) kmsg.ListOffsetsResponseTopicPartition {
	p := kmsg.NewListOffsetsResponseTopicPartition()
	p.Partition, p.ErrorCode = index, code
	p.Offset = int64(cluster.NoOffset)
	p.Timestamp = -1
	p.LeaderEpoch = int32(cluster.NoLeaderEpoch)
	return p
}

func (h *Handler) listOffset(
	ctx context.Context,
	req *kmsg.ListOffsetsRequest,
	topic *image.Topic,
	asked *kmsg.ListOffsetsRequestTopicPartition,
	p *kmsg.ListOffsetsResponseTopicPartition,
) {
	replica, code := h.replica(topic, asked.Partition)
	if code != codeNone {
		p.ErrorCode = code
		return
	}
	// Prefer the replica's own error to a lost-leadership error, because it may report a leader epoch mismatch.
	deposed := req.ReplicaID == -1 && h.mayHaveLostLeadership(topic, asked.Partition)
	if req.Version == 0 && !deposed {
		h.listOffsetsV0(req, asked, replica, p)
		return
	}
	found, err := replica.ListOffset(ctx, partition.ListOffsetRequest{
		Timestamp: asked.Timestamp, ReadCommitted: req.IsolationLevel == 1,
		Replica: fetcherBrokerID(req.ReplicaID), CurrentLeaderEpoch: cluster.LeaderEpoch(asked.CurrentLeaderEpoch),
		AnyReplica: req.ReplicaID == debuggingReplica,
	})
	if err != nil {
		switch p.ErrorCode = codeOf(err); {
		case p.ErrorCode == codeOffsetNotAvailable && req.Version < 5:
			p.ErrorCode = codeLeaderNotAvailable // older clients would not retry the original error
		case p.ErrorCode == codeUnknownServerError:
			h.cfg.Logger.Error("offset lookup failed", "topic", topic.Name, "partition", asked.Partition, "error", err)
		}
		return
	}
	if deposed {
		p.ErrorCode = codeNotLeaderOrFollower
		return
	}
	p.Offset = int64(found.Offset)
	p.Timestamp = found.Timestamp
	p.LeaderEpoch = int32(found.LeaderEpoch)
}

// listOffsetsV0 answers one partition of ListOffsets version 0.
func (h *Handler) listOffsetsV0(
	req *kmsg.ListOffsetsRequest,
	asked *kmsg.ListOffsetsRequestTopicPartition,
	replica Partition,
	p *kmsg.ListOffsetsResponseTopicPartition,
) {
	found, err := replica.OffsetsBefore(asked.Timestamp, int(max(asked.MaxNumOffsets, 0)), fetcherBrokerID(req.ReplicaID))
	if p.ErrorCode = codeOf(err); p.ErrorCode == codeOffsetNotAvailable {
		p.ErrorCode = codeLeaderNotAvailable
	}
	for _, o := range found {
		p.OldStyleOffsets = append(p.OldStyleOffsets, int64(o))
	}
}

// versionSupportsTimestamp reports whether a version has this special timestamp.
func versionSupportsTimestamp(version int16, timestamp int64) bool {
	switch {
	case timestamp >= partition.EarliestTimestamp:
		return true
	case timestamp == partition.MaxTimestamp:
		return version >= 7
	case timestamp == partition.EarliestLocalTimestamp:
		return version >= 8
	case timestamp == partition.LatestTieredTimestamp:
		return version >= 9
	case timestamp == partition.EarliestPendingUpload:
		return version >= 11
	}
	return false
}

// partitionKey identifies a partition in a ListOffsets request.
type partitionKey struct {
	topic     string
	partition int32
}

// duplicatePartitionAnswered marks a duplicate partition that is already in the response.
const duplicatePartitionAnswered = 2

// duplicatePartitions returns the partitions that the request lists more than once, each mapped to 1.
func duplicatePartitions(topics []kmsg.ListOffsetsRequestTopic) map[partitionKey]int {
	if len(topics) == 1 && len(topics[0].Partitions) < 2 {
		return nil
	}
	once, twice := map[partitionKey]bool{}, map[partitionKey]int{}
	for i := range topics {
		for j := range topics[i].Partitions {
			at := partitionKey{topics[i].Topic, topics[i].Partitions[j].Partition}
			if once[at] {
				twice[at] = 1
			}
			once[at] = true
		}
	}
	return twice
}
