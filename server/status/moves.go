package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/image"
	"strandline/metadata/moves"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

// replicaSizes holds, by topic id and partition, the bytes of one broker's replicas that are not in the object store.
// Entries of zero bytes are omitted.
type replicaSizes map[string]map[int32]int64

func (s replicaSizes) of(tp cluster.TopicPartition) int64 { return s[tp.Topic.String()][tp.Partition] }

var replicaSizesCall = brokerCall[replicaSizes]{
	"status.replica-sizes", func(r *Reporter, _ cluster.TopicID) replicaSizes {
		sizes := replicaSizes{}
		for p := range r.Replicas.All() {
			if bytes, topic := p.BytesToReplicate(), p.TopicPartition().Topic.String(); bytes > 0 {
				if sizes[topic] == nil {
					sizes[topic] = map[int32]int64{}
				}
				sizes[topic][p.TopicPartition().Partition] = bytes
			}
		}
		return sizes
	},
}

// bytesToCopyByPartition returns what a new replica of each partition has to copy from its leader.
func bytesToCopyByPartition(img *image.Image, answers map[cluster.BrokerID]replicaSizes) request.Sizes {
	sizes := request.Sizes{}
	for t := range img.Topics() {
		topic := t.ID.String()
		for i, p := range t.Partitions {
			if bytes := answers[p.Leader][topic][int32(i)]; bytes > 0 {
				sizes[cluster.TopicPartition{Topic: t.ID, Partition: int32(i)}] = bytes
			}
		}
	}
	return sizes
}

// fetchReplicaCopySizes returns the bytes that a new replica of each partition must copy, and the potential leaders
// that did not answer.
func (r *Reporter) fetchReplicaCopySizes(
	ctx context.Context, img *image.Image,
) (request.Sizes, []report.UnansweredBroker) {
	answers, unanswered := replicaSizesCall.gather(ctx, r, Query{img: img})
	return bytesToCopyByPartition(img, answers), slices.DeleteFunc(unanswered, func(u report.UnansweredBroker) bool {
		b, _ := img.Broker(u.Broker)
		return b.Fenced
	})
}

// MoveSizes asks the brokers how many bytes a reassignment of each partition would copy. It returns nil if a leader
// does not answer, because its partitions would count as empty.
func (r *Reporter) MoveSizes(ctx context.Context) request.Sizes {
	sizes, unanswered := r.fetchReplicaCopySizes(ctx, r.Meta.Image())
	if len(unanswered) > 0 {
		return nil
	}
	return sizes
}

var moveReasons = map[placement.MoveReason]report.MoveReason{
	placement.BrokerLeaves:   report.BrokerLeaves,
	placement.RackSpread:     report.RackSpread,
	placement.TopicBalance:   report.TopicBalance,
	placement.BrokerBalance:  report.BrokerBalance,
	placement.LeaderBalance:  report.LeaderBalance,
	placement.DiskRelief:     report.DiskRelief,
	placement.TrafficBalance: report.TrafficBalance,
}

var errNoController = fmt.Errorf("%w: it reaches no controller; see `strandline cluster status`", ErrNotReady)

func (r *Reporter) rebalancePlan(ctx context.Context, q Query) (any, error) {
	if q.Stale {
		return nil, errNoController
	}
	sizes, unanswered := r.fetchReplicaCopySizes(ctx, q.img)
	figures := r.LoadFigures(ctx)
	survey := moves.NewSurvey(q.img, figures, sizes, nil)
	planned := survey.ByCount()
	plan := describePlan(q.img, planned)
	plan.Unanswered, plan.UnknownRoom = unanswered, figures.UnknownRoom(planned.Moves)
	plan.UndoesLoad = len(planned.Moves) > 0 && survey.CountUndoesLoad(r.Now())
	plan.Estimate = r.estimateCopies(ctx, q.img, planned.Moves)
	plan.RanByLoad = q.img.LoadRun().State != ""
	return redact(q.filter, plan), nil
}

