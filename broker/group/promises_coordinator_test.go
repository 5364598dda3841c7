package group_test

import (
	"iter"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/broker/group/classic"
	"strandline/broker/group/consumer"
	"strandline/broker/group/roster"
	"strandline/broker/group/streams"
	"strandline/internal/cluster"
)

// topics has the partition count of each topic. They only grow.
type topics map[string]int32

func topicID(name string) cluster.TopicID { return cluster.TopicID{name[0]} }

func (t topics) grow(name string)                 { t[name]++ }
func (t topics) PartitionCount(name string) int32 { return t[name] }
func (t topics) Names() iter.Seq[string]          { return maps.Keys(t) }
func (t topics) CreatedVersion() int64            { return t.Version() }

func (t topics) Topic(name string) (roster.Topic, bool) {
	return roster.Topic{ID: topicID(name), Name: name, Partitions: t[name]}, t[name] > 0
}

func (t topics) TopicByID(id cluster.TopicID) (roster.Topic, bool) { return t.Topic(string(id[:1])) }

func (t topics) Version() (total int64) {
	for _, n := range t {
		total += int64(n)
	}
	return total
}

// anyGroup is a *classic.Group, a *consumer.Group or a *streams.Group.
type anyGroup interface {
	group.OffsetRules
	State() group.State
	Deadline() time.Time
}

// coordinator routes requests to one group, changes its type, and keeps its records.
type coordinator struct {
	t      *testing.T
	now    time.Time
	topics topics
	live   anyGroup

	records map[string]group.Record // the latest of each key, without offsets
	changed time.Time               // when the group's metadata record was written
	offsets map[group.PartitionName]group.CommittedOffset

	token      group.RequestToken
	waiting    map[group.RequestToken]func(group.Reply)
	rebalances int
}

func newCoordinator(t *testing.T) *coordinator {
	c := &coordinator{
		t:       t,
		now:     time.UnixMilli(1_800_000_000_000),
		topics:  topics{"a": 2, "b": 1}, // c is created later
		records: map[string]group.Record{},
		offsets: map[group.PartitionName]group.CommittedOffset{},
		waiting: map[group.RequestToken]func(group.Reply){},
	}
	c.live = classic.New(c.classicConfig(), "g", c.now)
	return c
}

func (c *coordinator) classicConfig() classic.Config {
	return classic.Config{
		InitialRebalanceDelay: time.Second,
		MaxSessionTimeout:     timeout,
		MaxSize:               100,
		Offsets:               group.OffsetConfig{Retention: retention},
		Topics:                func() classic.Topics { return c.topics },
	}
}

func (c *coordinator) consumerEnv() consumer.Env {
	return consumer.Env{Topics: c.topics, Config: consumer.Config{
		MaxSize:              100,
		SessionTimeout:       timeout,
		AssignmentInterval:   time.Second,
		RegexRefreshInterval: time.Hour,
		Assignors:            []string{consumer.Uniform},
		Migration:            consumer.Bidirectional,
		Classic:              c.classicConfig(),
	}}
}

func (c *coordinator) streamsEnv() streams.Env {
	return streams.Env{Topics: c.topics, Config: streams.Config{
		MaxSize:            100,
		SessionTimeout:     timeout,
		InitialDelay:       time.Second,
		AssignmentInterval: time.Second,
	}}
}

// await returns the token of a request whose reply goes to receive.
func (c *coordinator) await(receive func(group.Reply)) group.RequestToken {
	c.token++
	c.waiting[c.token] = receive
	return c.token
}

func (c *coordinator) apply(fx group.Effects) {
	if g, ok := c.live.(*consumer.Group); ok && g.DowngradedGroup() != nil {
		c.live = g.DowngradedGroup()
	}
	for _, r := range fx.Records {
		c.store(r)
	}
	c.rebalances += len(fx.Causes)
	for _, r := range fx.Replies {
		receive := c.waiting[r.Token]
		delete(c.waiting, r.Token)
		receive(r)
	}
}

func (c *coordinator) store(r group.Record) {
	if r.Value == nil {
		delete(c.records, string(r.Key))
		return
	}
	k, err := group.ParseRecordKey(r.Key)
	require.NoError(c.t, err)
	switch k.Type {
	case group.OffsetCommitRecord:
		c.offsets[group.PartitionName{Topic: k.Topic, Partition: k.Partition}], err = group.ParseOffset(r.Value)
		require.NoError(c.t, err)
		return
	case group.GroupMetadataRecord, group.ConsumerGroupMetadataRecord, group.StreamsGroupMetadataRecord:
		c.changed = c.now
	}
	c.records[string(r.Key)] = r
}

func (c *coordinator) refuse(token group.RequestToken, err error) {
	c.apply(group.Effects{Replies: []group.Reply{{Token: token, Err: err}}})
}

