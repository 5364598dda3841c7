package consumer

import (
	"iter"
	"maps"
	"slices"

	"strandline/broker/group"
	"strandline/broker/group/classic"
	"strandline/broker/group/roster"
	"strandline/internal/cluster"
)

// Group is one consumer group. The zero value is not usable: see New and Load.
type Group struct {
	roster.Roster[*member]

	// State stored in records.

	regexes map[string]resolvedRegexValue
	// partitionsRecord is true if the log has Apache Kafka 4.0's obsolete partition metadata record, which must be
	// deleted.
	partitionsRecord bool

	// State derived from the records.

	// Reference counts: members by topic name, regexes by matched topic, members by regex, and members by assignor.
	byName, byRegex, regexMembers, assignors memberCounts
	// The number of classic members, in total and by supported protocol.
	classicMembers   int
	classicProtocols memberCounts

	// In-memory state that is not stored in records.

	// downgraded is the classic group that this one has become.
	downgraded *classic.Group
}

// member is a member of a Group.
type member struct {
	roster.Member
	memberValue
}

func (m *member) instanceID() string      { return group.EmptyIfNil(m.instance) }
func (m *member) subscribedRegex() string { return group.EmptyIfNil(m.regex) }
func (m *member) speaksClassic() bool     { return m.classic != nil }

func (m *member) cause(kind group.RebalanceKind, clientReason string) group.RebalanceCause {
	client := group.Client{ID: m.clientID, Host: m.clientHost}
	return group.RebalanceCause{Kind: kind, MemberID: m.ID, Client: client, ClientReason: clientReason}
}

// memberCounts counts members by a key, such as a topic or an assignor.
type memberCounts map[string]int

func (c memberCounts) add(key string, n int) {
	if c[key] += n; c[key] == 0 {
		delete(c, key)
	}
}

// New makes a group that has no record yet.
func New(id string) *Group {
	return &Group{
		Roster:           roster.New(id, recordTypes, newMember),
		regexes:          map[string]resolvedRegexValue{},
		byName:           memberCounts{},
		byRegex:          memberCounts{},
		regexMembers:     memberCounts{},
		assignors:        memberCounts{},
		classicProtocols: memberCounts{},
	}
}

// Listing is the group as ListGroups shows it.
func (g *Group) Listing() group.Listing {
	return group.Listing{GroupID: g.ID(), ProtocolType: group.ConsumerProtocol, State: g.State(), Type: group.Consumer}
}

// topicNames are the names of the topics that members read, in no order.
func (g *Group) topicNames() iter.Seq[string] {
	return func(yield func(string) bool) {
		for name := range g.byName {
			if !yield(name) {
				return
			}
		}
		for name := range g.byRegex {
			if g.byName[name] == 0 && !yield(name) {
				return
			}
		}
	}
}

// DowngradedGroup returns the classic group that replaced g during the last call, or nil if there was no downgrade.
// That call's Effects include the classic group's records. g must not be used after a downgrade.
func (g *Group) DowngradedGroup() *classic.Group { return g.downgraded }

// preferredAssignor returns the assignor that most members ask for, or the default if none asks.
// Ties are broken alphabetically.
func (g *Group) preferredAssignor(c Config) string {
	name, most := c.Assignors[0], 0
	for _, n := range slices.Sorted(maps.Keys(g.assignors)) {
		if g.assignors[n] > most && slices.Contains(c.Assignors, n) {
			name, most = n, g.assignors[n]
		}
	}
	return name
}

// subscription returns the sorted ids of the existing topics that a member subscribes to.
func (g *Group) subscription(topics Topics, m *member) []cluster.TopicID {
	var ids []cluster.TopicID
	for _, names := range [][]string{m.topics, g.regexes[m.subscribedRegex()].topics} {
		for _, name := range names {
			if t, ok := topics.Topic(name); ok {
				ids = append(ids, t.ID)
			}
		}
	}
	slices.SortFunc(ids, roster.CompareTopics)
	return slices.Compact(ids)
}

func (m *member) sameSubscription(other *member) bool {
	return m.subscribedRegex() == other.subscribedRegex() && slices.Equal(m.topics, other.topics)
}

// subscribesTo reports whether a member subscribes to a topic that exists.
func (g *Group) subscribesTo(topics Topics, m *member, id cluster.TopicID) bool {
	t, ok := topics.TopicByID(id)
	if !ok {
		return false
	}
	if _, ok := slices.BinarySearch(m.topics, t.Name); ok {
		return true
	}
	_, ok = slices.BinarySearch(g.regexes[m.subscribedRegex()].topics, t.Name)
	return ok
}
