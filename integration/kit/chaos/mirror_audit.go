package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit/history"
	"strandline/integration/kit/mirrorcheck"
)

// targetRules are the rules that the target's own history must keep. The others assume producers.
var targetRules = []history.Rule{
	history.OneContent, history.ReplicasIdentical, history.OneLeader, history.CurrentPublishes,
}

func (m *mirrorRun) miscopied(topic, format string, args ...any) {
	m.source.history.Add(history.Event{Kind: history.Miscopied, Partition: topic, Text: fmt.Sprintf(format, args...)})
}

// checkCopiedOffset checks that a group's offset at the target is at most the high watermark.
func (m *mirrorRun) checkCopiedOffset(w *worker) error {
	offset, err := w.committed(w.turnTo(offsetsTopic), pick(w.rng, group, transactionGroups[0]), "plain", false)
	if err != nil {
		return err
	}
	w.turnTo("plain")
	end, err := w.listOffset(w.at, "plain", latest)
	if err == nil && offset > end {
		m.miscopied("plain", "a group has offset %d, but the high watermark is %d", offset, end)
	}
	return err
}

// audit compares the healed clusters after the mirror has ended, and then writes to the target.
func (m *mirrorRun) audit() {
	m.target.repairFaults()
	for _, p := range m.topics() {
		reason, stopped := m.stopped[p.name]
		// A compacted topic stops if the source removes the records of a transaction that is still open at the target.
		if stopped && !p.compacted && !m.source.named(p.name).unclean {
			m.miscopied(p.name, "the topic stopped without cause: %s", reason)
		}
		if stopped {
			m.source.history.Add(history.Event{Kind: history.MirrorStopped, Partition: p.name, Text: reason})
		}
		promoted := !m.failsOver && !stopped
		m.target.await("comparing "+p.name, func() error { return m.compareRecords(p, promoted) })
		if promoted {
			m.target.await("comparing the batches of "+p.name, func() error { return m.compareBatches(p) })
		}
		m.writeToTarget(p)
	}
	m.target.await("comparing the groups", m.compareGroups)
	m.target.audit()
}

// finalLog is all that consumers read from a partition without open transactions.
type finalLog struct {
	history.Event
	all, committed map[int64]history.Content
}

func (r *run) readFinalLog(topic string) (log finalLog, err error) {
	_, _ = r.checkISRs() // for the leader
	w := &worker{client: r.admin, run: r}
	w.turnTo(topic)
	if log.Event, err = w.readAll(); err != nil {
		return log, err
	}
	committed, err := w.readRange(readCommitted, w.at.Leader, log.Offset, log.End)
	log.all, log.committed = contentsByOffset(log.Records), contentsByOffset(committed)
	return log, err
}

// contentsByOffset reduces each marker to its type, because the producer ids differ.
func contentsByOffset(records []history.Record) map[int64]history.Content {
	contents := map[int64]history.Content{}
	for _, r := range records {
		r.Marker, _, _ = strings.Cut(r.Marker, " ")
		contents[r.Offset] = r.Content
	}
	return contents
}

// compareRecords checks that the target has a prefix of one history of the source, and all of the last one if it was
// promoted.
func (m *mirrorRun) compareRecords(p *partition, promoted bool) error {
	source, sourceErr := m.source.readFinalLog(p.name)
	target, err := m.target.readFinalLog(p.name)
	if err := errors.Join(sourceErr, err); err != nil {
		return err
	}
	// An election can undo an unanswered DeleteRecords that the mirror has followed. Its sender would repeat it.
	if promoted && target.Offset > source.Offset &&
		slices.ContainsFunc(m.source.history.Events(), func(e history.Event) bool {
			return e.Kind == history.DeleteSent && e.Partition == p.name && e.Offset == target.Offset
		}) {
		err := m.source.admin.deleteRecords(m.source.named(p.name).placement().Leader, p.name, target.Offset)
		return errors.Join(errors.New("the source is repeating a deletion"), err)
	}
	if promoted && (target.End != source.End || target.Offset != source.Offset) {
		m.miscopied(p.name, "the promoted log is [%d, %d), but the source's is [%d, %d)",
			target.Offset, target.End, source.Offset, source.End)
	}
	m.checkTargetReads(p, source, target.End)
	if p.compacted {
		m.compactedEnd = target.End
	}
	end := target.End
	// A failover appends markers, which compaction may have removed again.
	for !promoted && end > target.Offset && (target.all[end-1].Marker != "" || target.all[end-1] == history.Content{}) {
		end--
	}
	mayDiverge, diverged := !promoted && m.source.named(p.name).unclean, false
	for offset := max(source.Offset, target.Offset); offset < end; offset++ {
		original, atSource := source.all[offset]
		copied, atTarget := target.all[offset]
		switch {
		case p.compacted && !(atSource && atTarget):
		case original == copied && diverged:
			m.miscopied(p.name, "offset %d continues records that the source has replaced", offset)
		case original != copied && mayDiverge && atTarget:
			diverged = true
		case original != copied:
			m.miscopied(p.name, "offset %d has %+v, but %+v at the source", offset, copied, original)
		}
	}
	return nil
}

