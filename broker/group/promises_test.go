package group_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
)

// This test holds the pure groups of all protocols to two promises:
//
//   - Once all members have current metadata and none wants to rejoin, every subscribed partition has one owner.
//   - No offset expires within the retention after its last reader or commit.
//
// Both are judged by what the clients were told (promises_clients_test.go). The groups run as in broker/groupcoord
// (promises_coordinator_test.go).

const (
	retention = time.Minute
	// timeout is that of sessions and of rebalances.
	timeout = 6 * time.Second
	// beat is the time between two requests of a client, while nothing else happens.
	beat = 2 * time.Second
	// settling outlasts a session, the rebalances after it, and the refresh of a regular expression.
	settling = 30 * time.Second
)

var topicNames = []string{"a", "b", "c"}

// scene is one group with its clients.
type scene struct {
	t   *testing.T
	rng *rand.Rand
	*coordinator
	// protocols are those that a new process chooses from.
	protocols []protocol
	// clients has the running process of each instance, or nil.
	clients [4]*client
	ids     int
	// lastRead is when a member was last confirmed as the owner of a partition, by topic.
	lastRead map[string]time.Time
	// commits has the time of each partition's last commit.
	commits map[group.PartitionName]time.Time
	story   []string
	seen    *coverage
}

// coverage counts what the scenes have checked.
type coverage struct{ owners, quietRestarts, expiredBesideMembers int }

func TestPartitionsHaveOwnersAndOffsetsLast(t *testing.T) {
	seeds := uint64(500)
	if testing.Short() {
		seeds = 200
	}
	mixes := [][]protocol{
		{classicProtocol},
		{classicProtocol, consumerProtocol},
		{classicProtocol, classicProtocol, consumerProtocol},
		{consumerProtocol},
		{streamsProtocol, streamsProtocol, classicProtocol},
	}
	var seen coverage
	for seed := range seeds {
		ok := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &scene{
				t:           t,
				rng:         rand.New(rand.NewPCG(seed, 345)),
				coordinator: newCoordinator(t),
				protocols:   mixes[seed%uint64(len(mixes))],
				lastRead:    map[string]time.Time{},
				commits:     map[group.PartitionName]time.Time{},
				seen:        &seen,
			}
			defer s.tellIfFailed()
			for range 120 {
				s.step()
				s.expireOffsets()
			}
			s.settle(settling)
			s.abandon()
		})
		if !ok {
			return
		}
	}
	require.Greater(t, seen.owners, int(seeds)*10)
	require.Greater(t, seen.quietRestarts, int(seeds))
	require.Greater(t, seen.expiredBesideMembers, int(seeds)/20, "a running group drops the offsets of former topics")
}

func (s *scene) note(format string, args ...any) {
	s.story = append(s.story, s.now.Format("04:05 ")+fmt.Sprintf(format, args...))
}

func (s *scene) tellIfFailed() {
	if s.t.Failed() {
		for _, line := range s.story {
			s.t.Log(line)
		}
	}
}

func (s *scene) oneIn(n int) bool { return s.rng.IntN(n) == 0 }

func (s *scene) anyTopic() string { return topicNames[s.rng.IntN(len(topicNames))] }

func (s *scene) step() {
	slot := s.rng.IntN(len(s.clients))
	c := s.clients[slot]
	switch n := s.rng.IntN(100); {
	case n < 16:
		s.restart(slot)
	case n < 20:
		s.stop(slot)
	case n < 26:
		topic := s.anyTopic()
		s.note("%s grows", topic)
		s.topics.grow(topic)
	case n < 32:
		s.note("the coordinator loads the group")
		s.load()
	case n < 37:
		s.pass(time.Duration(s.rng.IntN(3000)) * time.Millisecond)
	case n < 40:
		s.commit(group.CommitRequest{Generation: -1}, group.PartitionName{Topic: s.anyTopic()})
	case n < 46:
		s.settle(settling)
		s.restartUnchanged(slot)
	case n < 48:
		s.settle(retention)
	case c == nil:
	case n < 52:
		s.subscribe(c)
	case n < 58:
		c.refreshMetadata(s.topics)
	case n < 66:
		for _, p := range c.owned {
			s.commit(group.CommitRequest{MemberID: c.id, InstanceID: c.instance, Generation: c.epoch}, p)
		}
	default:
		s.act(c, s.oneIn(8))
	}
}

