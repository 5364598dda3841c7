package protocol

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

type txnOffsets = kmsg.TxnOffsetCommitRequest

// offering builds a transactional commit of a client that is no member. Unless the
// version does it by itself, the group is added to the transaction first if add is set.
func offering(add bool, change func(*world, *txnOffsets)) func(*world, int16) kmsg.Request {
	return func(w *world, version int16) kmsg.Request {
		topic, tid := w.topic()
		req := &txnOffsets{
			Group:           w.group(),
			TransactionalID: w.name(),
			Generation:      -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic: topic, TopicID: tid,
				Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{
					Partition:   1,
					Offset:      3,
					LeaderEpoch: 5,
					Metadata:    new("said"),
				}},
			}},
		}
		kit.Eventually(w.t, time.Minute, "the producer has an epoch above 0", func() bool {
			w.c.Call(&kmsg.FindCoordinatorRequest{
				Version:         4,
				CoordinatorType: 1,
				CoordinatorKeys: []string{req.TransactionalID},
			})
			init := &kmsg.InitProducerIDRequest{TransactionalID: &req.TransactionalID, TransactionTimeoutMillis: 60_000}
			w.c.Call(init)
			got := ask[*kmsg.InitProducerIDResponse](w.c, init)
			req.ProducerID, req.ProducerEpoch = got.ProducerID, got.ProducerEpoch
			return got.ErrorCode == 0 && got.ProducerEpoch > 0
		})
		if add && version < 5 {
			same(w.t, nil, ask[*kmsg.AddOffsetsToTxnResponse](w.c, &kmsg.AddOffsetsToTxnRequest{
				TransactionalID: req.TransactionalID,
				ProducerID:      req.ProducerID,
				ProducerEpoch:   req.ProducerEpoch,
				Group:           req.Group,
			}).ErrorCode)
		}
		change(w, req)
		return req
	}
}

// offeringInClassic makes it the commit of a static member of a classic group.
func offeringInClassic(change func(*txnOffsets)) func(*world, int16) kmsg.Request {
	return offering(true, func(w *world, r *txnOffsets) {
		m := w.member(r.Group, r.Topics[0].Topic)
		r.MemberID, r.InstanceID, r.Generation = m.id, &m.instance, m.generation
		change(r)
	})
}

// offeringInConsumer makes it the commit of a member of a KIP-848 group.
func offeringInConsumer(change func(*txnOffsets)) func(*world, int16) kmsg.Request {
	return offering(true, func(w *world, r *txnOffsets) {
		joined := ask[*kmsg.ConsumerGroupHeartbeatResponse](w.c, &kmsg.ConsumerGroupHeartbeatRequest{
			Version:                1,
			Group:                  r.Group,
			MemberID:               "member",
			RebalanceTimeoutMillis: 30_000,
			SubscribedTopicNames:   []string{r.Topics[0].Topic},
			Topics:                 []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		})
		same(w.t, nil, joined.ErrorCode)
		r.MemberID, r.Generation = "member", joined.MemberEpoch
		change(r)
	})
}

// offered returns the group's offsets, and the outcome of a fetch with require_stable.
func offered(w *world) any {
	p := ask[*kmsg.OffsetFetchResponse](w.c, &kmsg.OffsetFetchRequest{
		Version:       7,
		Group:         w.groupName(),
		RequireStable: true,
		Topics:        []kmsg.OffsetFetchRequestTopic{{Topic: w.names[0], Partitions: []int32{1}}},
	}).Topics[0].Partitions[0]
	return []any{committed(w), p.Offset, p.ErrorCode}
}

// offeredAndOverwritten is offered after a plain commit to the same partition.
func offeredAndOverwritten(w *world) any {
	req := committing(w.groupName(), nobody, w.names[0], w.ids[0], 1, "plain")
	req.Version = 8
	same(w.t, nil, ask[*kmsg.OffsetCommitResponse](w.c, req).Topics[0].Partitions[0].ErrorCode)
	return offered(w)
}

