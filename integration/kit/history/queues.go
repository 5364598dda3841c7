package history

import (
	"slices"
	"time"
)

// Verdict is what a share consumer says about a record.
type Verdict string

// The verdicts.
const (
	Accept  Verdict = "accept"
	Release Verdict = "release"
	Reject  Verdict = "reject"
	Renew   Verdict = "renew"
)

// DeadLetter is what a dead letter says about its source. The record's Sum and Tombstone are the source's.
type DeadLetter struct {
	Group, Topic string
	Offset       int64
	Deliveries   int16
	Rejected     bool
}

// queue is the history of one share group in one partition.
type queue struct {
	// Event is the Subscribed one.
	Event
	events []Event
	// deadLetters has those of the dead-letter topic's final log, by their source's offset.
	deadLetters map[int64][]Record
}

// queuesIn returns the queues of each partition.
func queuesIn(events []Event) map[string][]*queue {
	queues, byName := map[string][]*queue{}, map[[2]string]*queue{}
	for _, e := range events {
		name := [2]string{e.Group, e.Partition}
		if q := byName[name]; q != nil {
			q.events = append(q.events, e)
		} else if e.Kind == Subscribed || e.Kind == SubscribedCommitted {
			byName[name] = &queue{Event: e, deadLetters: map[int64][]Record{}}
			queues[e.Partition] = append(queues[e.Partition], byName[name])
		}
		for _, r := range e.Records {
			if q := byName[[2]string{r.DeadLetter.Group, r.DeadLetter.Topic}]; q != nil && e.Kind == Final {
				q.deadLetters[r.DeadLetter.Offset] = append(q.deadLetters[r.DeadLetter.Offset], r)
			}
		}
	}
	return queues
}

// mayHave returns the records for which a verdict may have taken effect.
func (q *queue) mayHave(verdict Verdict) map[Record]bool {
	open := map[Record]int{}
	for _, e := range q.events {
		for _, r := range e.Records {
			if e.Verdict == verdict && e.Kind == VerdictSent {
				open[place(r)]++
			} else if e.Verdict == verdict && e.Kind == VerdictRefused {
				open[place(r)]--
			}
		}
	}
	records := map[Record]bool{}
	for r, count := range open {
		records[r] = count > 0
	}
	return records
}

// place keeps what tells records apart, also where an unclean election has reused their offset.
func place(r Record) Record { return Record{Offset: r.Offset, Content: r.Content} }

func (c *checker) checkQueues() {
	for _, q := range c.queues {
		c.checkFinished(q)
		if !c.unprotected { // after a loss, a queue may begin again at any offset
			c.checkDeliveries(q)
			c.checkDeadLetters(q)
		}
	}
}

// checkFinished goes by the final log. A record there has been in the log since it was written.
// A DeleteRecords without an answer may have moved the queue's start, and not the next leader's log start.
func (c *checker) checkFinished(q *queue) {
	drained := slices.IndexFunc(q.events, func(e Event) bool { return e.Kind == Drained })
	if drained < 0 || !c.deadLettersRead {
		return
	}
	accepted, deleted := q.mayHave(Accept), c.highest(DeleteSent)
	for _, final := range c.of(Final) {
		for _, r := range final.Records {
			due := r.Offset >= deleted && r.Offset < q.events[drained].Offset && r.Marker == "" &&
				(q.Kind == Subscribed || c.ledger.counts(r))
			if due && !accepted[place(r)] && len(q.deadLetters[r.Offset]) == 0 && !c.compactedElsewhere(r) {
				c.fail(NothingSkipped, "group %s has passed %v, which was not accepted and has no dead letter", q.Group, r)
			}
		}
	}
}

// compactedElsewhere reports whether a replica has only a later record with r's key. Replicas
// compact on their own, and the queue may have read that one.
func (c *checker) compactedElsewhere(r Record) bool {
	for _, replica := range c.of(Replica) {
		i := slices.IndexFunc(replica.Records, func(o Record) bool { return o.Key == r.Key && o.Offset >= r.Offset })
		if r.Key != "" && i >= 0 && replica.Records[i].Offset > r.Offset {
			return true
		}
	}
	return false
}

