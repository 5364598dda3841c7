package group

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
)

// These limits bound the cost of AddTimeLag. A record in the bucket costs two GETs if the
// broker's cache is cold.
const (
	// MaxAgeProbes is how many records AddTimeLag looks for.
	MaxAgeProbes = 100
	// ageBytesMax is how many bytes AddTimeLag reads from one leader. The last batch may exceed it.
	ageBytesMax = 16 << 20
	// agePartitionBytes is the fetch size for one partition. A larger batch still arrives in a later fetch, because a
	// broker ignores the limit for the first batch of a response.
	agePartitionBytes = 32 << 10
	ageFetchWait      = 200 * time.Millisecond
)

// Unread describes the first record that a group has not read in a partition.
type Unread struct {
	// AgeMs is the time since the record's timestamp, or 0 if there is no such record.
	AgeMs  output.OptionalInt
	Offset int64 // the offset of the first unread record
	// Deleted counts the offsets that were deleted from the log before the group read them.
	Deleted int64
	Err     error // why the age is unknown; nil if AddTimeLag skipped the partition because of its limits
}

// TimeLag is a group's lag in time: the age of the oldest unread record that AddTimeLag found.
type TimeLag struct {
	Ms      output.OptionalInt
	AtLeast bool // Ms is only a lower bound, because the age is unknown for some partition
}

func (g *Group) Age() (a TimeLag) {
	for _, o := range g.Offsets {
		if age := o.Unread.AgeMs; age.OK {
			a.Ms = output.IntOf(max(a.Ms.N, age.N))
		} else if o.Committed.OK {
			a.AtLeast = true
		}
	}
	a.AtLeast = a.AtLeast || slices.ContainsFunc(g.Uncommitted, UncommittedPartitions.MayHaveRecords)
	a.Ms.OK = a.Ms.OK && (a.Ms.N > 0 || !a.AtLeast)
	return a
}

// AgeErr returns one reason why the age of an unread record is unknown, or nil.
func (g *Group) AgeErr() error {
	for _, o := range g.Offsets {
		if o.Unread.Err != nil {
			return client.TopicError(o.Topic, o.Unread.Err)
		}
	}
	return nil
}

type topicPartition struct {
	topic     string
	partition int32
}

// recordAgeProbe is the search for the first record at or after a committed offset.
type recordAgeProbe struct {
	topicPartition
	next, end int64
	Unread
	offsets []*Offset // the entries of all groups that have committed this offset
}

func (p *recordAgeProbe) done() bool { return p.AgeMs.OK || p.Err != nil }

// AddTimeLag looks up the age of the first unread record in each group's partitions and stores it in Offset.Unread. It
// gives up after wait, and needs Read permission on the topics.
func AddTimeLag(ctx context.Context, conn *client.Connection, wait time.Duration, groups []Group) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	probes := chooseRecordAgeProbes(groups)
	runProbes(ctx, conn, probes, readUncommitted)
	for _, p := range probes {
		for _, o := range p.offsets {
			// if the probe found no age, a share group keeps the age that the broker reported
			if p.AgeMs.OK || !o.Unread.AgeMs.OK {
				o.Unread = p.Unread
			}
		}
	}
}

// runProbes looks for each probe's record, and leaves the result in its Unread.
func runProbes(ctx context.Context, conn *client.Connection, probes []*recordAgeProbe, level isolation) {
	if len(probes) == 0 {
		return
	}
	partitions := kadm.TopicsSet{}
	for _, p := range probes {
		partitions.Add(p.topic, p.partition)
	}
	meta, err := conn.Admin().Metadata(kadm.WithAuthorizedOps(ctx), partitions.Topics()...)
	starts, _ := listOffsets(ctx, conn, partitions, logStart) // errors are also reported per partition
	byLeader := map[int32][]*recordAgeProbe{}
	for _, p := range probes {
		start, _ := starts.Lookup(p.topic, p.partition)
		if p.Err = cmp.Or(start.Err, noResponseError(err, "a broker")); p.Err == nil {
			p.Deleted, p.next = max(start.Offset-p.next, 0), max(start.Offset, p.next)
			p.AgeMs.OK = p.next >= p.end
			if !p.done() && deniesRead(meta.Topics[p.topic]) {
				p.Err = kerr.TopicAuthorizationFailed // a denied Fetch would put a warning into the audit log
			}
			leader := meta.Topics[p.topic].Partitions[p.partition].Leader
			byLeader[leader] = append(byLeader[leader], p)
		}
	}
	var reading sync.WaitGroup
	for leader, probes := range byLeader {
		reading.Go(func() { fetchRecordAges(ctx, conn.Broker(int(leader)), meta.Topics, probes, level) })
	}
	reading.Wait()
}

