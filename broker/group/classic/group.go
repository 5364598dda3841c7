package classic

import (
	"time"

	"strandline/broker/group"
)

// Config holds the broker's settings for classic groups.
type Config struct {
	// InitialRebalanceDelay is how long a previously empty group waits for more members before its first rebalance
	// (group.initial.rebalance.delay.ms).
	InitialRebalanceDelay time.Duration
	// MinSessionTimeout and MaxSessionTimeout bound a member's session timeout
	// (group.min.session.timeout.ms, group.max.session.timeout.ms).
	MinSessionTimeout time.Duration
	MaxSessionTimeout time.Duration
	// MaxSize is how many members a group may have (group.max.size).
	MaxSize int
	Offsets group.OffsetConfig
	// Topics returns the cluster's current topics.
	Topics func() Topics
	// RebalancesOnGrowth makes a group rebalance when a subscribed topic gets more partitions
	// (group.added.partitions.from.start).
	RebalancesOnGrowth bool
}

// newMemberJoinTimeout limits how long a new member's JoinGroup may wait. The member cannot send heartbeats yet, so
// only this timeout removes it if it has died.
const newMemberJoinTimeout = 5 * time.Minute

// minJoinRetryInterval is the shortest join timer, so that a group with a rebalance timeout of 0
// does not spin.
const minJoinRetryInterval = time.Second

// Group is the state machine of one classic group.
type Group struct {
	cfg Config
	id  string

	state    group.State
	previous group.State
	// stateTime is when the group entered its state; zero if its record's version lacks that time.
	stateTime time.Time

	// protocolType is "" in a simple group, which is one that has never had members.
	protocolType string
	protocol     string
	leader       string
	generation   int32

	// members are in the order in which they joined.
	members []*member
	byID    map[string]*member
	static  map[string]*member // by instance id
	// pending holds the sessions of clients that were assigned a member id but have not rejoined with it yet (KIP-394).
	pending map[string]*session
	// supporters maps each protocol name to the number of members that support it.
	supporters map[string]int
	joining    int // number of members with a waiting JoinGroup
	unsynced   int // members that have joined and not synced

	topics      map[string]struct{} // the members' subscriptions
	topicsKnown bool
	watch       partitionWatch

	newMember bool // a member joined during the initial rebalance delay
	// stored is the group's record in the log, or nil if it has none. It falls behind the group during a rebalance.
	stored *group.Metadata

	sessions     sessionHeap
	join         joinTimer
	syncDeadline time.Time
}

// New returns an empty group that has no record in the log yet. The group accepts a first join or a non-member's offset
// commit, and rejects clients that claim to be members.
func New(cfg Config, id string, now time.Time) *Group {
	return &Group{
		cfg:        cfg,
		id:         id,
		state:      group.Empty,
		previous:   group.Dead,
		stateTime:  time.UnixMilli(cfg.Offsets.StampAt(now).UnixMilli()),
		byID:       map[string]*member{},
		static:     map[string]*member{},
		pending:    map[string]*session{},
		supporters: map[string]int{},
	}
}

// ID is the group's id.
func (g *Group) ID() string { return g.id }

// State is the state of the group.
func (g *Group) State() group.State { return g.state }

// Generation returns the generation id, which is 0 before the first rebalance.
func (g *Group) Generation() int32 { return g.generation }

// Protocol is the protocol of this generation, or "".
func (g *Group) Protocol() string { return g.protocol }

// Idle reports whether the group can be evicted from memory because Load would restore its whole state. Evicting a
// group that has no record deletes it.
func (g *Group) Idle() bool {
	return g.state == group.Dead || (g.state == group.Empty && len(g.pending) == 0)
}

// WaitingRequests returns the tokens of the joins and syncs that have no response yet.
func (g *Group) WaitingRequests() []group.RequestToken {
	var tokens []group.RequestToken
	for _, m := range g.members {
		for _, w := range []waitingRequest{m.join, m.sync} {
			if w.waits {
				tokens = append(tokens, w.token)
			}
		}
	}
	return tokens
}

// Listing is the group as ListGroups shows it.
func (g *Group) Listing() group.Listing {
	return group.Listing{GroupID: g.id, ProtocolType: g.protocolType, State: g.state, Type: group.Classic}
}

// Describe is the group as DescribeGroups shows it.
func (g *Group) Describe() group.Description {
	d := group.Description{State: g.state, ProtocolType: g.protocolType}
	if g.state == group.Stable {
		d.Protocol = g.protocol
	}
	for _, m := range g.members {
		shown := group.MemberDescription{MemberID: m.id, InstanceID: m.instance, Client: m.client, Assignment: m.assignment}
		if g.state == group.Stable {
			shown.Metadata = m.metadata(g.protocol)
		}
		d.Members = append(d.Members, shown)
	}
	return d
}

// transition changes the group's state. It truncates the time to milliseconds, as the log does.
func (g *Group) transition(now time.Time, to group.State) {
	g.previous = g.state
	g.state = to
	g.stateTime = time.UnixMilli(g.cfg.Offsets.StampAt(now).UnixMilli())
}

// eventEffects holds the current time and collects the records and replies produced while the group handles one request
// or timer.
type eventEffects struct {
	now time.Time
	group.Effects
}

func (e *eventEffects) record(r group.Record) { e.Records = append(e.Records, r) }
func (e *eventEffects) reply(r group.Reply)   { e.Replies = append(e.Replies, r) }

// refuseJoin answers a join with an error.
func (e *eventEffects) refuseJoin(token group.RequestToken, memberID string, err error) {
	e.reply(group.Reply{Token: token, Err: err, Join: &group.JoinResponse{MemberID: memberID}})
}
