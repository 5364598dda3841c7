package consumer

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"time"

	"strandline/broker/group"
	"strandline/broker/group/roster"
	"strandline/internal/cluster"
	"strandline/internal/errkind"
)

// Heartbeat adds, refreshes or removes a member, and returns its epoch and assignment. If a v0 request joins without a
// member id, the caller must generate the id first. Heartbeat does not retain req's memory.
//
// Errors: ErrInvalidRequest, ErrUnsupportedAssignor, ErrInvalidRegex,
// ErrGroupMaxSize, ErrUnknownMember, ErrFencedMemberEpoch (the member gives up
// its partitions and joins again), ErrUnreleasedInstance, ErrFencedInstance.
func (g *Group) Heartbeat(now time.Time, env Env, req group.ConsumerHeartbeatRequest) group.Effects {
	e := &groupUpdate{Group: g, Env: env, now: now}
	var resp group.ConsumerHeartbeatResponse
	err := checkHeartbeat(env.Config, req)
	switch {
	case err != nil:
	case req.MemberEpoch == group.LeaveEpoch || req.MemberEpoch == group.LeaveStaticEpoch:
		resp, err = e.leave(req)
	default:
		resp, err = e.heartbeat(req)
	}
	if err != nil {
		return e.reply(group.Reply{Token: req.Token, Err: err})
	}
	return e.reply(group.Reply{Token: req.Token, ConsumerHeartbeat: &resp})
}

// checkHeartbeat runs the checks that do not depend on the group.
func checkHeartbeat(c Config, req group.ConsumerHeartbeatRequest) error {
	blank := func(s string) bool { return strings.TrimSpace(s) == "" }
	invalid := func(what string) error { return errkind.Errorf(group.ErrInvalidRequest, "%s", what) }
	switch {
	case blank(req.MemberID) && req.MemberEpoch != group.LeaveStaticEpoch:
		return invalid("a member id is missing")
	case req.InstanceID != "" && blank(req.InstanceID):
		return invalid("the instance id is blank")
	case req.RackID != nil && blank(*req.RackID):
		return invalid("the rack id is blank")
	case req.MemberEpoch < group.LeaveStaticEpoch:
		return invalid("the member epoch is invalid")
	case req.MemberEpoch == group.LeaveStaticEpoch && req.InstanceID == "":
		return invalid("only a static member can leave for a time")
	case req.Assignor != nil && !slices.Contains(c.Assignors, *req.Assignor):
		return errkind.Errorf(group.ErrUnsupportedAssignor, "Assignor %s is not supported. The assignors are %s.",
			*req.Assignor, strings.Join(c.Assignors, ", "))
	case req.MemberEpoch != group.JoinEpoch:
		return nil
	case req.RebalanceTimeout < 0:
		return invalid("a rebalance timeout is missing")
	case req.Owned == nil || len(req.Owned) > 0:
		return invalid("a member that joins must send an empty list of partitions")
	case req.SubscribedTopics == nil && req.SubscribedRegex == nil:
		return invalid("a subscription is missing")
	}
	return nil
}

func (g *groupUpdate) heartbeat(req group.ConsumerHeartbeatRequest) (group.ConsumerHeartbeatResponse, error) {
	old, err := g.ResolveSender(roster.HeartbeatSender{
		MemberID:   req.MemberID,
		InstanceID: req.InstanceID,
		Epoch:      req.MemberEpoch,
		Owned:      req.Owned,
	},
		g.Config.MaxSize, (*member).speaksClassic)
	if err != nil {
		return group.ConsumerHeartbeatResponse{}, err
	}
	about := updatedMetadata(old, req)
	if err := g.checkRegex(group.EmptyIfNil(about.regex)); err != nil {
		return group.ConsumerHeartbeatResponse{}, err
	}
	m := old
	if req.InstanceID != "" && req.MemberEpoch == group.JoinEpoch && g.Members[g.Instances[req.InstanceID]] == old {
		m = g.replaceStaticMember(old, strings.Clone(req.MemberID))
	}
	// Check before updating the member, so that a regex it unsubscribes from still counts as recently refreshed.
	had, mayMatch := m.Assigned, g.mayRefreshRegexes()
	m, subscribed := g.updateMember(m, about, "")
	g.updateTargetAssignment()
	g.reconcile(m, req.Owned, subscribed)
	m.Session = g.ArmDeadline(g.now.Add(g.Config.SessionTimeout))
	m.Join, m.Sync = time.Time{}, time.Time{}
	resp := group.ConsumerHeartbeatResponse{
		MemberID:          m.ID,
		MemberEpoch:       m.Epoch,
		HeartbeatInterval: g.Config.HeartbeatInterval,
	}
	full := req.RebalanceTimeout >= 0 && (req.SubscribedTopics != nil || req.SubscribedRegex != nil) && req.Owned != nil
	if req.MemberEpoch == group.JoinEpoch || full || !had.Equal(m.Assigned) {
		resp.HasAssignment, resp.Assignment = true, m.Assigned.Assignment().List()
	}
	if mayMatch {
		g.refreshRegexes(req.Hidden)
	}
	return resp, nil
}