// deniesRead reports whether the broker has listed the caller's rights to a topic, and Read is not among them.
func deniesRead(t kadm.TopicDetail) bool {
	return len(t.AuthorizedOperations) > 0 && !slices.Contains(t.AuthorizedOperations, kadm.OpRead)
}

// ReportTimeLag runs AddTimeLag and sets the LagMs fields. It fetches nothing for a share group, whose ages come from
// AddSharePartitionStates.
func ReportTimeLag(ctx context.Context, conn *client.Connection, wait time.Duration, groups []Group) {
	// The copies share their Offsets with groups.
	AddTimeLag(ctx, conn, wait, slices.DeleteFunc(slices.Clone(groups), func(g Group) bool { return g.IsShare() }))
	for i := range groups {
		g := &groups[i]
		age := g.Age()
		g.LagMs = age.Ms
		g.LagMsAtLeast = age.Ms.OK && age.AtLeast
		for j, o := range g.Offsets {
			g.Offsets[j].LagMs = o.Unread.AgeMs
		}
	}
}

// FindAbandoned returns the groups that have no members and a growing lag, meaning that a partition in which they lag
// has a record with a timestamp at or after since. It needs only the ACLs for reading the lag, and omits groups that it
// cannot check within wait.
func FindAbandoned(
	ctx context.Context, conn *client.Connection, wait time.Duration, groups []Group, since time.Time,
) map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	readers, partitions := map[topicPartition][]string{}, kadm.TopicsSet{}
	for _, g := range groups {
		if g.Table() != "" {
			continue // skip the group of an Iceberg table writer: it never has members, and lag between its commits is normal
		}
		for _, o := range g.Offsets {
			at := topicPartition{o.Topic, o.Partition}
			if g.State == "Empty" && o.Lag.N > 0 {
				readers[at] = append(readers[at], g.Group)
				partitions.Add(o.Topic, o.Partition)
			}
		}
	}
	recent, _ := listOffsets(ctx, conn, partitions, since.UnixMilli()) // errors are also reported per partition
	abandoned := map[string]bool{}
	for at, names := range readers {
		if l, ok := recent.Lookup(at.topic, at.partition); ok && l.Err == nil && l.Offset >= 0 {
			for _, name := range names {
				abandoned[name] = true
			}
		}
	}
	return abandoned
}

// chooseRecordAgeProbes selects the partitions in which to look up the age of the oldest unread record: first each
// group's most lagging partition, then each group's second, and so on. It skips partitions without lag.
func chooseRecordAgeProbes(groups []Group) (probes []*recordAgeProbe) {
	type ranked struct {
		*Offset
		rank int
	}
	var all []ranked
	for _, g := range groups {
		var behind []*Offset
		for i := range g.Offsets {
			if o := &g.Offsets[i]; o.Lag.N > 0 {
				behind = append(behind, o)
			} else {
				o.Unread.AgeMs.OK = o.Lag.OK && o.Lag.N == 0 // beyond the end, what is unread is not known
			}
		}
		slices.SortStableFunc(behind, func(a, b *Offset) int { return cmp.Compare(b.Lag.N, a.Lag.N) })
		for rank, o := range behind {
			all = append(all, ranked{o, rank})
		}
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return a.rank - b.rank })
	for _, o := range all {
		at := topicPartition{o.Topic, o.Partition}
		if i := slices.IndexFunc(probes, func(p *recordAgeProbe) bool {
			return p.next == o.Committed.N && p.topicPartition == at
		}); i >= 0 {
			probes[i].offsets = append(probes[i].offsets, o.Offset)
		} else if len(probes) < MaxAgeProbes {
			probes = append(probes, &recordAgeProbe{
				topicPartition: at,
				next:           o.Committed.N,
				end:            o.LogEnd.N,
				offsets:        []*Offset{o.Offset},
			})
		}
	}
	return probes
}

