package group_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
	"strandline/broker/group/streams"
)

type protocol string

const (
	classicProtocol  protocol = "classic"
	consumerProtocol protocol = "consumer"
	streamsProtocol  protocol = "streams"
)

// phase says which request a client sends next.
type phase string

const (
	joining phase = "joining"
	syncing phase = "syncing"
	waiting phase = "waiting" // for the response to a JoinGroup or SyncGroup
	running phase = "running"
)

// topology has a subtopology for each of its topics, with the topic's name as its id.
var topology = streams.Topology{Subtopologies: []streams.Subtopology{
	{ID: "a", Sources: []string{"a"}},
	{ID: "b", Sources: []string{"b"}},
}}

// client is one process. It acts as Java's consumer does with an eager assignor.
type client struct {
	protocol protocol
	instance string
	topics   []string
	byRegex  bool

	phase phase
	id    string
	epoch int32 // or generation
	owned []group.PartitionName
	// admitted says that the group has accepted a join, even if the response was lost.
	admitted bool

	// The rest is for the classic protocol.

	canSkipAssignment bool
	metadata          topics
	// watched has the partition counts that a leader's assignment is for. It is nil unless the client knows that it leads.
	watched     topics
	assignments []group.Assignment
	// rejoins says that the client's metadata or topics have changed since it sent its last join.
	rejoins bool
}

func (c *client) String() string {
	return fmt.Sprintf("%s client %q of instance %q on %v (regex %t)", c.protocol, c.id, c.instance, c.topics, c.byRegex)
}

// start begins a process. All instances but the last are static.
func (s *scene) start(slot int, p protocol) *client {
	c := &client{protocol: p, phase: joining, canSkipAssignment: s.oneIn(2), metadata: maps.Clone(s.topics)}
	if slot < len(s.clients)-1 {
		c.instance = fmt.Sprint("i", slot)
	}
	if p != classicProtocol {
		c.id = s.newID()
	}
	s.chooseTopics(c)
	s.clients[slot] = c
	return c
}

func (s *scene) newID() string {
	s.ids++
	return fmt.Sprint("m", s.ids)
}

func (s *scene) chooseTopics(c *client) {
	if c.protocol == streamsProtocol {
		c.topics = topology.Topics()
		return
	}
	c.topics = slices.Compact([]string{s.anyTopic(), s.anyTopic()})
	c.byRegex = c.protocol == consumerProtocol && s.oneIn(3)
}

// subscribe changes the topics of a running process.
func (s *scene) subscribe(c *client) {
	s.chooseTopics(c)
	c.rejoins = true
	s.note("%s has subscribed", c)
}

func (c *client) refreshMetadata(current topics) {
	c.metadata = maps.Clone(current)
	for topic, n := range c.watched {
		c.rejoins = c.rejoins || current[topic] != n
	}
}

// act sends a client's next request. The client may lose the response.
func (s *scene) act(c *client, lost bool) {
	switch {
	case c.protocol == consumerProtocol:
		s.sendConsumerHeartbeat(c, lost)
	case c.protocol == streamsProtocol:
		s.sendStreamsHeartbeat(c, lost)
	case c.phase == joining, c.phase == running && c.rejoins:
		s.sendJoin(c, lost)
	case c.phase == syncing:
		s.sendSync(c, lost)
	case c.phase == running:
		token := s.await(func(r group.Reply) {
			if !lost && s.accepted(c, r.Err) {
				s.confirm(c)
			}
		})
		s.classicHeartbeat(
			group.HeartbeatRequest{Token: token, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch},
		)
	}
}

// leave sends what a client sends when it closes.
func (s *scene) leave(c *client) {
	epoch := group.LeaveEpoch
	if c.instance != "" {
		epoch = group.LeaveStaticEpoch
	}
	ignore := func(group.Reply) {}
	switch {
	case c.protocol == consumerProtocol:
		s.consumerHeartbeat(group.ConsumerHeartbeatRequest{
			Token:       s.await(ignore),
			MemberID:    c.id,
			InstanceID:  c.instance,
			MemberEpoch: epoch,
		})
	case c.protocol == streamsProtocol:
		_, _ = s.streamsHeartbeat(
			streams.Request{MemberID: c.id, InstanceID: group.NilIfEmpty(c.instance), MemberEpoch: epoch},
		)
	case c.instance == "":
		s.classicLeave(group.LeaveRequest{Token: s.await(ignore), Members: []group.LeavingMember{{MemberID: c.id}}})
	}
}

// accepted handles the error of a response, and reports whether a running client got none.
func (s *scene) accepted(c *client, err error) bool {
	slot := slices.Index(s.clients[:], c)
	if slot < 0 || err == nil {
		return slot >= 0
	}
	s.note("%s gets: %v", c, err)
	require.NotErrorIs(s.t, err, group.ErrFencedInstance, "%s has no rival", c)
	switch {
	case errors.Is(err, group.ErrUnreleasedInstance):
		require.False(s.t, c.admitted, "%s is its own rival", c)
	case errors.Is(err, group.ErrInconsistentProtocol): // Streams members and others do not mix
		s.clients[slot] = nil
	case errors.Is(err, group.ErrUnknownMember) && c.protocol == classicProtocol:
		c.id = ""
	}
	c.phase, c.epoch, c.owned = joining, group.JoinEpoch, nil
	return false
}

// confirm notes that the group still counts a client as the owner of its partitions.
func (s *scene) confirm(c *client) {
	c.phase = running
	for _, p := range c.owned {
		if slices.Contains(c.topics, p.Topic) {
			s.lastRead[p.Topic] = s.now
		}
	}
}