// checkDeliveries holds each fetch to the verdicts that were confirmed before it was sent.
func (c *checker) checkDeliveries(q *queue) {
	confirmed := map[int64][]*Event{}
	for i := range q.events {
		e := &q.events[i]
		for _, r := range e.Records {
			switch e.Kind {
			case VerdictConfirmed:
				confirmed[r.Offset] = append(confirmed[r.Offset], e)
			case Delivered, DeliveredCommitted:
				c.checkDelivery(q, *e, r, confirmed[r.Offset])
			default:
			}
		}
	}
}

func (c *checker) checkDelivery(q *queue, e Event, r Record, confirmed []*Event) {
	if e.Deliveries < 1 || e.Deliveries > q.Deliveries {
		c.fail(AttemptsCount, "%s gives group %s %v as delivery %d of %d",
			source(e), q.Group, r, e.Deliveries, q.Deliveries)
	}
	if why := c.ledger.hidden(r.Txn, e.At); why != "" && e.Kind == DeliveredCommitted {
		c.fail(Atomic, "%s gives group %s %v, but that transaction %s", source(e), q.Group, r, why)
	}
	for _, before := range confirmed {
		switch {
		case !before.At.Before(e.Asked):
		case before.Verdict == Accept || before.Verdict == Reject:
			c.fail(StaysFinished, "%s gives group %s %v after its verdict %q (%s)",
				source(e), q.Group, r, before.Verdict, source(*before))
		case before.Verdict == Release && e.Deliveries <= before.Deliveries:
			c.fail(AttemptsCount, "%s gives group %s %v as delivery %d, after the release of delivery %d (%s)",
				source(e), q.Group, r, e.Deliveries, before.Deliveries, source(*before))
		}
	}
}

// checkDeadLetters requires a cause for each dead letter, and the source's value. A letter may repeat.
func (c *checker) checkDeadLetters(q *queue) {
	rejected := q.mayHave(Reject)
	for _, r := range c.log {
		for _, l := range q.deadLetters[r.Offset] {
			switch gone := c.removable(r) || r.Offset < c.highest(DeleteSent); {
			case r.Marker != "" || (q.Kind == SubscribedCommitted && c.ledger.hidden(r.Txn, time.Unix(1<<40, 0)) != ""):
				c.fail(DeadLettersHaveCause, "group %s has a dead letter for %v, which it may not read", q.Group, r)
			case l.DeadLetter.Rejected && !rejected[place(r)],
				!l.DeadLetter.Rejected && l.DeadLetter.Deliveries != q.Deliveries:
				c.fail(DeadLettersHaveCause, "%v has the dead letter %+v", r, l.DeadLetter)
			case (l.Sum != r.Sum || l.Tombstone != r.Tombstone) && (!gone || !l.Tombstone):
				c.fail(DeadLettersHaveCause, "the dead letter of group %s for %v has another value", q.Group, r)
			}
		}
	}
}

// QueueWork counts records, to show that a run has tried each outcome.
type QueueWork struct {
	Accepted, Renewed, Refused, Retried int
	// Rejected and Exhausted count dead letters.
	Rejected, Exhausted int
}

// Add adds the work of another run.
func (w *QueueWork) Add(o QueueWork) {
	*w = QueueWork{
		w.Accepted + o.Accepted, w.Renewed + o.Renewed, w.Refused + o.Refused, w.Retried + o.Retried,
		w.Rejected + o.Rejected, w.Exhausted + o.Exhausted,
	}
}

func (q *queue) work() (w QueueWork) {
	for _, e := range q.events {
		switch n := len(e.Records); {
		case e.Kind == VerdictConfirmed && e.Verdict == Accept:
			w.Accepted += n
		case e.Kind == VerdictConfirmed && e.Verdict == Renew:
			w.Renewed += n
		case e.Kind == VerdictRefused:
			w.Refused += n
		case e.Verdict == "" && e.Deliveries > 1:
			w.Retried += n
		}
	}
	for _, letters := range q.deadLetters {
		if letters[0].DeadLetter.Rejected {
			w.Rejected++
		} else {
			w.Exhausted++
		}
	}
	return w
}
