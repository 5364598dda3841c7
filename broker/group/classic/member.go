package classic

import (
	"bytes"
	"slices"
	"time"

	"strandline/broker/group"
)

// waitingRequest is a request that is not answered yet.
type waitingRequest struct {
	token group.RequestToken
	waits bool
}

type member struct {
	id       string
	instance string // group.instance.id; "" for a dynamic member
	client   group.Client

	rebalanceTimeout time.Duration
	sessionTimeout   time.Duration
	protocols        []group.Protocol // in order of preference, without duplicates
	assignment       []byte

	join, sync waitingRequest
	// isNew is true until the member's first join is answered. It cannot send heartbeats before that.
	isNew    bool
	unsynced bool
	session  *session
}

// metadata returns the member's metadata for a protocol, or nil if it does not support it.
func (m *member) metadata(protocol string) []byte {
	if i := slices.IndexFunc(m.protocols, func(p group.Protocol) bool { return p.Name == protocol }); i >= 0 {
		return m.protocols[i].Metadata
	}
	return nil
}

// hasSameProtocols reports whether protocols equal those of the member's last join.
func (m *member) hasSameProtocols(protocols []group.Protocol) bool {
	return slices.EqualFunc(m.protocols, protocols, func(a, b group.Protocol) bool {
		return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
	})
}

// changesTopics reports whether m is a consumer that subscribes to another set of topics in the given protocols.
func (g *Group) changesTopics(m *member, protocols []group.Protocol) bool {
	topics := func(protocols []group.Protocol) []string {
		chosen := slices.IndexFunc(protocols, func(p group.Protocol) bool { return p.Name == g.protocol })
		names, _ := group.SubscribedTopics(protocols[max(chosen, 0)].Metadata) // unreadable metadata has no topics
		slices.Sort(names)
		return slices.Compact(names)
	}
	return g.protocolType == group.ConsumerProtocol && !slices.Equal(topics(m.protocols), topics(protocols))
}

// exemptFromHeartbeats reports whether an established member waits for a join or sync response, so its session must not
// expire.
func (m *member) exemptFromHeartbeats() bool { return !m.isNew && (m.join.waits || m.sync.waits) }

// add adds m to the group, as its leader if it has none.
func (g *Group) add(m *member, protocolType string) {
	if len(g.members) == 0 {
		g.protocolType = protocolType
	}
	if g.leader == "" {
		g.leader = m.id
	}
	g.members = append(g.members, m)
	g.byID[m.id] = m
	if m.instance != "" {
		g.static[m.instance] = m
	}
	g.adjustProtocolSupport(m, 1)
	if s := g.pending[m.id]; s != nil {
		m.session = s
		delete(g.pending, m.id)
	}
}

// remove removes m. Its waiting requests get ErrUnknownMember, so a live client
// rejoins.
func (g *Group) remove(ev *eventEffects, m *member, why group.RebalanceKind, clientReason string) {
	g.addCause(ev, m, why, clientReason)
	g.answerJoin(ev, m, group.Reply{Err: group.ErrUnknownMember, Join: &group.JoinResponse{}})
	g.answerSync(ev, m, group.Reply{Err: group.ErrUnknownMember})
	g.markSynced(m)
	g.adjustProtocolSupport(m, -1)
	g.sessions.cancel(m.session)
	g.members = slices.DeleteFunc(g.members, func(o *member) bool { return o == m })
	delete(g.byID, m.id)
	if m.instance != "" {
		delete(g.static, m.instance)
	}
	if g.leader == m.id {
		g.leader = ""
		if len(g.members) > 0 {
			g.leader = g.members[0].id
		}
	}
}

// updateMember stores a member's JoinGroup parameters and leaves the request waiting for its response.
func (g *Group) updateMember(ev *eventEffects, m *member, req group.JoinRequest) {
	g.adjustProtocolSupport(m, -1)
	m.protocols = req.Protocols
	g.adjustProtocolSupport(m, 1)
	m.rebalanceTimeout, m.sessionTimeout = req.RebalanceTimeout, req.SessionTimeout
	g.parkJoin(ev, m, req.Token)
}

func (g *Group) parkJoin(ev *eventEffects, m *member, token group.RequestToken) {
	g.answerJoin(ev, m, group.Reply{Err: group.ErrRebalanceInProgress, Join: &group.JoinResponse{MemberID: m.id}})
	m.join = waitingRequest{token: token, waits: true}
	g.joining++
}

func (g *Group) answerJoin(ev *eventEffects, m *member, r group.Reply) {
	if !m.join.waits {
		return
	}
	r.Token = m.join.token
	m.join = waitingRequest{}
	g.joining--
	ev.reply(r)
}

// answerSync answers a member's waiting sync and reports whether there was one.
func (g *Group) answerSync(ev *eventEffects, m *member, r group.Reply) bool {
	if !m.sync.waits {
		return false
	}
	r.Token = m.sync.token
	m.sync = waitingRequest{}
	ev.reply(r)
	return true
}

// markSynced stops expecting a SyncGroup from m in this generation.
func (g *Group) markSynced(m *member) {
	if m.unsynced {
		m.unsynced = false
		g.unsynced--
	}
}

// adjustProtocolSupport adds n to the member count of each protocol that m supports.
func (g *Group) adjustProtocolSupport(m *member, n int) {
	for _, p := range m.protocols {
		if g.supporters[p.Name] += n; g.supporters[p.Name] == 0 {
			delete(g.supporters, p.Name)
		}
	}
}

// acceptsProtocols reports whether a member with these protocols can join. An empty group accepts any protocol.
// Otherwise one of them must be supported by all members.
func (g *Group) acceptsProtocols(protocolType string, protocols []group.Protocol) bool {
	if g.state == group.Empty {
		return protocolType != "" && len(protocols) > 0
	}
	return protocolType == g.protocolType && slices.ContainsFunc(protocols, func(p group.Protocol) bool {
		return g.supporters[p.Name] == len(g.members)
	})
}

// selectProtocol returns the protocol that most members prefer, among those that all support. The
// first vote breaks a tie. It returns "" for an empty group.
func (g *Group) selectProtocol() string {
	votes, best := map[string]int{}, 0
	chosen := ""
	for _, m := range g.members {
		for _, p := range m.protocols {
			if g.supporters[p.Name] == len(g.members) {
				votes[p.Name]++
				break
			}
		}
	}
	for _, m := range g.members {
		for _, p := range m.protocols {
			if votes[p.Name] > best {
				chosen, best = p.Name, votes[p.Name]
			}
		}
	}
	return chosen
}

// validateMember looks up a member and verifies that it holds the instance id, if one is
// given.
func (g *Group) validateMember(memberID, instanceID string) (*member, error) {
	if instanceID != "" {
		switch m := g.static[instanceID]; {
		case m == nil:
			return nil, group.ErrUnknownMember
		case m.id != memberID:
			return nil, group.ErrFencedInstance
		}
	}
	if m := g.byID[memberID]; m != nil {
		return m, nil
	}
	return nil, group.ErrUnknownMember
}
