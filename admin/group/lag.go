package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
)

// ConsoleStepTimeout is how long a page of the console waits for each step of ListWithLag and FindReaders.
const ConsoleStepTimeout = 2 * time.Second

// Lag returns the sum over the partitions with a known lag, if there are any.
func (g *Group) Lag() output.OptionalInt {
	return output.OptionalInt{N: g.TotalLag, OK: slices.ContainsFunc(g.Offsets, func(o Offset) bool { return o.Lag.OK })}
}

// BeyondEnd counts the partitions in which the group has committed beyond the log's end. They add nothing to its lag,
// but it is not caught up there: it skips the records that fill the gap.
func (g *Group) BeyondEnd() (partitions int) {
	for _, o := range g.Offsets {
		if o.Lag.N < 0 {
			partitions++
		}
	}
	return partitions
}

// LagProblem says why the lag is unknown, in whole or in part. It is "" if nothing failed.
func (g *Group) LagProblem() string {
	if g.OffsetsErr != nil {
		return client.ExplainError(g.OffsetsErr)
	}
	for _, o := range g.Offsets {
		if o.Error != "" {
			return fmt.Sprintf("topic %s partition %d: %s", output.SafeName(o.Topic), o.Partition, o.Error)
		}
	}
	if g.UncommittedErr != nil {
		return client.ExplainError(g.UncommittedErr)
	}
	return ""
}

func namesOf(groups []Group) (names []string) {
	for _, g := range groups {
		names = append(names, g.Group)
	}
	return names
}

// AddLag fills in each group's committed offsets, lag and partitions without a commit. It queries the coordinators and
// then the leaders, with wait as the timeout of each step. Errors are recorded in the affected Group or Offset; an
// unreachable leader is also returned as an error.
//
// AddLag also fetches the members of groups that lack them, because members may read a topic that has no commits yet.
func AddLag(ctx context.Context, conn *client.Connection, wait time.Duration, groups []Group) (leaderErr error) {
	fetching, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var (
		asking  sync.WaitGroup
		members map[string][]Member
	)
	asking.Go(func() { members = membersOf(ctx, conn, wait, groups) })
	commits, starts := fetchOffsetsOfGroups(fetching, conn, groups)
	asking.Wait()
	partitions, reads := kadm.TopicsSet{}, map[string]kadm.TopicsSet{}
	for i := range groups {
		g := &groups[i]
		c, ok := commits[g.Group]
		if !ok {
			c.Err = kerr.CoordinatorNotAvailable
		}
		if c.Err != nil {
			g.OffsetsErr = noResponseError(client.GroupError(g.Group, c.Err, ""),
				"the coordinator of group "+output.SafeName(g.Group))
			g.Error = cmp.Or(g.Error, g.LagProblem())
			continue
		}
		c.Fetched.Each(func(o kadm.OffsetResponse) { partitions.Add(o.Topic, o.Partition) })
		for _, m := range g.Members {
			for _, t := range m.Assignment {
				partitions.Add(t.Topic, t.Partitions...)
			}
		}
		reads[g.Group] = committedOrAssignedTopics(c.Fetched, members[g.Group])
	}
	listing, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var (
		uncommitted map[string][]UncommittedPartitions
		unknown     error
	)
	asking.Go(func() { uncommitted, unknown = findUncommitted(listing, conn, reads, commits) })
	ends, leaderErr := listOffsets(listing, conn, partitions, logEnd)
	asking.Wait()
	for i := range groups {
		g := &groups[i]
		if g.OffsetsErr == nil {
			g.addOffsets(commits[g.Group].Fetched, ends)
		}
		if g.IsShare() {
			g.setShareGroupLag(starts[g.Group].Lag)
		}
		g.Members = members[g.Group]
		if len(reads[g.Group]) > 0 {
			g.Uncommitted, g.UncommittedErr = uncommitted[g.Group], unknown
		}
	}
	return leaderErr
}

// membersOf returns the members by group name, fetching those that are not loaded yet. It ignores fetch errors.
func membersOf(ctx context.Context, conn *client.Connection, wait time.Duration, groups []Group) map[string][]Member {
	members := map[string][]Member{}
	var listed []Group
	for _, g := range groups {
		members[g.Group] = g.Members
		if g.Members == nil && g.Error == "" && g.State != "Empty" {
			listed = append(listed, g)
		}
	}
	if len(listed) > 0 {
		for _, g := range DescribeListedGroups(ctx, conn, wait, listed) {
			members[g.Group] = g.Members
		}
	}
	return members
}

// committedOrAssignedTopics returns the topics that a group has committed, or that its members are assigned.
func committedOrAssignedTopics(commits kadm.OffsetResponses, members []Member) kadm.TopicsSet {
	set := committedPartitions(commits)
	for _, m := range members {
		for _, t := range m.Assignment {
			set.Add(t.Topic, t.Partitions...)
		}
	}
	return set
}

