package group

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/output"
)

const (
	// stallAgeMin keeps ordinary transactions out of the output. A read_committed group waits for one most of the time.
	stallAgeMin = 10 * time.Second
	// shownStalls is how many partitions StallLines names.
	shownStalls = 3
)

// OpenTransaction is the transaction at which a group stands, if its consumers are read_committed. Brokers do not
// know a group's isolation level.
type OpenTransaction struct {
	StartOffset int64 `json:"startOffset"`
	// HeldRecords lie between StartOffset and the log end.
	HeldRecords int64 `json:"heldRecords"`
	// ProducerID is unknown without Read on the topic.
	ProducerID output.OptionalInt `json:"producerId"`
	// TransactionalID and AgeMs are also unknown without Describe on that id, and for a hanging transaction.
	TransactionalID string             `json:"transactionalId,omitempty"`
	AgeMs           output.OptionalInt `json:"ageMs"`
}

// String describes the transaction, and says where to go on.
func (t *OpenTransaction) String() string {
	var facts []string
	list := "strandline txn list"
	if t.TransactionalID != "" {
		facts = append(facts, "transactional id "+output.SafeName(t.TransactionalID))
	}
	if t.ProducerID.OK {
		facts = append(facts, fmt.Sprint("producer id ", t.ProducerID.N))
		list += fmt.Sprint(" --producer-id ", t.ProducerID.N)
	}
	facts = append(facts, fmt.Sprint("start offset ", t.StartOffset))
	if t.AgeMs.OK {
		facts = append(facts, AgeText(t.AgeMs.N)+" old")
	}
	remedy := fmt.Sprintf("see `%s` and `strandline txn find-hanging`", list)
	if t.ProducerID.OK && output.IsMirroredProducer(t.ProducerID.N) {
		remedy = output.OpenAtSource
	}
	return fmt.Sprintf("an open transaction (%s) holds back %s from read_committed consumers; %s",
		strings.Join(facts, ", "), output.Pluralize(t.HeldRecords, "record"), remedy)
}

// StallLines names the first partitions in which the group stands at an open transaction.
func (g *Group) StallLines() (lines []string) {
	for _, o := range g.Offsets {
		if o.OpenTransaction != nil {
			lines = append(lines, fmt.Sprintf("%s-%d: %s", output.SafeName(o.Topic), o.Partition, o.OpenTransaction))
		}
	}
	if more := len(lines) - shownStalls; more > 0 {
		return append(lines[:shownStalls], "and in "+output.Pluralize(int64(more), "more partition"))
	}
	return lines
}

// AddOpenTransactions sets Offset.OpenTransaction where a group has read all that precedes an open transaction. Call it
// after AddTimeLag. It gives up after wait, and leaves out what it could not find out.
func AddOpenTransactions(ctx context.Context, conn *client.Connection, wait time.Duration, groups []Group) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var waiting []*Offset
	for _, g := range groups {
		for i := range g.Offsets {
			if o := &g.Offsets[i]; o.mayBeStalled() {
				waiting = append(waiting, o)
			}
		}
	}
	stable, _ := listOffsetsAt(ctx, conn, partitionsOf(waiting), logEnd, readCommitted) // an error leaves a partition out
	waiting = slices.DeleteFunc(waiting, func(o *Offset) bool {
		end, found := stable.Lookup(o.Topic, o.Partition)
		if found && end.Err == nil {
			o.OpenTransaction = o.transactionAt(end.Offset)
		}
		return o.OpenTransaction == nil
	})
	if len(waiting) == 0 {
		return
	}
	// The names come first, because the search for unread records can use up the time while the store is down.
	nameTransactions(ctx, conn, waiting)
	for _, o := range waiting {
		if age := o.OpenTransaction.AgeMs; age.OK && age.N < stallAgeMin.Milliseconds() {
			o.OpenTransaction = nil
		}
	}
	dropWhereRecordsAreUnread(ctx, conn, waiting)
}

// mayBeStalled reports whether the group has unread records, and the first may be as old as stallAgeMin.
func (o *Offset) mayBeStalled() bool {
	if age := o.Unread.AgeMs; age.OK && age.N < stallAgeMin.Milliseconds() {
		return false
	}
	return o.LogEnd.OK && o.LogEnd.N > o.Committed.N
}