// offeredAndDeleted is offered after the deletion of the group.
func offeredAndDeleted(w *world) any {
	deleted := ask[*kmsg.DeleteGroupsResponse](w.c, &kmsg.DeleteGroupsRequest{Groups: []string{w.groupName()}})
	return []any{deleted.Groups[0].ErrorCode, offered(w)}
}

func offerAsItIs(*world, *txnOffsets) {}

func offerWithoutMember(r *txnOffsets) { r.MemberID, r.InstanceID, r.Generation = "", nil, -1 }

var txnOffsetCommitRow = walkRow{scenarios: []scenario{
	{name: "no member", after: offered, ask: offering(true, offerAsItIs)},
	{name: "then a plain commit", from: 6, after: offeredAndOverwritten, ask: offering(true, offerAsItIs)},
	{name: "then the group is deleted", from: 6, after: offeredAndDeleted, ask: offering(true, offerAsItIs)},
	{name: "group not added", from: 3, to: 4, alone: true, after: offered, ask: offering(false, offerAsItIs)},
	{
		name: "older producer epoch", from: 3, after: offered,
		ask: offering(true, func(_ *world, r *txnOffsets) { r.ProducerEpoch-- }),
	},
	{
		name: "other producer id", from: 4, after: offered,
		ask: offering(true, func(_ *world, r *txnOffsets) { r.ProducerID += 1 << 40 }),
	},
	{
		name: "unknown transactional id", from: 4, after: offered,
		ask: offering(true, func(_ *world, r *txnOffsets) { r.TransactionalID += "-not" }),
	},
	{name: "no group id", from: 6, ask: offering(true, func(_ *world, r *txnOffsets) { r.Group = "" })},
	{
		name: "no such partition", from: 5,
		ask: offering(true, func(_ *world, r *txnOffsets) { r.Topics[0].Partitions[0].Partition = 7 }),
	},
	{name: "no such topic", from: 5, alone: true, ask: offering(true, func(_ *world, r *txnOffsets) {
		r.Topics[0].Topic, r.Topics[0].TopicID = "nowhere", [16]byte{7, 7}
	})},
	{name: "too much metadata", from: 6, after: offered, ask: offering(true, func(_ *world, r *txnOffsets) {
		r.Topics[0].Partitions[0].Metadata = new(strings.Repeat("x", 4097))
	})},
	{
		name: "member of no group", from: 5, alone: true, after: offered,
		ask: offering(true, func(_ *world, r *txnOffsets) { r.MemberID, r.Generation = "m", 1 }),
	},

	{name: "classic member", from: 2, after: offered, ask: offeringInClassic(func(*txnOffsets) {})},
	{
		name: "classic other generation", from: 5, after: offered,
		ask: offeringInClassic(func(r *txnOffsets) { r.Generation++ }),
	},
	{
		name: "classic fenced instance", from: 5, after: offered,
		ask: offeringInClassic(func(r *txnOffsets) { r.MemberID = "another" }),
	},
	{
		name: "classic unknown member", from: 5, after: offered,
		ask: offeringInClassic(func(r *txnOffsets) { r.MemberID, r.InstanceID = "another", nil }),
	},
	{name: "classic without member", from: 6, after: offered, ask: offeringInClassic(offerWithoutMember)},

	{name: "consumer member", from: 2, after: offered, ask: offeringInConsumer(func(*txnOffsets) {})},
	{
		name: "consumer later epoch", from: 5, alone: true, after: offered,
		ask: offeringInConsumer(func(r *txnOffsets) { r.Generation++ }),
	},
	{
		name: "consumer earlier epoch", from: 5, alone: true, after: offered,
		ask: offeringInConsumer(func(r *txnOffsets) { r.Generation = 0 }),
	},
	{
		name: "consumer unknown member", from: 5, after: offered,
		ask: offeringInConsumer(func(r *txnOffsets) { r.MemberID = "another" }),
	},
	{name: "consumer without member", from: 6, after: offered, ask: offeringInConsumer(offerWithoutMember)},
}}
