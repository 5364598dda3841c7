package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
)

// A plan with Queues reads each topic through a share group, and has a topic for dead letters.

const (
	lockDuration   = 1500 * time.Millisecond
	heartbeatEvery = 2 * time.Second
	// backlogTime is how long the consumers of a tiered topic rest and work in turn, so that they read the tier.
	backlogTime = 8 * time.Second
	// Every poisonEvery-th record of a producer is always released.
	poisonEvery = 29
)

// shareGroups has the group of each isolation level.
var shareGroups = [...]string{readUncommitted: "takes-all", readCommitted: "takes-committed"}

// ackTypes has the protocol's numbers. No verdict stands for a gap.
var ackTypes = map[history.Verdict]int8{
	"":              0,
	history.Accept:  1,
	history.Release: 2,
	history.Reject:  3,
	history.Renew:   4,
}

// NewQueuePlan adds share groups to the plans of the other kinds, in turn.
func NewQueuePlan(seed uint64) Plan {
	kinds := []func(uint64) Plan{NewMovePlan, NewPlan, NewBucketPlan, NewPlan, NewTablePlan, NewBucketPlan, NewPlan}
	p := kinds[seed%uint64(len(kinds))](seed)
	p.Queues = true
	return p
}

// QueueSettings returns the brokers' settings for share groups.
func (p Plan) QueueSettings() map[string]string {
	if !p.Queues {
		return nil
	}
	r, lock := p.rand(13), fmt.Sprint(lockDuration.Milliseconds())
	heartbeat, session := fmt.Sprint(heartbeatEvery.Milliseconds()), fmt.Sprint(4*heartbeatEvery.Milliseconds())
	return map[string]string{
		"group.share.record.lock.duration.ms": lock, "group.share.min.record.lock.duration.ms": lock,
		"group.share.heartbeat.interval.ms": heartbeat, "group.share.min.heartbeat.interval.ms": heartbeat,
		"group.share.session.timeout.ms": session, "group.share.min.session.timeout.ms": session,
		"group.share.delivery.count.limit":       fmt.Sprint(p.deliveryLimit()),
		"group.share.partition.max.record.locks": pick(r, "100", "2000"),
		"group.share.retry.backoff.ms":           pick(r, "0", "0", "100"),
	}
}

func (p Plan) deliveryLimit() int16 { return pick[int16](p.rand(14), 2, 3, 5, 5) }

// configureGroups runs before the first member joins.
func (r *run) configureGroups() {
	for level, name := range shareGroups {
		for _, s := range []setting{
			{"share.auto.offset.reset", "earliest"},
			{"share.isolation.level", []string{"read_uncommitted", "read_committed"}[level]},
			{"errors.deadletterqueue.topic.name", history.DeadLetterTopic},
			{"errors.deadletterqueue.copy.record.enable", "true"},
		} {
			r.await("configuring group "+name, func() error {
				return r.admin.alterConfig(1, kmsg.ConfigResourceTypeGroupConfig, name, s)
			})
		}
	}
}

// levelsOf returns the isolation levels of the groups that read a partition. The first topic has both.
func (r *run) levelsOf(p *partition) []isolation {
	switch at := slices.Index(r.partitions, p); {
	case !r.plan.Queues || p.internal() || p.name == history.DeadLetterTopic:
		return nil
	case at == 0:
		return []isolation{readUncommitted, readCommitted}
	default:
		return []isolation{pick(r.plan.rand(5000+at), readUncommitted, readCommitted, readCommitted)}
	}
}

// startQueues gives each queue two consumers.
func (r *run) startQueues(ctx context.Context) {
	began := time.Now()
	for _, p := range r.partitions {
		for _, level := range r.levelsOf(p) {
			kind := []history.Kind{history.Subscribed, history.SubscribedCommitted}[level]
			r.history.Add(history.Event{
				Kind:       kind,
				Partition:  p.name,
				Group:      shareGroups[level],
				Deliveries: r.plan.deliveryLimit(),
			})
			for range 2 {
				s := &sharer{level: level}
				r.spawn(ctx, p, r.plan.Pace, func(w *worker) error {
					if p.tiered && time.Since(began)/backlogTime%2 == 0 {
						return nil
					}
					return s.round(w)
				})
			}
		}
	}
}

// sharer is a share consumer of one partition.
type sharer struct {
	level isolation
	// obliging makes it accept every record.
	obliging bool
	membership
}

