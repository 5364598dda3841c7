package status

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sync"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/internal/hold"
)

var (
	holdsCall  = brokerCall[report.Holds]{"status.holds", (*Reporter).localHolds}
	resumeCall = brokerCall[report.Resumed]{"status.resume-without-store", (*Reporter).resumeLocally}
)

// brokerHolds lists the holds on this whole broker and on its full disks. It visits no replica.
func (r *Reporter) brokerHolds() (all report.Holds) {
	_, backupErr := r.Parts.Backup.FailingFor()
	found := append(r.Parts.Guard.Holds(), hold.Of(backupErr))
	if h := r.Parts.Archiver.Hold(); h != nil && !r.Broker.Store.Attached && r.Parts.Gate.InUse() {
		found = append(found, h)
	}
	for _, h := range hold.Distinct(append(found, r.Replicas.Space.HoldsOnFullDisks()...)...) {
		all.Add(r.Self, report.Hold{Hold: *h})
	}
	return r.withoutOutdated(all)
}

// localHolds lists the holds on this broker's replicas of a topic. For a zero id, it lists all of its holds.
func (r *Reporter) localHolds(topic cluster.TopicID) (all report.Holds) {
	if topic.IsZero() {
		all = r.brokerHolds()
	}
	for p := range r.Replicas.All() {
		tp := p.TopicPartition()
		if !topic.IsZero() && tp.Topic != topic {
			continue
		}
		for _, h := range hold.Distinct(append(r.Replicas.Holds(tp), r.Parts.Sweeper.Hold(tp))...) {
			all.Add(r.Self, report.Hold{Hold: *h, Replicas: 1, Example: fmt.Sprintf("%s-%d", p.Topic(), tp.Partition)})
		}
	}
	return r.withoutOutdated(all)
}

// holdsOnSomeReplicas lists the holds of this broker's replicas, apart from those with a code that is known.
func (r *Reporter) holdsOnSomeReplicas(known report.Holds) report.Holds {
	return slices.DeleteFunc(r.localHolds(cluster.TopicID{}), func(h report.Hold) bool {
		return slices.ContainsFunc(known, func(k report.Hold) bool { return k.Code == h.Code })
	})
}

// gatherHoldsDuring asks all brokers for their holds while other runs, so that a silent broker costs one timeout and
// not two. It leaves it to other to report such brokers.
func (r *Reporter) gatherHoldsDuring(ctx context.Context, q Query, other func()) (all report.Holds) {
	var answers map[cluster.BrokerID]report.Holds
	var asking sync.WaitGroup
	asking.Go(func() { answers, _ = holdsCall.gather(ctx, r, q) })
	other()
	asking.Wait()
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		for _, h := range redactHolds(q.filter, answers[id]) {
			all.Add(id, h)
		}
	}
	return all
}

// ResumeWithoutStore lets retention go on where it waits for the store after a start (report.ResumeWithoutStorePath).
// It calls each broker directly, so it needs neither the store, a quorum nor room on a disk.
func (r *Reporter) ResumeWithoutStore(ctx context.Context, _ url.Values) (any, error) {
	answers, unanswered := resumeCall.gather(ctx, r, Query{img: r.Meta.Image()})
	all := resumed{Brokers: []cluster.BrokerID{}, Unanswered: unanswered}
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		all.Brokers = append(all.Brokers, answers[id].Brokers...)
		for _, h := range answers[id].Holds {
			all.Holds.Add(id, h)
		}
	}
	return all, nil
}

func (r *Reporter) resumeLocally(cluster.TopicID) (own report.Resumed) {
	if r.Parts.Guard.ResumeWithoutStore() {
		own.Brokers = []cluster.BrokerID{r.Self}
	}
	for _, h := range r.Parts.Guard.Holds() {
		if h.Stops(hold.Retention) {
			own.Holds.Add(r.Self, report.Hold{Hold: *h})
		}
	}
	return own
}

// resumed is a report.Resumed that redact can filter.
type resumed report.Resumed

func (re resumed) Hiding(f finding.Filter) any {
	re.Holds = redactHolds(f, re.Holds)
	return re
}
