package consumer

import (
	"time"

	"strandline/broker/group"
	"strandline/broker/group/roster"
)

// apply applies a record to the state; a nil v is a tombstone. No other code
// changes the stored state.
func (g *Group) apply(k recordType, name string, v recordValue) {
	switch v := v.(type) {
	case legacyPartitionMetadataValue:
		g.partitionsRecord = true
	case memberValue:
		m := g.Member(name)
		g.adjustMemberCounts(m, -1)
		m.memberValue = v
		g.adjustMemberCounts(m, 1)
		g.SetMemberInfo(m, m.instanceID(), v.rebalanceTimeout)
	case resolvedRegexValue:
		g.setRegex(name, v)
	case nil:
		g.applyTombstone(k, name)
	}
	g.Apply(k, name, v)
}

func (g *Group) applyTombstone(k recordType, name string) {
	switch k {
	case recordPartitionMetadata:
		g.partitionsRecord = false
	case recordMemberMetadata:
		if m := g.Members[name]; m != nil {
			g.adjustMemberCounts(m, -1)
		}
	case recordResolvedRegex:
		g.setRegex(name, resolvedRegexValue{})
		delete(g.regexes, name)
	}
}

func newMember(id string) *member {
	return &member{Member: roster.NewMember(id), memberValue: memberValue{rebalanceTimeout: roster.NoTimeout}}
}

// adjustMemberCounts adds delta to the group's counts of m's topics, regex, assignor and protocols.
func (g *Group) adjustMemberCounts(m *member, delta int) {
	for _, topic := range m.topics {
		g.byName.add(topic, delta)
	}
	if e := m.subscribedRegex(); e != "" {
		g.regexMembers.add(e, delta)
	}
	if m.assignor != nil {
		g.assignors.add(*m.assignor, delta)
	}
	if m.classic != nil {
		g.classicMembers += delta
		for _, p := range m.classic.protocols {
			g.classicProtocols.add(p.Name, delta)
		}
	}
}

func (g *Group) setRegex(expression string, v resolvedRegexValue) {
	for _, topic := range g.regexes[expression].topics {
		g.byRegex.add(topic, -1)
	}
	g.regexes[expression] = v
	for _, topic := range v.topics {
		g.byRegex.add(topic, 1)
	}
}

// groupUpdate holds the group, settings and time for handling one request or timer, and collects the resulting records
// and replies.
type groupUpdate struct {
	*Group
	Env
	now time.Time
	fx  group.Effects
}

// putRecord appends a record and applies it. A nil v is a tombstone.
func (g *groupUpdate) putRecord(k recordType, name string, v recordValue) {
	g.fx.Records = append(g.fx.Records, g.Record(k, name, v))
	g.apply(k, name, v)
}

// reply answers a request.
func (g *groupUpdate) reply(r group.Reply) group.Effects {
	g.fx.Replies = append(g.fx.Replies, r)
	return g.fx
}

// Load rebuilds a group from the latest record of each key, in any order. Every member gets a full session timeout. It
// returns group.ErrMalformedRecord or group.ErrUnknownRecord if a record cannot be decoded or belongs to another group.
func Load(now time.Time, c Config, id string, records []group.Record) (*Group, error) {
	g := New(id)
	if err := g.Replay(records, decodeValue, g.apply); err != nil {
		return nil, err
	}
	for _, m := range g.Members {
		timeout := c.SessionTimeout
		if m.classic != nil {
			timeout = m.classic.sessionTimeout
		}
		m.Session = g.ArmDeadline(now.Add(timeout))
		g.startRevocationTimer(now, m)
	}
	return g, nil
}

// startRevocationTimer starts the rebalance timeout of a member that must revoke partitions.
func (g *Group) startRevocationTimer(now time.Time, m *member) {
	m.Rebalance = time.Time{}
	if m.classic == nil {
		g.StartRevocationTimer(now, m)
	}
}