// membership is what a consumer loses when it vanishes.
type membership struct {
	id          string
	memberEpoch int32
	heartbeatAt time.Time
	topic       [16]byte // zero until it is assigned

	node, epoch int32 // of the share session
	held        []holding
}

// holding is an acquired offset. Without a record, it is a gap.
type holding struct {
	offset     int64
	deliveries int16
	records    []history.Record
	verdict    history.Verdict
}

// round fetches, with the verdicts that are left from the last round, and then works on the records.
func (s *sharer) round(w *worker) error {
	if err := s.fetch(w); err != nil || len(s.held) == 0 {
		return err
	}
	switch choice := w.rng.IntN(24); {
	case choice == 0: // the process dies
		w.close()
		s.membership = membership{}
	case choice == 1: // the machine falls silent, so the connection stays open
		s.membership = membership{}
	case choice == 2:
		time.Sleep(lockDuration + upTo(w.rng, lockDuration))
		return s.acknowledge(w, false, false)
	case choice <= 4:
		time.Sleep(lockDuration * 2 / 3)
		if err := s.acknowledge(w, true, false); err != nil {
			return err
		}
		time.Sleep(lockDuration * 2 / 3)
		return s.acknowledge(w, false, false)
	case choice <= 14:
		return s.acknowledge(w, false, choice == 5)
	}
	return nil
}

// heartbeat joins the group or stays in it, if that is due.
func (s *sharer) heartbeat(w *worker) error {
	if s.topic != [16]byte{} && time.Since(s.heartbeatAt) < heartbeatEvery {
		return nil
	}
	s.id, s.heartbeatAt = cmp.Or(s.id, fmt.Sprintf("%016x", w.rng.Uint64())), time.Now()
	req := &kmsg.ShareGroupHeartbeatRequest{
		Version:              1,
		GroupID:              shareGroups[s.level],
		MemberID:             s.id,
		MemberEpoch:          s.memberEpoch,
		SubscribedTopicNames: []string{w.p.name},
	}
	resp, err := ask(w.client, w.run.named(offsetsTopic).placement().Leader, req,
		func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return r.ErrorCode })
	if err != nil {
		s.memberEpoch = 0
		return fmt.Errorf("a share group's heartbeat: %w", err)
	}
	s.memberEpoch = resp.MemberEpoch
	if resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0 {
		s.topic = resp.Assignment.TopicPartitions[0].TopicID
	}
	return nil
}

// fetch goes on without the coordinator once the consumer has its partition, as clients do.
func (s *sharer) fetch(w *worker) error {
	heartbeatErr := s.heartbeat(w)
	if s.topic == [16]byte{} {
		return heartbeatErr
	}
	if s.node != w.at.Leader {
		if len(s.held) > 0 {
			_ = s.acknowledge(w, false, true) // the history has the outcome
		}
		s.node, s.epoch = w.at.Leader, 0
	}
	asked, held := time.Now(), s.held
	part := kmsg.ShareFetchRequestTopicPartition{}
	for _, b := range s.judge(w, false) {
		part.AcknowledgementBatches = append(part.AcknowledgementBatches,
			kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(b))
	}
	req := &kmsg.ShareFetchRequest{
		Version:           2,
		GroupID:           &shareGroups[s.level],
		MemberID:          &s.id,
		ShareSessionEpoch: s.epoch,
		MaxWaitMillis:     300,
		MinBytes:          1,
		MaxBytes:          pick[int32](w.rng, 300, 8<<10, 8<<10),
		MaxRecords:        pick[int32](w.rng, 2, 20, 500),
		BatchSize:         500,
		ShareAcquireMode:  pick[int8](w.rng, 0, 1),
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: s.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{part},
		}},
	}
	s.held = nil
	resp, err := ask(w.client, s.node, req, func(r *kmsg.ShareFetchResponse) int16 { return r.ErrorCode })
	if err != nil {
		return s.conclude(w, held, err)
	}
	answer := resp.Topics[0].Partitions[0]
	err = s.conclude(w, held, kerr.ErrorForCode(answer.AcknowledgeErrorCode))
	s.take(w, answer, asked)
	if s.epoch == 0 {
		s.held = nil
	}
	if err = cmp.Or(err, kerr.ErrorForCode(answer.ErrorCode)); err != nil {
		return fmt.Errorf("a share fetch from node %d: %w", s.node, err)
	}
	return nil
}