// noResponseError replaces a timeout or socket error with one that names the broker's role, such as leader.
func noResponseError(err error, role string) error {
	if errors.Is(err, context.DeadlineExceeded) || (client.ConnectionLost(err) && !errors.As(err, new(*kerr.Error))) {
		return client.KafkaErrorf(kerr.BrokerNotAvailable, "%s does not answer; see `strandline cluster status`", role)
	}
	return err
}

// The timestamps with which ListOffsets asks for the two ends of a log.
const (
	logEnd   = -1
	logStart = -2
)

// isolation is the isolation level of a ListOffsets or a Fetch.
type isolation int8

const (
	readUncommitted isolation = 0
	readCommitted   isolation = 1
)

// listOffsets returns an offset or an error for each partition. Unlike the library's
// call, it keeps the other answers when a topic is denied or a leader is down.
func listOffsets(
	ctx context.Context, conn *client.Connection, partitions kadm.TopicsSet, timestamp int64,
) (ends kadm.ListedOffsets, leaderErr error) {
	return listOffsetsAt(ctx, conn, partitions, timestamp, readUncommitted)
}

// listOffsetsAt is listOffsets at an isolation level. With readCommitted, a log ends at its last stable offset.
func listOffsetsAt(
	ctx context.Context, conn *client.Connection, partitions kadm.TopicsSet, timestamp int64, level isolation,
) (ends kadm.ListedOffsets, leaderErr error) {
	ends = kadm.ListedOffsets{}
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = int8(level)
	req.TimeoutMillis = conn.Flags.TimeoutMillis()
	for topic, numbers := range partitions {
		ends[topic] = map[int32]kadm.ListedOffset{}
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for p := range numbers {
			t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{
				Partition:          p,
				CurrentLeaderEpoch: -1,
				Timestamp:          timestamp,
			})
		}
		req.Topics = append(req.Topics, t)
	}
	if len(req.Topics) == 0 {
		return ends, nil
	}
	for _, shard := range conn.RequestSharded(ctx, req) {
		if shard.Err != nil {
			if !errors.As(shard.Err, new(*kerr.Error)) {
				leaderErr = fmt.Errorf("listing the ends of logs: %w", shard.Err)
			}
			for _, t := range shard.Req.(*kmsg.ListOffsetsRequest).Topics {
				for _, p := range t.Partitions {
					ends[t.Topic][p.Partition] = kadm.ListedOffset{Err: noResponseError(shard.Err, "its leader")}
				}
			}
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				if ends[t.Topic] != nil {
					ends[t.Topic][p.Partition] = kadm.ListedOffset{Offset: p.Offset, Err: kerr.ErrorForCode(p.ErrorCode)}
				}
			}
		}
	}
	return ends, leaderErr
}

func (g *Group) addOffsets(commits kadm.OffsetResponses, ends kadm.ListedOffsets) {
	readers := map[string]map[int32]*Member{}
	partitions := commits.Partitions()
	for i := range g.Members {
		for _, t := range g.Members[i].Assignment {
			partitions.Add(t.Topic, t.Partitions...)
			for _, p := range t.Partitions {
				if readers[t.Topic] == nil {
					readers[t.Topic] = map[int32]*Member{}
				}
				readers[t.Topic][p] = &g.Members[i]
			}
		}
	}
	for _, t := range partitions.Sorted() {
		for _, p := range t.Partitions {
			o := Offset{Topic: t.Topic, Partition: p}
			o.setCommit(commits.Lookup(t.Topic, p))
			o.setLogEndAndLag(ends.Lookup(t.Topic, p))
			if m := readers[t.Topic][p]; m != nil {
				o.MemberID = &m.MemberID
				o.InstanceID = m.InstanceID
				o.ClientID = &m.ClientID
				o.Host = &m.Host
			}
			if !o.Committed.OK && o.MemberID == nil && o.Error == "" {
				continue // neither committed nor assigned
			}
			g.TotalLag += max(o.Lag.N, 0) // a commit beyond the log end must not hide the lag of other partitions
			g.Offsets = append(g.Offsets, o)
		}
	}
}

func (o *Offset) setCommit(c kadm.OffsetResponse, found bool) {
	switch {
	case !found || (c.Err == nil && c.At < 0):
	case c.Err != nil:
		o.Error = client.ExplainError(c.Err)
	default:
		o.Committed, o.Metadata = output.IntOf(c.At), c.Metadata
		if c.LeaderEpoch >= 0 {
			o.LeaderEpoch = output.IntOf(int64(c.LeaderEpoch))
		}
	}
}

func (o *Offset) setLogEndAndLag(e kadm.ListedOffset, found bool) {
	switch {
	case !found:
		o.Error = cmp.Or(o.Error, client.ExplainError(kerr.UnknownTopicOrPartition))
	case errors.Is(e.Err, kerr.LeaderNotAvailable):
		o.Error = cmp.Or(o.Error, kerr.LeaderNotAvailable.Message+": it has no leader; see `strandline cluster status`")
	case e.Err != nil:
		o.Error = cmp.Or(o.Error, client.ExplainError(e.Err))
	default:
		o.LogEnd = output.IntOf(e.Offset)
		if o.Committed.OK {
			o.Lag = output.IntOf(e.Offset - o.Committed.N)
		}
	}
}