// load fails the waiting requests, and rebuilds the group from its records.
func (c *coordinator) load() {
	for _, token := range slices.Sorted(maps.Keys(c.waiting)) {
		c.refuse(token, group.ErrNotCoordinator)
	}
	var records []group.Record
	for _, key := range slices.Sorted(maps.Keys(c.records)) {
		records = append(records, c.records[key])
	}
	var err error
	switch c.live.(type) {
	case *classic.Group:
		c.live, err = classic.Load(c.classicConfig(), "g", c.now, records)
	case *consumer.Group:
		c.live, err = consumer.Load(c.now, c.consumerEnv().Config, "g", records)
	case *streams.Group:
		c.live, err = streams.Load(c.now, c.streamsEnv().Config, "g", records)
	}
	require.NoError(c.t, err)
}

// pass lets time go by, and fires the group's timers.
func (c *coordinator) pass(d time.Duration) {
	end := c.now.Add(d)
	for due := c.live.Deadline(); !due.IsZero() && !due.After(end); due = c.live.Deadline() {
		if due.After(c.now) {
			c.now = due
		}
		switch g := c.live.(type) {
		case *classic.Group:
			c.apply(g.Tick(c.now))
		case *consumer.Group:
			c.apply(g.Tick(c.now, c.consumerEnv()))
		case *streams.Group:
			c.apply(g.Tick(c.now, c.streamsEnv()))
		}
	}
	c.now = end
}

// sweep removes the expired offsets, and returns their partitions.
func (c *coordinator) sweep() (expired []group.PartitionName) {
	for p, o := range c.offsets {
		stored := group.StoredOffset{PartitionName: p, CommittedOffset: o}
		if group.OffsetExpired(c.now, c.classicConfig().Offsets, c.live, c.changed, stored) {
			delete(c.offsets, p)
			expired = append(expired, p)
		}
	}
	return expired
}

func (c *coordinator) commitOffsets(req group.CommitRequest) (err error) {
	req.Token = c.await(func(r group.Reply) { err = r.Err })
	c.apply(group.CommitOffsets(c.now, c.classicConfig().Offsets, "g", c.live, req))
	return err
}

// replaceEmptyGroup deletes the group, whose place a group of another type takes.
func (c *coordinator) replaceEmptyGroup(next anyGroup) {
	clear(c.records)
	c.live = next
}

func (c *coordinator) join(req group.JoinRequest) {
	if _, isClassic := c.live.(*classic.Group); !isClassic && c.live.State() == group.Empty {
		if req.MemberID != "" {
			c.refuse(req.Token, group.ErrUnknownMember)
			return
		}
		c.replaceEmptyGroup(classic.New(c.classicConfig(), "g", c.now))
	}
	switch g := c.live.(type) {
	case *classic.Group:
		c.apply(g.Join(c.now, req))
	case *consumer.Group:
		c.apply(g.Join(c.now, c.consumerEnv(), req))
	default:
		c.refuse(req.Token, group.ErrInconsistentProtocol)
	}
}

func (c *coordinator) sync(req group.SyncRequest) {
	switch g := c.live.(type) {
	case *classic.Group:
		c.apply(g.Sync(c.now, req))
	case *consumer.Group:
		c.apply(g.Sync(c.now, c.consumerEnv(), req))
	default:
		c.refuse(req.Token, group.ErrUnknownMember)
	}
}

func (c *coordinator) classicHeartbeat(req group.HeartbeatRequest) {
	switch g := c.live.(type) {
	case *classic.Group:
		c.apply(g.Heartbeat(c.now, req))
	case *consumer.Group:
		c.apply(g.HeartbeatClassic(c.now, c.consumerEnv(), req))
	default:
		c.refuse(req.Token, group.ErrUnknownMember)
	}
}

func (c *coordinator) classicLeave(req group.LeaveRequest) {
	switch g := c.live.(type) {
	case *classic.Group:
		c.apply(g.Leave(c.now, req))
	case *consumer.Group:
		c.apply(g.Leave(c.now, c.consumerEnv(), req))
	default:
		c.refuse(req.Token, group.ErrUnknownMember)
	}
}

func (c *coordinator) consumerHeartbeat(req group.ConsumerHeartbeatRequest) {
	switch g := c.live.(type) {
	case *classic.Group:
		upgraded, fx := consumer.UpgradeFromClassic(c.now, c.consumerEnv(), g, req)
		if upgraded != nil {
			c.live = upgraded
		}
		c.apply(fx)
	case *consumer.Group:
		c.apply(g.Heartbeat(c.now, c.consumerEnv(), req))
	}
}

func (c *coordinator) streamsHeartbeat(req streams.Request) (streams.Response, error) {
	g, ok := c.live.(*streams.Group)
	switch {
	case ok:
	case req.MemberEpoch != group.JoinEpoch:
		return streams.Response{}, group.ErrGroupIDNotFound
	case c.live.State() != group.Empty:
		return streams.Response{}, group.ErrInconsistentProtocol
	default:
		g = streams.New("g")
		c.replaceEmptyGroup(g)
	}
	resp, fx, err := g.Heartbeat(c.now, c.streamsEnv(), req)
	c.apply(fx)
	return resp, err
}