// take records the acquired records of a response, and holds them.
func (s *sharer) take(w *worker, answer kmsg.ShareFetchResponseTopicPartition, asked time.Time) {
	records, err := Decode(answer.Records, 0)
	if err != nil {
		w.record(history.Event{Kind: history.Corrupt, Node: s.node, Text: fmt.Sprint("a share fetch: ", err)})
	}
	for _, a := range answer.AcquiredRecords {
		e := history.Event{
			Kind:       []history.Kind{history.Delivered, history.DeliveredCommitted}[s.level],
			Node:       s.node,
			Group:      shareGroups[s.level],
			Offset:     a.FirstOffset,
			End:        a.LastOffset + 1,
			Deliveries: a.DeliveryCount,
			Asked:      asked,
			Text:       s.id,
		}
		for offset := e.Offset; offset < e.End; offset++ {
			h := holding{offset: offset, deliveries: a.DeliveryCount}
			if i := slices.IndexFunc(records, func(r history.Record) bool {
				return r.Offset == offset && r.Marker == ""
			}); i >= 0 {
				h.records = records[i : i+1]
			}
			s.held, e.Records = append(s.held, h), append(e.Records, h.records...)
		}
		w.record(e)
	}
}

// judge gives each held record a verdict, and notes that these are about to be sent.
func (s *sharer) judge(
	w *worker, renew bool,
) (batches []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch) {
	for i := range s.held {
		h := &s.held[i]
		switch choice := w.rng.IntN(20); {
		case len(h.records) == 0:
		case renew:
			h.verdict = history.Renew
		case !s.obliging && (choice == 0 || h.records[0].Number%poisonEvery == 0):
			h.verdict = history.Release
		case !s.obliging && choice == 1:
			h.verdict = history.Reject
		default:
			h.verdict = history.Accept
		}
		if i == 0 || s.held[i-1].offset != h.offset-1 {
			batches = append(batches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: h.offset})
		}
		b := &batches[len(batches)-1]
		b.LastOffset, b.AcknowledgeTypes = h.offset, append(b.AcknowledgeTypes, ackTypes[h.verdict])
	}
	s.note(w, history.VerdictSent, s.held)
	return batches
}

// note records the verdicts, with one event for neighbours that are alike.
func (s *sharer) note(w *worker, kind history.Kind, held []holding) {
	for len(held) > 0 {
		e := history.Event{
			Kind:       kind,
			Node:       s.node,
			Group:      shareGroups[s.level],
			Verdict:    held[0].verdict,
			Deliveries: held[0].deliveries,
			Text:       s.id,
		}
		for ; len(held) > 0 && held[0].verdict == e.Verdict && held[0].deliveries == e.Deliveries; held = held[1:] {
			e.Records = append(e.Records, held[0].records...)
		}
		if len(e.Records) > 0 {
			w.record(e)
		}
	}
}

// conclude records the outcome of a request's verdicts. After a failure, the consumer opens a new session.
func (s *sharer) conclude(w *worker, held []holding, err error) error {
	switch s.epoch++; {
	case err == nil:
		s.note(w, history.VerdictConfirmed, held)
	case errors.Is(err, kerr.InvalidRecordState):
		s.note(w, history.VerdictRefused, held)
	case errors.Is(err, kerr.ShareSessionNotFound), errors.Is(err, kerr.InvalidShareSessionEpoch):
		s.note(w, history.VerdictRefused, held)
		fallthrough
	default:
		s.epoch = 0
	}
	return err
}

// acknowledge sends verdicts without a fetch. With last, it closes the session.
func (s *sharer) acknowledge(w *worker, renew, last bool) error {
	if last {
		s.epoch = -1 // conclude makes that 0
	}
	req := &kmsg.ShareAcknowledgeRequest{
		Version:           2,
		GroupID:           &shareGroups[s.level],
		MemberID:          &s.id,
		ShareSessionEpoch: s.epoch,
		IsRenewAck:        renew,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{
			{
				TopicID:    s.topic,
				Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: s.judge(w, renew)}},
			},
		},
	}
	_, err := ask(w.client, s.node, req, func(r *kmsg.ShareAcknowledgeResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	})
	err = s.conclude(w, s.held, err)
	s.held = slices.DeleteFunc(s.held, func(h holding) bool { return err != nil || h.verdict != history.Renew })
	if err != nil {
		return fmt.Errorf("acknowledging on node %d: %w", s.node, err)
	}
	return nil
}