// updatedMetadata returns m's metadata updated by req.
func updatedMetadata(m *member, req group.ConsumerHeartbeatRequest) memberValue {
	v := m.memberValue
	v.clientID = req.Client.ID
	v.clientHost = req.Client.Host
	v.classic = nil
	if req.MemberEpoch == group.JoinEpoch {
		// A join has the whole subscription. A static member that inherited more would get partitions that it never reads.
		v.topics, v.regex = nil, nil
	}
	if req.InstanceID != "" {
		v.instance = &req.InstanceID
	}
	if req.RackID != nil {
		v.rack = req.RackID
	}
	if req.RebalanceTimeout >= 0 {
		v.rebalanceTimeout = req.RebalanceTimeout
	}
	if req.Assignor != nil {
		v.assignor = req.Assignor
	}
	if req.SubscribedTopics != nil {
		v.topics = sortedUniqueNames(req.SubscribedTopics)
	}
	if req.SubscribedRegex != nil {
		v.regex = req.SubscribedRegex
	} else if v.regex == nil {
		v.regex = new(string)
	}
	return v
}

// sortedUniqueNames returns names sorted and without duplicates.
func sortedUniqueNames(names []string) []string {
	names = slices.Sorted(slices.Values(names))
	return slices.Compact(names)
}

func (v memberValue) equal(w memberValue) bool {
	same := func(a, b *string) bool { return a == b || (a != nil && b != nil && *a == *b) }
	sameIdentity := same(v.instance, w.instance) && v.clientID == w.clientID
	sameLocation := same(v.rack, w.rack) && v.clientHost == w.clientHost
	sameSettings := same(v.assignor, w.assignor) && v.rebalanceTimeout == w.rebalanceTimeout
	sameSubscription := same(v.regex, w.regex) && slices.Equal(v.topics, w.topics)
	return sameIdentity && sameLocation && sameSettings && sameSubscription && v.classic.equal(w.classic)
}

// clone returns a deep copy that shares no memory with the request's buffer.
func (v memberValue) clone() memberValue {
	own := func(s *string) *string {
		if s == nil {
			return nil
		}
		c := strings.Clone(*s)
		return &c
	}
	v.instance = own(v.instance)
	v.rack = own(v.rack)
	v.regex = own(v.regex)
	v.assignor = own(v.assignor)
	v.clientID, v.clientHost = strings.Clone(v.clientID), strings.Clone(v.clientHost)
	v.topics = slices.Clone(v.topics)
	for i, topic := range v.topics {
		v.topics[i] = strings.Clone(topic)
	}
	if v.classic != nil {
		c := classicMember{sessionTimeout: v.classic.sessionTimeout}
		for _, p := range v.classic.protocols {
			c.protocols = append(c.protocols, group.Protocol{Name: strings.Clone(p.Name), Metadata: bytes.Clone(p.Metadata)})
		}
		v.classic = &c
	}
	return v
}

func (c *classicMember) equal(d *classicMember) bool {
	if c == nil || d == nil {
		return c == d
	}
	return c.sessionTimeout == d.sessionTimeout &&
		slices.EqualFunc(c.protocols, d.protocols, func(a, b group.Protocol) bool {
			return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
		})
}