// restart replaces an instance's process. The new one often keeps the protocol and the topics.
func (s *scene) restart(slot int) {
	old := s.clients[slot]
	s.stop(slot)
	c := s.start(slot, s.protocols[s.rng.IntN(len(s.protocols))])
	if old != nil && old.protocol != streamsProtocol && c.protocol != streamsProtocol && !s.oneIn(3) {
		c.topics, c.byRegex = old.topics, old.byRegex && c.protocol == consumerProtocol
	}
	s.note("%s starts", c)
	s.act(c, s.oneIn(8))
}

// restartUnchanged restarts a static member of a settled group. That must cause no rebalance.
func (s *scene) restartUnchanged(slot int) {
	old := s.clients[slot]
	if old == nil || old.instance == "" {
		return
	}
	before := s.rebalances
	s.leave(old)
	c := s.start(slot, old.protocol)
	c.topics, c.byRegex = old.topics, old.byRegex
	s.note("%s restarts unchanged", c)
	if s.oneIn(2) {
		s.load()
	}
	s.round()
	s.round()
	require.Equal(s.t, before, s.rebalances, "rebalances")
	require.ElementsMatch(s.t, old.owned, c.owned)
	s.seen.quietRestarts++
}

// stop ends an instance's process, which may crash.
func (s *scene) stop(slot int) {
	c := s.clients[slot]
	if c == nil {
		return
	}
	s.note("%s stops", c)
	if !s.oneIn(4) {
		s.leave(c)
	}
	s.clients[slot] = nil
}

// round lets each client refresh its metadata and send one request.
func (s *scene) round() {
	for _, c := range s.clients {
		if c != nil {
			c.refreshMetadata(s.topics)
			s.act(c, false)
		}
	}
	s.pass(beat)
	s.expireOffsets()
}

// settle lets the clients run undisturbed, and then checks the owners.
func (s *scene) settle(d time.Duration) {
	s.note("quiet for %s", d)
	for range d / beat {
		s.round()
	}
	owners := map[group.PartitionName]int{}
	want := map[group.PartitionName]int{}
	for _, c := range s.clients {
		if c == nil {
			continue
		}
		require.Equal(s.t, running, c.phase, "%s", c)
		for _, topic := range c.topics {
			for p := range s.topics.PartitionCount(topic) {
				want[group.PartitionName{Topic: topic, Partition: p}] = 1
			}
		}
		for _, p := range c.owned {
			require.Contains(s.t, c.topics, p.Topic, "%s owns what it does not read", c)
			owners[p]++
		}
	}
	require.Equal(s.t, want, owners, "owners of each partition")
	s.seen.owners += len(want)
}

func (s *scene) commit(req group.CommitRequest, p group.PartitionName) {
	req.Retention = -1
	req.Partitions = []group.CommitPartition{{Topic: p.Topic, TopicID: topicID(p.Topic), Partition: p.Partition}}
	if s.commitOffsets(req) == nil {
		s.commits[p] = s.now
	}
}

// expireOffsets runs the coordinator's sweep, and checks what it removes.
func (s *scene) expireOffsets() {
	for _, p := range s.sweep() {
		s.note("%v expires", p)
		require.GreaterOrEqual(s.t, s.now.Sub(s.commits[p]), retention, "since the commit of %v", p)
		require.GreaterOrEqual(s.t, s.now.Sub(s.lastRead[p.Topic]), retention, "since the last reader of %v", p)
		if s.live.State() != group.Empty {
			s.seen.expiredBesideMembers++
		}
	}
}

// abandon stops all clients. The offsets must then expire.
func (s *scene) abandon() {
	for slot := range s.clients {
		s.stop(slot)
	}
	s.settle(settling + retention)
	require.Empty(s.t, slices.Collect(maps.Keys(s.offsets)))
}
