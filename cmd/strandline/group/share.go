package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
)

// IsShare reports whether the group is a share group. Its start offsets stand in for
// committed offsets.
func (d *Group) IsShare() bool { return d.Type == "share" }

// describeShares describes those of the refused groups that are share groups.
func describeShares(ctx context.Context, conn *client.Connection, described map[string]Group, refused map[string]error) {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(refused)), func(name string) bool { return !errors.Is(refused[name], kerr.GroupIDNotFound) })
	if len(names) == 0 { // the library would describe all groups
		return
	}
	shares, err := conn.Admin().DescribeShareGroups(ctx, names...)
	for _, name := range names {
		switch g, ok := shares[name]; {
		case !ok:
			// Any other error comes from a broker that lacks the API, and has no such groups.
			if err = client.OfOneBroker(err); err != nil && (ctx.Err() != nil || client.ConnectionLost(err) || client.Denied(err) || kerr.IsRetriable(err)) {
				refused[name] = client.GroupError(name, err, "")
			}
		case g.Err == nil:
			delete(refused, name)
			described[name] = shareGroup(g)
		case !errors.Is(g.Err, kerr.UnsupportedVersion):
			refused[name] = client.GroupError(name, g.Err, "")
		}
	}
}

func shareGroup(g kadm.DescribedShareGroup) Group {
	d := Group{
		Group: g.GroupID, Type: "share", State: g.GroupState, ProtocolType: "share", Assignor: g.Assignor,
		Epoch: &g.GroupEpoch, AssignmentEpoch: &g.AssignmentEpoch,
		Coordinator: Coordinator{g.Coordinator.NodeID, g.Coordinator.Host, g.Coordinator.Port}, Members: []Member{}, Offsets: []Offset{},
	}
	for _, m := range g.Members {
		d.Members = append(d.Members, Member{MemberID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost, Epoch: &m.MemberEpoch, Assignment: assignment(m.Assignment)})
	}
	return d
}

// fetchPositions returns the committed offsets or start offsets of the groups. starts has the
// share groups alone.
func fetchPositions(ctx context.Context, conn *client.Connection, groups []Group) (commits kadm.FetchOffsetsResponses, starts map[string]client.QueueStarts) {
	names := map[bool][]string{}
	for _, g := range groups {
		names[g.IsShare()] = append(names[g.IsShare()], g.Group)
	}
	var asking sync.WaitGroup
	asking.Go(func() { starts = conn.FetchQueueStarts(ctx, names[true]...) })
	commits = conn.Admin().FetchManyOffsets(ctx, names[false]...)
	asking.Wait()
	for name, s := range starts {
		commits[name] = s.FetchOffsetsResponse
	}
	return commits, starts
}

// positions is fetchPositions for one group.
func positions(ctx context.Context, conn *client.Connection, group string, share bool) (kadm.OffsetResponses, error) {
	if !share {
		return conn.Admin().FetchOffsets(ctx, group)
	}
	s := conn.FetchQueueStarts(ctx, group)[group]
	if errors.Is(s.Err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	return s.Fetched, s.Err
}

// setQueueLag corrects what addOffsets assumes: records after a start offset may be
// finished, and a partition has no single reader.
func (d *Group) setQueueLag(lags map[string]map[int32]int64) {
	d.TotalLag = 0
	for i := range d.Offsets {
		o := &d.Offsets[i]
		o.MemberID, o.InstanceID, o.ClientID, o.Host = nil, nil, nil, nil
		if o.Lag.N, o.Lag.OK = lags[o.Topic][o.Partition]; !o.Lag.OK && o.Committed.OK {
			o.Error = cmp.Or(o.Error, "the coordinator does not know the lag")
		}
		d.TotalLag += o.Lag.N
	}
}

// addQueues asks the coordinators of the share groups for the state of their queues.
// Apache Kafka has no such page.
func addQueues(ctx context.Context, conn *client.Connection, wait time.Duration, groups []Group) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	byCoordinator := map[int32][]*Group{}
	for i := range groups {
		if g := &groups[i]; g.IsShare() && g.OffsetsErr == nil {
			byCoordinator[g.Coordinator.ID] = append(byCoordinator[g.Coordinator.ID], g)
		}
	}
	var asking sync.WaitGroup
	for coordinator, groups := range byCoordinator {
		asking.Go(func() {
			query := url.Values{}
			for _, g := range groups {
				query.Add("group", g.Group)
			}
			var page []report.Queues
			err := conn.PageOf(ctx, coordinator, report.QueuesPath+"?"+query.Encode(), &page)
			for i, g := range groups {
				if i < len(page) {
					g.setQueues(page[i])
				} else if err != nil {
					g.QueueError = client.Explain(unanswered(err, "the coordinator"))
				}
			}
		})
	}
	asking.Wait()
}