// replaceStaticMember gives a static member's target and partitions to a new member id.
func (g *groupUpdate) replaceStaticMember(old *member, id string) *member {
	return g.ReplaceStaticMember(g.putRecord, old, id, old.memberValue)
}

// updateMember records a member's settings and subscription, and bumps the group epoch if the change affects the target
// assignment. A new regex bumps the epoch only once it is resolved.
func (g *groupUpdate) updateMember(
	m *member, metadata memberValue, clientReason string,
) (_ *member, subscriptionChanged bool) {
	old := m.memberValue
	changed := false
	first := g.Empty()
	isNew := g.Members[m.ID] == nil
	if isNew || !metadata.equal(old) {
		assignor := g.preferredAssignor(g.Config)
		g.putRecord(recordMemberMetadata, m.ID, metadata.clone())
		m = g.Members[m.ID]
		changed = assignor != g.preferredAssignor(g.Config)
	}
	newNames := !slices.Equal(old.topics, metadata.topics)
	newRegex := group.EmptyIfNil(old.regex) != group.EmptyIfNil(metadata.regex)
	_, matched := g.regexes[group.EmptyIfNil(metadata.regex)]
	g.dropRegex(group.EmptyIfNil(old.regex))
	newTopics := newNames || (newRegex && (matched || group.EmptyIfNil(metadata.regex) == ""))
	switch {
	case !changed && !newTopics:
		g.bumpEpoch()
	case isNew:
		g.bumpEpoch(m.cause(group.MemberJoined, clientReason))
	case newTopics:
		g.bumpEpoch(m.cause(group.SubscriptionChanged, clientReason))
	default:
		g.bumpEpoch(m.cause(group.MemberChanged, clientReason))
	}
	if first && g.Epoch == roster.FirstEpoch {
		// Write the group's metadata record, because the coordinator looks up stored groups by it.
		g.putRecord(recordGroupMetadata, "", groupValue{Epoch: g.Epoch, Hash: g.Hash})
	}
	return m, newNames || newRegex
}

// bumpEpoch raises the group epoch if there are causes, or if the subscribed topics have changed during this epoch.
func (g *groupUpdate) bumpEpoch(causes ...group.RebalanceCause) {
	before := g.Epoch
	if g.BumpEpoch(g.putRecord, len(causes) > 0, g.Topics, g.topicNames()) && g.partitionsRecord {
		g.putRecord(recordPartitionMetadata, "", nil)
	}
	if g.Epoch != before {
		g.fx.AddEpochCauses(causes, group.TopicsChanged)
	}
}

// updateTargetAssignment computes a new target assignment if the group epoch is ahead of it and the
// assignment interval has passed.
func (g *groupUpdate) updateTargetAssignment() {
	if !g.NeedsNewTargetAssignment(g.now, g.Config.AssignmentInterval) {
		return
	}
	ids := slices.Sorted(maps.Keys(g.Members))
	topics := roster.CacheTopics(g.Topics)
	subscribers := make([]subscriber, len(ids))
	partitions := map[cluster.TopicID]int32{}
	for i, id := range ids {
		m := g.Members[id]
		s := subscriber{id: id, instance: m.instanceID(), current: g.Targets[id]}
		if i > 0 && m.sameSubscription(g.Members[ids[i-1]]) {
			s.topics = subscribers[i-1].topics
		} else {
			s.topics = g.subscription(topics, m)
		}
		for _, topic := range s.topics {
			t, _ := topics.TopicByID(topic)
			partitions[topic] = t.Partitions
		}
		subscribers[i] = s
	}
	g.SetTargetAssignments(g.putRecord, g.now, ids, assign(g.preferredAssignor(g.Config), subscribers, partitions))
}

// reconcile moves a member towards its target assignment. owned lists the partitions that the member says it owns.
func (g *groupUpdate) reconcile(m *member, owned []group.TopicPartitions, subscriptionChanged bool) {
	var topics roster.Topics // made on first use: most heartbeats need none
	reads := func(topic cluster.TopicID) bool {
		if topics == nil {
			topics = roster.CacheTopics(g.Topics)
		}
		return g.subscribesTo(topics, m, topic)
	}
	if g.Reconcile(g.putRecord, m, owned, subscriptionChanged, reads) {
		g.startRevocationTimer(g.now, m)
	}
}