// drainQueues accepts what is left, until the coordinator reports a lag of 0 for each queue.
func (r *run) drainQueues() {
	for i, p := range r.partitions {
		for _, level := range r.levelsOf(p) {
			w := &worker{client: newClient(r.cluster), run: r, p: p, rng: r.plan.rand(6000 + i)}
			s := &sharer{level: level, obliging: true}
			r.await(fmt.Sprintf("draining %s for group %s", p.name, shareGroups[level]), func() error { return s.drain(w) })
			w.close()
		}
	}
}

func (s *sharer) drain(w *worker) error {
	_, _ = w.run.checkISRs() // for the leaders
	w.refresh()
	for began, more := time.Now(), true; more && time.Since(began) < w.run.plan.RecoveryTimeout; more = len(s.held) > 0 {
		if err := s.fetch(w); err != nil {
			return err
		}
	}
	end, err := w.listOffset(w.at, w.p.name, latest)
	if err != nil {
		return err
	}
	req := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{
		{
			GroupID: shareGroups[s.level],
			Topics:  []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: w.p.name, Partitions: []int32{0}}},
		},
	}}
	resp, err := ask(w.client, w.run.named(offsetsTopic).placement().Leader, req,
		func(r *kmsg.DescribeShareGroupOffsetsResponse) int16 { return r.Groups[0].ErrorCode })
	if err != nil {
		return err
	}
	if q := resp.Groups[0].Topics[0].Partitions[0]; q.ErrorCode != 0 || q.Lag != 0 || q.StartOffset != end {
		return fmt.Errorf("the queue starts at %d of %d, with a lag of %d and error code %d",
			q.StartOffset, end, q.Lag, q.ErrorCode)
	}
	w.record(history.Event{Kind: history.Drained, Group: shareGroups[s.level], Offset: end})
	return nil
}

// deadLetterIn reads the headers of a dead letter.
func deadLetterIn(list []kgo.RecordHeader) history.DeadLetter {
	const prefix = "__dlq.errors."
	headers := map[string]string{}
	for _, h := range list {
		headers[h.Key] = string(h.Value)
	}
	offset, _ := strconv.ParseInt(headers[prefix+"offset"], 10, 64) // the checker finds a wrong number
	deliveries, _ := strconv.ParseInt(headers[prefix+"delivery.count"], 10, 16)
	return history.DeadLetter{
		Group:      headers[prefix+"group"],
		Topic:      headers[prefix+"topic"],
		Offset:     offset,
		Deliveries: int16(deliveries),
		Rejected:   headers[prefix+"message"] == "Offset rejected by client.",
	}
}

// queueScenarios join the others in a plan with Queues.
var queueScenarios = []scenario{
	{"a leader is cut from the group coordinator", 8, Cut, false, func(e episode) { e.separate(offsetsTopic) }},
	{"a leader is cut from the dead letters", 4, Cut, false, func(e episode) { e.separate(history.DeadLetterTopic) }},
	{"a leader and the group coordinator end", 8, Kill, false, episode.endWithCoordinator},
}

// separate hinders the link from a partition's leader to that of another topic. One of
// the two is then replaced while calls are under way.
func (e episode) separate(topic string) {
	other := episode{e.run, e.rng, e.named(topic)}
	pair := shuffled(e.rng, []int32{e.cast()[0], other.cast()[0]})
	e.inject(Fault{
		Kind:   pick(e.rng, Cut, CutOneWay, Slow),
		Node:   pair[0],
		Peer:   pair[1],
		Amount: upTo(e.rng, time.Second),
	})
	e.pause()
	replaced := pick(e.rng, e, e, other)
	cast := replaced.cast()
	if e.rng.IntN(2) == 0 {
		e.move(cast[2], replaced.p, []int32{cast[2], cast[0], cast[1]}[:e.replicas()])
	} else {
		e.hit(e.crash(), cast[0])
	}
	e.outlastSession()
}

func (e episode) endWithCoordinator() {
	coordinator := episode{e.run, e.rng, e.named(offsetsTopic)}.cast()[0]
	e.around(Slow, coordinator, upTo(e.rng, 200*time.Millisecond))
	e.pause()
	for _, node := range shuffled(e.rng, []int32{e.cast()[0], coordinator}) {
		e.hit(e.crash(), node)
		e.pause()
		e.start(node)
	}
}