// describePlan names all topics, so its result must be redacted.
func describePlan(img *image.Image, planned placement.Plan) report.RebalancePlan {
	plan := report.RebalancePlan{Moves: []report.Move{}, Stuck: len(planned.Stuck), LeftOut: planned.LeftOut}
	plan.Overfilled = planned.Overfilled
	var before, change replicaCounts
	for _, p := range moves.Partitions(img, img.Movement().Drained, nil) {
		before.add(p.Replicas, 1)
		if p.Pinned {
			plan.Skipped++
		}
	}
	for _, m := range planned.Moves {
		change.add(m.Replicas, -1)
		change.add(m.Target, 1)
		bytes := m.Bytes * int64(len(m.Added()))
		plan.Bytes += bytes
		plan.Moves = append(plan.Moves, report.Move{
			Topic:     m.Topic,
			Partition: m.Index,
			From:      m.Replicas,
			To:        m.Target,
			Bytes:     bytes,
			Reason:    moveReasons[m.Reason],
		})
	}
	for _, m := range moves.Members(img, img.Movement().Drained) {
		b := report.BrokerLoad{ID: m.ID, Rack: m.Rack, Replicas: before.replicas[m.ID], Leaders: before.leaders[m.ID]}
		b.ReplicasAfter, b.LeadersAfter = b.Replicas+change.replicas[m.ID], b.Leaders+change.leaders[m.ID]
		switch {
		case m.Leaving:
			b.Excluded = report.ExcludedDrained
		case !m.Running:
			b.Excluded = report.ExcludedDown
		case m.Cordoned:
			b.Excluded = report.ExcludedCordoned
		}
		plan.Brokers = append(plan.Brokers, b)
	}
	return plan
}

// replicaCounts counts replicas and preferred leaders by broker.
type replicaCounts struct{ replicas, leaders map[cluster.BrokerID]int }

func (r *replicaCounts) add(replicas []cluster.BrokerID, delta int) {
	if r.replicas == nil {
		r.replicas, r.leaders = map[cluster.BrokerID]int{}, map[cluster.BrokerID]int{}
	}
	for i, id := range replicas {
		r.replicas[id] += delta
		if i == 0 {
			r.leaders[id] += delta
		}
	}
}

// visibleName returns a topic's name, or "" if the caller may not learn of it.
func (q Query) visibleName(topic string) string {
	if q.hidesTopic(topic) {
		return ""
	}
	return topic
}