// transactionAt returns the transaction that a last stable offset shows, or nil. A group that has passed that offset
// does not wait for transactions.
func (o *Offset) transactionAt(stable int64) *OpenTransaction {
	if stable >= o.LogEnd.N || o.Committed.N > stable {
		return nil
	}
	return &OpenTransaction{StartOffset: stable, HeldRecords: o.LogEnd.N - stable}
}

func partitionsOf(offsets []*Offset) kadm.TopicsSet {
	partitions := kadm.TopicsSet{}
	for _, o := range offsets {
		partitions.Add(o.Topic, o.Partition)
	}
	return partitions
}

// nameTransactions adds what the leaders and the coordinators know of each OpenTransaction.
func nameTransactions(ctx context.Context, conn *client.Connection, waiting []*Offset) {
	partitions := partitionsOf(waiting)
	meta, _ := conn.Admin().Metadata(kadm.WithAuthorizedOps(ctx), partitions.Topics()...)
	for name, t := range meta.Topics {
		if deniesRead(t) { // a denied request would put a warning into the audit log
			delete(partitions, name)
		}
	}
	if len(partitions) == 0 { // the library would ask about all topics
		return
	}
	producers, _ := conn.Admin().DescribeProducers(ctx, partitions) // it returns the answers of the other leaders too
	var ids []int64
	for _, o := range waiting {
		for id, p := range producers[o.Topic].Partitions[o.Partition].ActiveProducers {
			if p.CurrentTxnStartOffset == o.OpenTransaction.StartOffset {
				o.OpenTransaction.ProducerID = output.IntOf(id)
				ids = append(ids, id)
			}
		}
	}
	described := describeTransactionsOf(ctx, conn, ids)
	for _, o := range waiting {
		o.addCoordinatorsView(described, time.Now())
	}
}

func describeTransactionsOf(
	ctx context.Context,
	conn *client.Connection,
	producers []int64,
) kadm.DescribedTransactions {
	if len(producers) == 0 { // the library takes an empty list for all
		return nil
	}
	slices.Sort(producers)
	listed, _ := conn.Admin().ListTransactions(ctx, slices.Compact(producers), nil)
	if len(listed) == 0 {
		return nil
	}
	described, _ := conn.Admin().DescribeTransactions(ctx, listed.TransactionalIDs()...)
	return described
}

// addCoordinatorsView completes the OpenTransaction. The producer of a hanging transaction may have gone on to another
// one, whose age says nothing about this partition.
func (o *Offset) addCoordinatorsView(described kadm.DescribedTransactions, now time.Time) {
	open := o.OpenTransaction
	for id, d := range described {
		if d.Err != nil || output.IntOf(d.ProducerID) != open.ProducerID {
			continue
		}
		open.TransactionalID = id
		if d.Topics.Lookup(o.Topic, o.Partition) && d.StartTimestamp > 0 {
			open.AgeMs = output.IntOf(max(now.UnixMilli()-d.StartTimestamp, 0))
		}
	}
}

// dropWhereRecordsAreUnread removes the OpenTransaction of a group that lags for another reason. Offsets alone cannot
// tell, because many clients do not commit past the markers and aborted records that precede the transaction. A group
// without a commit keeps it, since its position is unknown.
func dropWhereRecordsAreUnread(ctx context.Context, conn *client.Connection, waiting []*Offset) {
	var probes []*recordAgeProbe
	for _, o := range waiting {
		switch open := o.OpenTransaction; {
		case open == nil, !o.Committed.OK, o.Committed.N == open.StartOffset:
		case o.Unread.AgeMs.OK && o.Unread.Offset >= open.StartOffset: // AddTimeLag has found only markers before it
		case len(probes) == MaxAgeProbes:
			o.OpenTransaction = nil
		default:
			probes = append(probes, &recordAgeProbe{
				topicPartition: topicPartition{o.Topic, o.Partition},
				next:           o.Committed.N,
				end:            open.StartOffset,
				offsets:        []*Offset{o},
			})
		}
	}
	runProbes(ctx, conn, probes, readCommitted)
	for _, p := range probes {
		if foundNothing := p.AgeMs == output.IntOf(0); !foundNothing {
			p.offsets[0].OpenTransaction = nil
		}
	}
}
