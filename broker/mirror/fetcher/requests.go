package fetcher

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/mirror"
	"strandline/internal/chans"
	"strandline/internal/cluster"
)

const (
	firstFetchWithTopicIDs = 13
	earliestTimestamp      = -2 // asks ListOffsets for the log start offset
	latestTimestamp        = -1 // asks it for the high watermark
	earliestLocalTimestamp = -4 // asks it for the first offset on the leader's disk
	oneBatch               = 1  // as a size limit: a first batch is returned whatever its size
)

// fetchByName limits a request to the versions that identify topics by name.
type fetchByName struct{ *kmsg.FetchRequest }

func (fetchByName) MaxVersion() int16 { return firstFetchWithTopicIDs - 1 }

// newFetchRequest returns a consumer's request without a session. It reads uncommitted records, because the last stable
// offset can lie before the marker of a committed transaction, which a failover would then abort.
func newFetchRequest(wait time.Duration, minBytes, maxBytes int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionEpoch = -1, noSession
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.MinBytes = minBytes
	req.MaxBytes = maxBytes
	return req
}

func addToFetch(req *kmsg.FetchRequest, c *copier, offset cluster.Offset, maxBytes int32) {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != c.topic {
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: c.topic, TopicID: c.leader.topicID})
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = c.id.Partition
	p.CurrentLeaderEpoch = c.leader.epoch
	p.FetchOffset = int64(offset)
	p.PartitionMaxBytes = maxBytes
	topic := &req.Topics[len(req.Topics)-1]
	topic.Partitions = append(topic.Partitions, p)
}

// request sends req to the loop's broker. Without a response it ends the loop, so that all partitions look for their
// leader again instead of timing out one by one.
func (l *fetchLoop) request(req kmsg.Request) (kmsg.Response, error) {
	if fetch, ok := req.(*kmsg.FetchRequest); ok && l.key.byName {
		req = fetchByName{fetch}
	}
	resp, err := l.client.request(l.ctx, l.key.broker, req)
	if isTooLarge(err) {
		l.end(errors.New("a response of the source was too large")) // joining finds the partition at fault
	} else if err != nil {
		l.end(fmt.Errorf("the source's broker %d: %w", l.key.broker, err))
		err = context.Cause(l.ctx)
	}
	return resp, err
}

// throttle is a series of fetches that the source has refused under a quota. Its zero value has none.
type throttle struct{ since time.Time }

// wait follows each refusal, and returns errThrottled once they have gone on for too long. The connection itself waits
// for as long as the source has asked. That may be a millisecond, although the quota takes seconds to return.
func (t *throttle) wait(ctx context.Context) error {
	if t.since.IsZero() {
		t.since = time.Now()
	}
	if time.Since(t.since) > maxThrottled {
		return errThrottled
	}
	chans.Sleep(ctx, minRetryPause)
	return nil
}

// fetchWithinQuota repeats a fetch without a session while a quota refuses it. A loop with a backlog keeps the quota
// used up, so refusals are the rule then.
func (l *fetchLoop) fetchWithinQuota(req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	var refusals throttle
	for {
		raw, err := l.request(req)
		if err != nil {
			return nil, err
		}
		resp := raw.(*kmsg.FetchResponse)
		if len(resp.Topics) > 0 || resp.ThrottleMillis <= 0 {
			return resp, kerr.ErrorForCode(resp.ErrorCode)
		}
		if err := refusals.wait(l.ctx); err != nil {
			return nil, err
		}
	}
}

// answer is a checked fetch response for one partition.
type answer struct {
	mirror.Fetched
	logStart, highWatermark cluster.Offset
}

func parseAnswer(p *kmsg.FetchResponseTopicPartition, from cluster.Offset) (a answer, err error) {
	switch {
	case p.ErrorCode != 0:
		return a, kerr.ErrorForCode(p.ErrorCode)
	case p.PreferredReadReplica >= 0 && len(p.RecordBatches) == 0:
		return a, errors.New(
			"the source's replica.selector.class sends the mirror to a follower, but it must read from the leader")
	case p.HighWatermark < max(p.LogStartOffset, 0):
		return a, fmt.Errorf("the source reports the log start offset %d with the high watermark %d",
			p.LogStartOffset, p.HighWatermark)
	}
	a.logStart, a.highWatermark = cluster.Offset(p.LogStartOffset), cluster.Offset(p.HighWatermark)
	if a.Fetched, err = mirror.ParseFetched(p.RecordBatches, from, a.highWatermark); err != nil {
		err = fmt.Errorf("the source's batch at offset %d: %w", from, err)
	}
	return a, err
}

// fetchBatches fetches and verifies the batches from an offset on, outside the session. It does not wait for
// new records. If the source has deleted the offset, the answer has only a logStart above it. So
// kerr.OffsetOutOfRange means that the source's log ends below the offset.
func (l *fetchLoop) fetchBatches(c *copier, offset cluster.Offset, maxBytes int32) (answer, error) {
	req := newFetchRequest(idleWait, 0, maxBytes) // a remote read needs the wait
	addToFetch(req, c, offset, maxBytes)
	resp, err := l.fetchWithinQuota(req)
	if err != nil {
		return answer{}, err
	}
	for _, t := range resp.Topics {
		if len(t.Partitions) != 1 || !c.isNamed(partitionKey{t.Topic, t.TopicID, t.Partitions[0].Partition}) {
			continue
		}
		a, err := parseAnswer(&t.Partitions[0], offset)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			if start, err := l.listOffset(c, earliestTimestamp); err != nil || start > offset {
				return answer{logStart: start}, err
			}
		}
		if err != nil {
			return a, err
		}
		return a, a.Verify()
	}
	return answer{}, errOmitted
}

// listOffset asks for an offset that a fetch does not tell. Kafka leaves even the log start out of a failed one.
func (l *fetchLoop) listOffset(c *copier, timestamp int64) (cluster.Offset, error) {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition = c.id.Partition
	p.CurrentLeaderEpoch = c.leader.epoch
	p.Timestamp = timestamp
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: c.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := l.request(req)
	if err != nil {
		return 0, err
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if t.Topic == c.topic && p.Partition == c.id.Partition && (p.Offset >= 0 || p.ErrorCode != 0) {
				return cluster.Offset(p.Offset), kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	return 0, errOmitted
}