// fetchReassignmentStatus asks the controller for the state of reassignments, and adds the causes of delay that only
// brokers know.
func (r *Reporter) fetchReassignmentStatus(ctx context.Context, q Query) (request.MovesStatus, error) {
	if q.Stale {
		return request.MovesStatus{}, errNoController
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	result, err := r.Meta.Submit(ctx, request.DescribeMoves{})
	if err != nil {
		return request.MovesStatus{}, fmt.Errorf("%w: asking the controller: %w", ErrNotReady, err)
	}
	s := result.(request.MovesStatus)
	s.Waits = slices.Concat(s.Waits, r.movesBlockedByObjectStore(ctx, q.img, s.Moving))
	return s, nil
}

func describeMoves(q Query, s request.MovesStatus) report.MoveProgress {
	m := report.MoveProgress{
		Rebalancing: s.Rebalancing,
		Draining:    []cluster.BrokerID{},
		Left:        len(s.Moving) + len(s.Pending),
		Rate:        max(s.Rate, 0),
	}
	m.UnknownRoom, m.LoadRun = s.UnknownRoom, describeLoadRun(q.img)
	m.Overfilled = s.Overfilled
	for _, d := range s.Drains {
		m.Drains = append(m.Drains, report.DrainProgress{
			Node:      d.Broker,
			Automatic: d.Automatic,
			Replicas:  int(d.Replicas),
			Voter:     d.Voter,
		})
		if !d.Done() {
			// some replicas of a draining broker may be unable to move
			m.Draining, m.Left = append(m.Draining, d.Broker), max(m.Left, int(d.Replicas))
		}
	}
	for _, move := range s.Moving {
		row := report.Move{Partition: move.Partition.Partition, From: move.From, To: move.To}
		if t, _, ok := q.img.Partition(move.Partition); ok {
			row.Topic = q.visibleName(t.Name)
		}
		m.Running = append(m.Running, row)
	}
	var reasons []string
	for _, w := range s.Waits {
		if w.Cause != waitingForObjectStore {
			w.Message = q.filter.RedactText(finding.Code(w.Cause), w.Message)
		}
		reasons = appendMissing(reasons, []string{w.Message}) // redacted messages can be equal
	}
	m.Waiting = joinSentences(reasons)
	return m
}

// joinSentences joins texts with semicolons, and keeps only the last full stop.
func joinSentences(texts []string) (joined string) {
	for i, text := range texts {
		if i > 0 {
			joined = strings.TrimSuffix(joined, ".") + "; "
		}
		joined += text
	}
	return joined
}

// moveProgress reports the replica moves with their sizes in bytes, at report.MovesPath.
func (r *Reporter) moveProgress(ctx context.Context, q Query) (report.MoveProgress, error) {
	s, err := r.fetchReassignmentStatus(ctx, q)
	m := describeMoves(q, s)
	if err != nil || m.Left == 0 {
		return m, err
	}
	answers, _ := replicaSizesCall.gather(ctx, r, Query{img: q.img})
	sizes := bytesToCopyByPartition(q.img, answers)
	for _, tp := range s.Pending {
		m.BytesLeft += sizes[tp]
	}
	for _, move := range s.Moving {
		for _, id := range move.To {
			if !slices.Contains(move.From, id) {
				copied := answers[id].of(move.Partition)
				m.BytesCopied, m.BytesLeft = m.BytesCopied+copied, m.BytesLeft+max(0, sizes[move.Partition]-copied)
			}
		}
	}
	return m, nil
}

// addReassignmentStatus adds drained and cordoned nodes, replica limits and running reassignments to the cluster
// status. If no controller answers, it uses only this node's copy of the metadata.
func (r *Reporter) addReassignmentStatus(ctx context.Context, q Query, c *report.Cluster) {
	movement, room := q.img.Movement(), moves.Capacity(q.img, nil)
	known := request.MovesStatus{
		Rebalancing: movement.Rebalancing,
		Rate:        cmp.Or(movement.Rate, request.DefaultMoveRate),
		Moving:      movement.Moving,
	}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if b, ok := q.img.Broker(n.ID); ok {
			n.Cordoned = len(b.LogDirs) > 0 &&
				!slices.ContainsFunc(b.LogDirs, func(dir cluster.DirectoryID) bool { return !q.img.Cordoned(dir) })
		}
		n.ReplicaLimit, n.ReplicasCounted = room[n.ID].Limit, room[n.ID].Held
		if movement.IsDrained(n.ID) {
			d := request.DrainStatus{Broker: n.ID, Replicas: int32(n.Replicas), Voter: n.Voter}
			n.Drain = report.Draining
			if d.Done() {
				n.Drain = report.Drained
			}
			d.Voter = d.Voter && !n.FormerBroker // the drain does not wait for that vote
			known.Drains = append(known.Drains, d)
		}
	}
	c.Moves, c.LoadRun = nilIfIdle(describeMoves(q, known)), describeLoadRun(q.img)
	// Only the controller knows of a dead broker's replicas that wait for their replacement.
	mayMove := c.Moves != nil || slices.ContainsFunc(q.img.Brokers(), func(b *image.Broker) bool {
		return b.Fenced && moves.ReplicaCount(q.img, b.ID) > 0
	})
	// Any cluster may balance by itself, because auto.rebalance.by=load may be only in the voters' files.
	if !mayMove && !q.img.Clustered() {
		return
	}
	s, err := r.fetchReassignmentStatus(ctx, q)
	if err != nil {
		return
	}
	if mayMove {
		c.Moves = nilIfIdle(describeMoves(q, s))
	}
	if s.AutoState != "" {
		c.AutoBalance = &report.AutoBalance{State: s.AutoState, Reason: s.AutoReason}
	}
}

func nilIfIdle(m report.MoveProgress) *report.MoveProgress {
	if !m.Rebalancing && len(m.Draining)+m.Left == 0 {
		return nil
	}
	return &m
}