// checkTargetReads checks that the target kept what its consumers read, and never showed an aborted record as
// committed.
func (m *mirrorRun) checkTargetReads(p *partition, source finalLog, end int64) {
	aborted := map[int32]bool{}
	for _, e := range m.source.history.Events() {
		if e.Kind == history.TxnAborted {
			aborted[e.Txn] = true
		}
	}
	for offset, c := range source.all {
		if _, committed := source.committed[offset]; !committed && c.Txn != 0 && !p.compacted {
			aborted[c.Txn] = true
		}
	}
	for _, e := range m.target.history.Events() {
		for _, r := range e.Records {
			if e.Partition == p.name && (r.Offset >= end || (e.Kind == history.ReadCommitted && aborted[r.Txn])) {
				m.miscopied(p.name, "node %d served %+v, which is aborted or past the final end %d", e.Node, r, end)
			}
		}
	}
}

func (m *mirrorRun) compareBatches(p *partition) error {
	var clients []*kgo.Client
	for _, c := range []Cluster{m.source.cluster, m.target.cluster} {
		dial := func(ctx context.Context, _, address string) (net.Conn, error) { return c.Dial(ctx, address) }
		client, err := kgo.NewClient(kgo.SeedBrokers(c.Address(1)), kgo.Dialer(dial), kgo.ClientID("chaos,zone=none"))
		if err != nil {
			return err
		}
		defer client.Close()
		clients = append(clients, client)
	}
	err := mirrorcheck.Topic(context.Background(), clients[0], clients[1], p.name,
		mirrorcheck.Options{Compacted: p.compacted})
	if errors.Is(err, mirrorcheck.ErrDifferent) {
		m.miscopied(p.name, "%v", err)
		return nil
	}
	return err
}

// writeToTarget checks that a new idempotent producer's records are all stored.
func (m *mirrorRun) writeToTarget(p *partition) {
	r := m.target
	w, producer := &worker{client: r.admin, run: r, rng: m.rng}, newProducer(9)
	r.await("writing to "+p.name, func() error {
		_, _ = r.checkISRs() // for the leader
		w.turnTo(p.name)
		for producer.next.Number < 50 || len(producer.pending) > 0 {
			if err := producer.sendUntilAcked(w); err != nil {
				return err
			}
		}
		return nil // history.OneContent finds a batch that was taken for a duplicate
	})
}

func (m *mirrorRun) compareGroups() error {
	offsetIn := func(r *run, group string) (int64, error) {
		_, _ = r.checkISRs() // for the coordinator
		return r.admin.committed(r.named(offsetsTopic).placement().Leader, group, "plain", true)
	}
	for _, g := range append([]string{group}, transactionGroups...) {
		original, sourceErr := offsetIn(m.source, g)
		copied, err := offsetIn(m.target, g)
		switch {
		case sourceErr != nil || err != nil:
			return errors.Join(sourceErr, err)
		case g == group && copied != movedOffset:
			m.miscopied(offsetsTopic, "offset %d replaced the commit of a group that had moved", copied)
		case g != group && (copied > original || (copied < original && !m.failsOver)):
			m.miscopied(offsetsTopic, "group %s has offset %d, but %d at the source", g, copied, original)
		}
	}
	return nil
}

// unreadTombstones returns the copied tombstones that the target compacted away before anybody read them there.
// Without them, the values that they deleted would count as lost.
func (m *mirrorRun) unreadTombstones(targetEvents []history.Event) history.Event {
	unread, known := history.Event{Kind: history.Acked, Partition: "compacted"}, map[int64]bool{}
	committedKinds := []history.Kind{history.Acked, history.Read, history.ReadCommitted, history.Final}
	for i, e := range slices.Concat(targetEvents, m.source.history.Events()) {
		if e.Partition != unread.Partition || !slices.Contains(committedKinds, e.Kind) {
			continue
		}
		for _, r := range e.Records {
			if i >= len(targetEvents) && r.Tombstone && r.Offset < m.compactedEnd && !known[r.Offset] {
				unread.Records = append(unread.Records, r)
			}
			known[r.Offset] = true
		}
	}
	return unread
}

// reportTarget adds the target's notes and violations to the source's history.
func (m *mirrorRun) reportTarget() {
	events := m.target.history.Events()
	for _, e := range events {
		if e.Kind == history.Note || e.Kind == history.Stuck || e.Kind == history.Corrupt {
			e.Text = fmt.Sprintf("target, at %s: %s", e.At.Format("15:04:05.000"), e.Text)
			m.source.history.Add(e)
		}
	}
	for _, v := range history.Check(append(events, m.unreadTombstones(events))) {
		if slices.Contains(targetRules, v.Rule) {
			m.miscopied(v.Partition, "at the target: %v", v)
		}
	}
}