func (d *Group) setQueues(queues report.Queues) {
	at := map[place]*report.Queue{}
	for i, q := range queues {
		at[place{q.Topic, q.Partition}] = &queues[i]
	}
	sum := &report.QueueWork{Held: map[string]int64{}}
	for i := range d.Offsets {
		o := &d.Offsets[i]
		q := at[place{o.Topic, o.Partition}]
		if q == nil {
			continue
		}
		if o.Queue = &q.QueueWork; q.Lag == nil {
			d.QueueError = fmt.Sprintf("the leader of topic %s partition %d does not answer; see `strandline cluster status`", output.Shown(o.Topic), o.Partition)
		}
		if age := q.OldestAgeMs; age != nil {
			o.Unread = Unread{AgeMs: output.KnownTo(*age), Offset: q.Start}
		}
		for member, n := range q.Held {
			sum.Held[member] += n
		}
		sum.AwaitingRetry += q.AwaitingRetry
		sum.AwaitingDeadLetter += q.AwaitingDeadLetter
		sum.Retries += q.Retries
		sum.DeadLetters += q.DeadLetters
		sum.Expired += q.Expired
		sum.Dropped += q.Dropped
		sum.DeadLetterTopic = q.DeadLetterTopic
		sum.DeadLetterError, sum.SaveError = cmp.Or(sum.DeadLetterError, q.DeadLetterError), cmp.Or(sum.SaveError, q.SaveError)
	}
	if d.Queue = sum; d.Age().Ms.OK {
		sum.OldestAgeMs = new(d.Age().Ms.N)
	}
}

// HeldRecords sums the records that members hold.
func HeldRecords(q *report.QueueWork) (held int64) {
	for _, n := range q.Held {
		held += n
	}
	return held
}

// printQueueTotals adds lines to the head of a description.
func printQueueTotals(w io.Writer, d Group) {
	if q := d.Queue; q != nil {
		age := ageText(q.OldestAgeMs)
		if d.Age().AtLeast && q.OldestAgeMs != nil {
			age = "at least " + age
		}
		fmt.Fprintf(w, "oldest unfinished\t%s\nheld\t%d\nretries\t%d made, %d waiting\ndead letters\t%d written, %d waiting\n",
			age, HeldRecords(q), q.Retries, q.AwaitingRetry, q.DeadLetters, q.AwaitingDeadLetter)
		if q.DeadLetterTopic != "" {
			fmt.Fprintf(w, "dead-letter topic\t%s\n", output.Shown(q.DeadLetterTopic))
		}
		if q.DeadLetterError != "" {
			fmt.Fprintf(w, "warning\tdead letters cannot be written: %s\n", output.Shown(q.DeadLetterError))
		}
		if q.SaveError != "" {
			fmt.Fprintf(w, "warning\ta queue cannot be saved, so it delivers nothing: %s\n", output.Shown(q.SaveError))
		}
		if q.Dropped > 0 {
			fmt.Fprintf(w, "warning\tdropped %s after a rejection or the last attempt; to keep such records, name a dead-letter topic with `strandline group alter %s --config errors.deadletterqueue.topic.name=TOPIC`\n",
				output.Counted(q.Dropped, "record"), output.ShellWord(d.Group))
		}
		if q.Expired > 0 {
			fmt.Fprintf(w, "warning\t%s left the log unfinished\n", output.Counted(q.Expired, "record"))
		}
	}
	if d.QueueError != "" {
		fmt.Fprintf(w, "warning\tthe state of the queues is incomplete: %s\n", d.QueueError)
	}
}

func ageText(ms *int64) string {
	switch {
	case ms == nil:
		return "unknown"
	case *ms == 0:
		return "-"
	}
	return units.Millis(max(*ms-*ms%1000, 1000))
}

func printQueues(w io.Writer, d Group) {
	if len(d.Offsets) == 0 {
		fmt.Fprintln(w, "\nno partition has a start offset, and nothing is assigned")
		return
	}
	fmt.Fprintln(w, "\ntopic\tpartition\tstart\tlog end\tlag\toldest\theld\tretries\tdead letters")
	var notes output.Footnotes
	for _, o := range d.Offsets {
		work := "-\t-\t-\t-"
		if q := o.Queue; q != nil {
			work = fmt.Sprintf("%s\t%d\t%d\t%d", ageText(q.OldestAgeMs), HeldRecords(q), q.Retries, q.DeadLetters)
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\n", output.Shown(o.Topic), o.Partition, o.Committed, o.LogEnd, o.Lag, work)
		notes.Note(o.Topic, o.Partition, o.Error)
	}
	notes.Print(w)
	if len(d.Uncommitted) > 0 {
		fmt.Fprintf(w, "\nno start offset is chosen yet, so the total lag leaves out %s\n", d.WithoutCommit())
	}
}

// HeldBy returns the number of records that a member of a share group holds.
func (d *Group) HeldBy(member string) output.Known {
	if d.Queue == nil {
		return output.Known{}
	}
	return output.KnownTo(d.Queue.Held[member])
}

func printWorkers(w io.Writer, d Group) {
	fmt.Fprintln(w, "\nmember\tclient\thost\theld\tassignment")
	for _, m := range d.Members {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", output.Shown(m.MemberID), textOf(&m.ClientID), m.Host, d.HeldBy(m.MemberID), assignmentText(m.Assignment))
	}
}

// deleteQueues removes the queues of whole topics, and answers as OffsetDelete does.
func deleteQueues(ctx context.Context, adm *kadm.Client, group string, set kadm.TopicsSet) (kadm.DeleteOffsetsResponses, error) {
	topics, err := adm.DeleteShareGroupOffsets(ctx, group, set.Topics()...)
	answers := kadm.DeleteOffsetsResponses{}
	for topic, refusal := range topics {
		answers[topic] = map[int32]error{}
		for p := range set[topic] {
			answers[topic][p] = refusal
		}
	}
	return answers, err
}
