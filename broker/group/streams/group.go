package streams

import (
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"strandline/broker/group"
	"strandline/broker/group/roster"
)

// ProtocolType is the protocol type under which Streams groups are listed.
const ProtocolType = "streams"

// Env holds the settings and topic metadata that a group needs to handle a request or timer.
type Env struct {
	Config Config
	Topics roster.Topics
}

// Group is one Streams group. The zero value is not usable: see New and Load.
type Group struct {
	roster.Roster[*member]

	// State stored in records.

	// topology is nil until the first member has joined.
	topology       *Topology
	validatedEpoch int32

	// State derived from the records and the topics.

	names subtopologyIDs
	// inputs maps each input topic name to the synthetic topic id that represents its subtopology's active tasks in the
	// roster.
	inputs map[string]taskTopicID
	// layout and topicsHash are cached. layoutVersion is the Topics.Version they are valid for, or -1 before the first
	// use.
	layout        layout
	topicsHash    uint64
	layoutVersion int64
	// endpoints is a cache. If it is nil, it and endpointEpoch must be recomputed.
	endpoints     []EndpointPartitions
	endpointEpoch int32

	// In-memory state that is not stored in records.

	// initialDelayEnd is when the initial rebalance delay ends.
	initialDelayEnd time.Time
	// shutdownBy is the id of the member that requested the application's shutdown, or "".
	shutdownBy string
}

// member is a member of a Group.
type member struct {
	roster.Member
	memberValue
	// offsets and endOffsets are the changelog offsets that the member last reported. They are not persisted.
	offsets, endOffsets []TaskOffset
}

func (m *member) cause(kind group.RebalanceKind) group.RebalanceCause {
	return group.RebalanceCause{Kind: kind, MemberID: m.ID, Client: m.client}
}

// New makes a group that has no record yet.
func New(id string) *Group {
	return &Group{
		validatedEpoch: topologyNotValidated,
		layoutVersion:  -1,
		Roster: roster.New(id, recordTypes, func(id string) *member {
			return &member{Member: roster.NewMember(id)}
		}),
	}
}

// Load rebuilds a group from its records: the latest of each key, in any order. Every member gets a
// full session timeout. Errors: group.ErrMalformedRecord and group.ErrUnknownRecord.
func Load(now time.Time, c Config, id string, records []group.Record) (*Group, error) {
	g := New(id)
	if err := g.Replay(records, g.names.decodeRecordValue, g.apply); err != nil {
		return nil, err
	}
	if g.topology == nil || g.topology.check() != nil {
		return nil, fmt.Errorf("%w: group %q has no valid topology", group.ErrMalformedRecord, id)
	}
	for _, m := range g.Members {
		m.Session = g.ArmDeadline(now.Add(c.SessionTimeout))
		g.StartRevocationTimer(now, m)
	}
	return g, nil
}

// apply applies a record; a nil v is a tombstone. No other code changes the stored state.
func (g *Group) apply(k group.RecordType, name string, v roster.RecordValue) {
	g.endpoints = nil
	switch v := v.(type) {
	case groupValue:
		g.validatedEpoch = v.validated
		g.Apply(k, name, v.epoch)
	case memberValue:
		m := g.Member(name)
		m.memberValue = v
		g.SetMemberInfo(m, group.EmptyIfNil(v.instance), v.rebalanceTimeout)
	case Topology:
		g.topology, g.inputs = &v, map[string]taskTopicID{}
		for _, s := range v.Subtopologies {
			id := g.names.add(s.ID, active)
			for _, topic := range s.Inputs() {
				g.inputs[topic] = id
			}
		}
	default:
		g.Apply(k, name, v)
	}
}

// groupUpdate holds the group, settings and time for handling one request or timer, and collects the effects.
type groupUpdate struct {
	*Group
	Env
	now time.Time
	fx  group.Effects
}

// putRecord appends a record and applies it; see roster.PutRecord.
func (g *groupUpdate) putRecord(k group.RecordType, name string, v roster.RecordValue) {
	g.fx.Records = append(g.fx.Records, g.Record(k, name, g.names.withStreamsSchema(v)))
	g.apply(k, name, v)
}

// updateTopologyLayout recomputes the topology's task and partition counts if the topics have changed.
func (g *Group) updateTopologyLayout(topics roster.Topics) {
	if g.layoutVersion == topics.Version() {
		return
	}
	topics = roster.CacheTopics(topics)
	if hash := roster.HashTopics(topics, slices.Values(g.topology.Topics())); g.layoutVersion < 0 ||
		hash != g.topicsHash {
		g.topicsHash, g.endpoints = hash, nil
		g.layout = g.topology.computeLayout(func(name string) int32 {
			t, _ := topics.Topic(name)
			return t.Partitions
		})
	}
	g.layoutVersion = topics.Version()
}

