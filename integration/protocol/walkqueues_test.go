package protocol

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// walkQueue is an open share session. Partition 1 has six records in two batches, and the
// member holds the first three.
type walkQueue struct {
	w     *world
	group string
	topic [16]byte
	epoch int32
}

const queueMember = "0123456789abcdefghijkl"

type shareAcks = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func acked(first, last int64, types ...int8) shareAcks {
	return shareAcks{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

func (w *world) queue() *walkQueue {
	q := &walkQueue{w: w, group: w.group()}
	name, id := w.topic()
	q.topic = id
	altered := ask[*kmsg.IncrementalAlterConfigsResponse](w.c, &kmsg.IncrementalAlterConfigsRequest{
		Version: 1,
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: 32,
			ResourceName: q.group,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{
				Name: "share.auto.offset.reset", Value: new("earliest"),
			}},
		}},
	})
	same(w.t, nil, altered.Resources[0].ErrorCode)
	beat := &kmsg.ShareGroupHeartbeatRequest{
		Version:              1,
		GroupID:              q.group,
		MemberID:             queueMember,
		SubscribedTopicNames: []string{name},
	}
	kit.Eventually(w.t, time.Minute, "the member has the partitions", func() bool {
		resp := ask[*kmsg.ShareGroupHeartbeatResponse](w.c, beat)
		beat.MemberEpoch = resp.MemberEpoch
		return resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0
	})
	kit.Eventually(w.t, time.Minute, "the member holds records", func() bool {
		resp := ask[*kmsg.ShareFetchResponse](w.c, q.fetching())
		return len(resp.Topics) > 0 && len(resp.Topics[0].Partitions[0].AcquiredRecords) > 0
	})
	same(w.t, nil,
		send(w.c, 9, name, id, 1, stamped(0, 1_700_000_000_400, 1_700_000_000_500, 1_700_000_000_600)).ErrorCode)
	return q
}

func (q *walkQueue) fetching(acks ...shareAcks) *kmsg.ShareFetchRequest {
	q.epoch++
	return &kmsg.ShareFetchRequest{
		Version:           2,
		GroupID:           &q.group,
		MemberID:          new(queueMember),
		ShareSessionEpoch: q.epoch - 1,
		MaxWaitMillis:     200,
		MinBytes:          1,
		MaxBytes:          1 << 20,
		MaxRecords:        2,
		BatchSize:         2,
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID:    q.topic,
			Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: 1, AcknowledgementBatches: acks}},
		}},
	}
}

// acknowledging is a fetch's acknowledgements as a request of their own.
func acknowledging(f *kmsg.ShareFetchRequest) *kmsg.ShareAcknowledgeRequest {
	from := f.Topics[0].Partitions[0]
	p := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: from.Partition}
	for _, b := range from.AcknowledgementBatches {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches,
			kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b))
	}
	return &kmsg.ShareAcknowledgeRequest{
		GroupID:           f.GroupID,
		MemberID:          f.MemberID,
		ShareSessionEpoch: f.ShareSessionEpoch,
		IsRenewAck:        f.IsRenewAck,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: f.Topics[0].TopicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p},
		}},
	}
}

// queueCase changes a ShareFetch that acknowledges records.
type queueCase struct {
	name   string
	from   int16
	acks   []shareAcks
	change func(r *kmsg.ShareFetchRequest)
}

var acceptAll = []shareAcks{acked(0, 0, 1), acked(1, 2, 1, 3)}

// acknowledgementCases are asked by both APIs.
var acknowledgementCases = []queueCase{
	{name: "accepted and rejected", acks: acceptAll},
	{name: "out of order", acks: []shareAcks{acked(2, 2, 1), acked(0, 1, 1)}},
	{name: "a renewal without its flag", acks: []shareAcks{acked(0, 2, 4)}},
	{name: "renewed", from: 2, acks: []shareAcks{acked(0, 2, 4)}, change: func(r *kmsg.ShareFetchRequest) {
		r.IsRenewAck, r.MaxWaitMillis, r.MinBytes, r.MaxBytes, r.MaxRecords = true, 0, 0, 0, 0
	}},
	{name: "never delivered", acks: []shareAcks{acked(0, 7, 1)}},
	{name: "closing", acks: acceptAll, change: func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = -1 }},
	{name: "opening", acks: acceptAll, change: func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = 0 }},
	{name: "another epoch", change: func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = 777 }},
	{name: "no session", change: func(r *kmsg.ShareFetchRequest) { r.MemberID = new("other") }},
	{name: "no member", change: func(r *kmsg.ShareFetchRequest) { r.MemberID = nil }},
	{
		name: "a missing partition", acks: acceptAll,
		change: func(r *kmsg.ShareFetchRequest) { r.Topics[0].Partitions[0].Partition = 7 },
	},
}

func queueRow(as func(*kmsg.ShareFetchRequest) kmsg.Request, cases ...queueCase) (row walkRow) {
	for _, c := range append(cases, acknowledgementCases...) {
		row.scenarios = append(row.scenarios, scenario{
			name: c.name,
			from: c.from,
			mean: readableShares,
			ask: func(w *world, _ int16) kmsg.Request {
				req := w.queue().fetching(c.acks...)
				if c.change != nil {
					c.change(req)
				}
				return as(req)
			},
		})
	}
	return row
}

// readableShares spells out the records.
func readableShares(w *world, resp kmsg.Response) {
	if r, ok := resp.(*kmsg.ShareFetchResponse); ok {
		for _, t := range r.Topics {
			for i := range t.Partitions {
				p := &t.Partitions[i]
				p.Records, p.AcknowledgeErrorMessage = fmt.Append(nil, readable(w.t, p.Records)), nil
			}
		}
	}
}

var shareFetchRow = queueRow(func(r *kmsg.ShareFetchRequest) kmsg.Request { return r },
	queueCase{name: "exactly so many", from: 2, change: func(r *kmsg.ShareFetchRequest) { r.ShareAcquireMode = 1 }},
	queueCase{name: "a renewal that fetches", from: 2, change: func(r *kmsg.ShareFetchRequest) { r.IsRenewAck = true }},
	queueCase{
		name: "forgotten",
		acks: acceptAll,
		change: func(r *kmsg.ShareFetchRequest) {
			r.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{
				TopicID: r.Topics[0].TopicID, Partitions: []int32{1},
			}}
		},
	},
)

var shareAcknowledgeRow = queueRow(func(r *kmsg.ShareFetchRequest) kmsg.Request { return acknowledging(r) })