// fetchRecordAges fetches from one leader until its probes are done or a limit is reached.
func fetchRecordAges(
	ctx context.Context, leader kmsg.Requestor, topics kadm.TopicDetails, probes []*recordAgeProbe, level isolation,
) {
	for bytes := 0; bytes < ageBytesMax; {
		if probes = slices.DeleteFunc(probes, (*recordAgeProbe).done); len(probes) == 0 {
			return
		}
		req, asked := newRecordAgeFetchRequest(topics, probes)
		req.IsolationLevel = int8(level)
		resp, err := req.RequestWith(ctx, leader)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			if ctx.Err() != nil {
				err = client.KafkaErrorf(kerr.RequestTimedOut,
					"the record did not arrive in time; the broker may still be reading it from the bucket")
			}
			for _, p := range probes {
				p.Err = noResponseError(err, "its leader")
			}
			return
		}
		for _, t := range resp.Topics {
			// Fetch v13 and later identify topics by id, not by name.
			i := slices.IndexFunc(req.Topics,
				func(r kmsg.FetchRequestTopic) bool { return r.TopicID == t.TopicID })
			if t.Topic == "" && i >= 0 {
				t.Topic = req.Topics[i].Topic
			}
			for _, part := range t.Partitions {
				if p := asked[topicPartition{t.Topic, part.Partition}]; p != nil {
					bytes += len(part.RecordBatches)
					p.applyResponse(&part, level, time.Now())
				}
			}
		}
	}
}

// newRecordAgeFetchRequest builds a Fetch request with at most one probe per partition, because a Fetch can list a
// partition only once.
func newRecordAgeFetchRequest(
	topics kadm.TopicDetails, probes []*recordAgeProbe,
) (*kmsg.FetchRequest, map[topicPartition]*recordAgeProbe) {
	req, asked := kmsg.NewPtrFetchRequest(), map[topicPartition]*recordAgeProbe{}
	req.MinBytes = 1
	req.MaxBytes = MaxAgeProbes * agePartitionBytes
	req.MaxWaitMillis = int32(ageFetchWait.Milliseconds())
	for _, p := range probes {
		if asked[p.topicPartition] != nil {
			continue
		}
		asked[p.topicPartition] = p
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition = p.partition
		part.FetchOffset = p.next
		part.PartitionMaxBytes = agePartitionBytes
		i := slices.IndexFunc(req.Topics, func(t kmsg.FetchRequestTopic) bool { return t.Topic == p.topic })
		if i < 0 {
			i, req.Topics = len(req.Topics),
				append(req.Topics, kmsg.FetchRequestTopic{Topic: p.topic, TopicID: topics[p.topic].ID})
		}
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, part)
	}
	return req, asked
}

// applyResponse updates the probe from one partition of a Fetch response. It skips transaction markers, because a final
// marker leaves a lag of 1 even for a group that has read every record.
func (p *recordAgeProbe) applyResponse(part *kmsg.FetchResponseTopicPartition, level isolation, now time.Time) {
	opts := kgo.ProcessFetchPartitionOpts{Offset: p.next, Topic: p.topic, Partition: p.partition}
	if level == readCommitted {
		opts.IsolationLevel = kgo.ReadCommitted() // it skips aborted records too
	}
	got, next := kgo.ProcessFetchPartition(opts, part, kgo.DefaultDecompressor(), nil)
	switch p.next = max(p.next, next); {
	case len(got.Records) == 0:
		p.Err, p.AgeMs.OK = got.Err, got.Err == nil && p.next >= p.end
	case got.Records[0].Timestamp.UnixMilli() < 0:
		p.Err = client.KafkaErrorf(kerr.InvalidTimestamp, "the first unread record has no timestamp")
	default:
		p.Offset, p.AgeMs = got.Records[0].Offset,
			output.IntOf(max(now.UnixMilli()-got.Records[0].Timestamp.UnixMilli(), 1))
	}
}