func (s *scene) sendJoin(c *client, lost bool) {
	c.phase, c.owned, c.watched, c.rejoins = waiting, nil, nil, false
	token := s.await(func(r group.Reply) {
		c.phase = joining
		switch {
		case lost:
		case errors.Is(r.Err, group.ErrMemberIDRequired):
			c.id = r.Join.MemberID
		case s.accepted(c, r.Err):
			c.phase, c.id, c.epoch = syncing, r.Join.MemberID, r.Join.Generation
			s.note("%s joined generation %d", c, c.epoch)
			s.assign(c, r.Join)
		}
	})
	subscription := kmsg.ConsumerMemberMetadata{Topics: c.topics}
	s.join(group.JoinRequest{
		Token:             token,
		MemberID:          c.id,
		InstanceID:        c.instance,
		NewMemberID:       s.newID(),
		RequireMemberID:   true,
		CanSkipAssignment: c.canSkipAssignment,
		ProtocolType:      group.ConsumerProtocol,
		Protocols:         []group.Protocol{{Name: "roundrobin", Metadata: subscription.AppendTo(nil)}},
		SessionTimeout:    timeout,
		RebalanceTimeout:  timeout,
	})
}

// assign lets a leader share out the partitions that its metadata has.
func (s *scene) assign(c *client, joined *group.JoinResponse) {
	c.assignments = nil
	if joined.Leader != c.id {
		return
	}
	c.watched = topics{}
	subscribers := map[string][]int{}
	for i, m := range joined.Members {
		names, err := group.SubscribedTopics(m.Metadata)
		require.NoError(s.t, err)
		for _, topic := range names {
			c.watched[topic] = c.metadata[topic]
			subscribers[topic] = append(subscribers[topic], i)
		}
	}
	if joined.SkipAssignment {
		return
	}
	shares := make([]kmsg.ConsumerMemberAssignment, len(joined.Members))
	for _, topic := range slices.Sorted(maps.Keys(subscribers)) {
		for p := range c.watched[topic] {
			share := &shares[subscribers[topic][int(p)%len(subscribers[topic])]]
			share.Topics = append(share.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: topic, Partitions: []int32{p}})
		}
	}
	for i, m := range joined.Members {
		c.assignments = append(c.assignments, group.Assignment{MemberID: m.MemberID, Assignment: shares[i].AppendTo(nil)})
	}
}

func (s *scene) sendSync(c *client, lost bool) {
	c.phase = waiting
	token := s.await(func(r group.Reply) {
		c.phase = joining
		if lost || !s.accepted(c, r.Err) {
			return
		}
		var share kmsg.ConsumerMemberAssignment
		if len(r.Sync.Assignment) > 0 {
			require.NoError(s.t, share.ReadFrom(r.Sync.Assignment))
		}
		for _, t := range share.Topics {
			c.own(t.Topic, t.Partitions...)
		}
		s.note("%s owns %v", c, c.owned)
		s.confirm(c)
	})
	s.sync(group.SyncRequest{
		Token:       token,
		MemberID:    c.id,
		InstanceID:  c.instance,
		Generation:  c.epoch,
		Assignments: c.assignments,
	})
}

func (c *client) own(topic string, partitions ...int32) {
	for _, p := range partitions {
		c.owned = append(c.owned, group.PartitionName{Topic: topic, Partition: p})
	}
}

// sendConsumerHeartbeat sends all fields, as a client does after a lost response.
func (s *scene) sendConsumerHeartbeat(c *client, lost bool) {
	req := group.ConsumerHeartbeatRequest{
		MemberID:         c.id,
		InstanceID:       c.instance,
		MemberEpoch:      c.epoch,
		RebalanceTimeout: timeout,
		SubscribedTopics: c.topics,
		Owned:            []group.TopicPartitions{},
	}
	switch {
	case c.byRegex:
		req.SubscribedTopics, req.SubscribedRegex = []string{}, new(strings.Join(c.topics, "|"))
	case c.epoch != group.JoinEpoch: // a join does not mention a regular expression that it lacks
		req.SubscribedRegex = new("")
	}
	for _, p := range c.owned {
		req.Owned = append(req.Owned, group.TopicPartitions{Topic: topicID(p.Topic), Partitions: []int32{p.Partition}})
	}
	req.Token = s.await(func(r group.Reply) {
		c.admitted = c.admitted || r.Err == nil
		if lost || !s.accepted(c, r.Err) {
			return
		}
		c.epoch, c.owned = r.ConsumerHeartbeat.MemberEpoch, nil
		for _, t := range r.ConsumerHeartbeat.Assignment {
			topic, _ := s.topics.TopicByID(t.Topic)
			c.own(topic.Name, t.Partitions...)
		}
		s.confirm(c)
	})
	s.consumerHeartbeat(req)
}

func (s *scene) sendStreamsHeartbeat(c *client, lost bool) {
	req := streams.Request{
		MemberID:         c.id,
		InstanceID:       group.NilIfEmpty(c.instance),
		MemberEpoch:      c.epoch,
		RebalanceTimeout: timeout,
		ProcessID:        new("process " + c.instance),
		Owned:            &streams.Assignment{},
	}
	if c.epoch == group.JoinEpoch {
		req.Topology = &topology
	}
	for _, p := range c.owned {
		req.Owned.Active = append(req.Owned.Active, streams.Task{Subtopology: p.Topic, Partition: p.Partition})
	}
	require.NoError(s.t, req.Check())
	resp, err := s.streamsHeartbeat(req)
	c.admitted = c.admitted || err == nil
	if lost || !s.accepted(c, err) {
		return
	}
	c.epoch = resp.MemberEpoch
	if resp.Assignment != nil {
		c.owned = nil
		for _, t := range resp.Assignment.Active {
			c.own(t.Subtopology, t.Partition)
		}
	}
	s.confirm(c)
}