// bumpEpoch raises the group epoch if there are causes, or if the topics or the assignor's settings have changed
// during this epoch. The stored hash covers both.
func (g *groupUpdate) bumpEpoch(causes ...group.RebalanceCause) {
	g.updateTopologyLayout(g.Topics)
	v := groupValue{
		roster.Epoch{Epoch: g.Epoch + 1, Hash: g.topicsHash + hashOf(g.Config.Standbys, g.Config.ZoneTags)},
		topologyNotValidated,
	}
	if g.layout.problem == nil {
		v.validated = g.topology.Epoch
	}
	if len(causes) > 0 || v.epoch.Hash != g.Hash {
		g.putRecord(recordTypes.Group, "", v)
		g.fx.AddEpochCauses(causes, group.StreamsInputChanged)
	}
}

// hashOf hashes the printed form of values, which must not contain pointers.
func hashOf(values ...any) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(fmt.Append(nil, values...))
	return h.Sum64()
}

// State returns the group's current state. It depends only on the records.
func (g *Group) State() group.State {
	if !g.Empty() && g.validatedEpoch == topologyNotValidated {
		return group.NotReady
	}
	return g.Roster.State()
}

// Listing is the group as ListGroups shows it.
func (g *Group) Listing() group.Listing {
	return group.Listing{GroupID: g.ID(), ProtocolType: ProtocolType, State: g.State(), Type: group.Streams}
}

// Describe returns the group's description for StreamsGroupDescribe.
func (g *Group) Describe(topics roster.Topics) Description {
	d := Description{State: g.State(), Epoch: g.Epoch, AssignmentEpoch: g.Target.Epoch, Topology: *g.topology}
	g.updateTopologyLayout(topics)
	if g.layout.problem == nil {
		d.Topology.Subtopologies = slices.Clone(d.Topology.Subtopologies)
		for i := range d.Topology.Subtopologies {
			s := &d.Topology.Subtopologies[i]
			s.Repartitions, s.Changelogs = g.layout.withPartitionCounts(s.Repartitions),
				g.layout.withPartitionCounts(s.Changelogs)
		}
	}
	for _, id := range g.MemberIDs() {
		m := g.Members[id]
		d.Members = append(d.Members, MemberDescription{
			MemberID:      id,
			InstanceID:    m.memberValue.instance,
			RackID:        m.rack,
			Epoch:         m.Epoch,
			TopologyEpoch: m.topologyEpoch,
			Client:        m.client,
			ProcessID:     m.process,
			Endpoint:      m.endpoint,
			Tags:          m.tags,
			Offsets:       m.offsets,
			EndOffsets:    m.endOffsets,
			Assigned:      g.names.partitionsToTasks(m.Assigned.Assignment()),
			Target:        g.names.partitionsToTasks(g.Targets[id]),
		})
	}
	return d
}

// Tick removes members whose sessions have expired, or that did not revoke tasks in time.
func (g *Group) Tick(now time.Time, env Env) group.Effects {
	e := &groupUpdate{Group: g, Env: env, now: now}
	g.ExpireMembers(now, func(gone ...*member) {
		var causes []group.RebalanceCause
		for _, m := range gone {
			causes = append(causes, m.cause(m.ExpiryKind(now)))
		}
		e.removeMembers(gone, causes...)
	})
	return e.fx
}

// removeMembers removes members, and begins a new epoch.
func (g *groupUpdate) removeMembers(gone []*member, causes ...group.RebalanceCause) {
	for _, m := range gone {
		g.DeleteMember(g.putRecord, m)
	}
	g.bumpEpoch(causes...)
	if g.Empty() {
		g.shutdownBy = ""
		g.putRecord(recordTypes.Target, "", roster.Target{Epoch: g.Epoch})
	}
}

// Delete deletes the group's records; the group is unusable afterwards. The caller deletes
// its offsets. Errors: those of CheckDelete.
func (g *Group) Delete() (group.Effects, error) {
	if err := g.CheckDelete(); err != nil {
		return group.Effects{}, err
	}
	e := &groupUpdate{Group: g}
	g.WriteTombstones(e.putRecord)
	e.putRecord(group.StreamsTopologyRecord, "", nil)
	e.putRecord(recordTypes.Group, "", nil)
	return e.fx, nil
}

var _ group.OffsetRules = (*Group)(nil)

// CheckCommit returns nil if the group accepts an offset commit. A commit with an older member epoch may still be
// accepted for the input partitions of the member's active tasks; see roster.Roster.CheckMemberOffsetCommit.
func (g *Group) CheckCommit(req group.CommitRequest) error {
	if m := g.Members[req.MemberID]; m != nil && req.Generation < m.Epoch {
		req.Partitions = slices.Clone(req.Partitions)
		for i, p := range req.Partitions {
			req.Partitions[i].TopicID = g.inputs[p.Topic]
		}
	}
	return g.CheckMemberOffsetCommit(req, false)
}

// CheckOffsetDelete always allows the request. Offsets of topics in use are refused separately.
func (g *Group) CheckOffsetDelete() error { return nil }

// Subscribed reports whether the group has members, and its topology reads the topic.
func (g *Group) Subscribed(topic string) bool { return !g.Empty() && !g.inputs[topic].IsZero() }

// OffsetsMayExpire implements group.OffsetRules. They may not while an assignment is pending.
func (g *Group) OffsetsMayExpire() bool {
	state := g.State()
	return state == group.Empty || state == group.Stable
}
