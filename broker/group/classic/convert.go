package classic

import (
	"fmt"
	"time"

	"strandline/broker/group"
	"strandline/internal/errkind"
)

// Member carries a member through a migration between the classic and KIP-848 protocols.
// Its slices are shared and read-only.
type Member struct {
	MemberID         string
	InstanceID       string
	Client           group.Client
	RebalanceTimeout time.Duration
	SessionTimeout   time.Duration
	// Protocols are in order of preference.
	Protocols  []group.Protocol
	Assignment []byte
}

// Metadata returns the member's metadata for a protocol, or nil if it does not support it.
func (m Member) Metadata(protocol string) []byte {
	return (&member{protocols: m.Protocols}).metadata(protocol)
}

// Members are the members, in the order in which they joined.
func (g *Group) Members() []Member {
	list := make([]Member, 0, len(g.members))
	for _, m := range g.members {
		list = append(list, Member{
			MemberID:         m.id,
			InstanceID:       m.instance,
			Client:           m.client,
			RebalanceTimeout: m.rebalanceTimeout,
			SessionTimeout:   m.sessionTimeout,
			Protocols:        m.protocols,
			Assignment:       m.assignment,
		})
	}
	return list
}

// CheckUpgradeToConsumerGroup reports whether the group can become a KIP-848 one of at most maxSize members: it must
// be empty or have the consumer protocol type. The error is ErrGroupIDNotFound.
func (g *Group) CheckUpgradeToConsumerGroup(maxSize int) error {
	switch {
	case g.state == group.Dead:
		return errkind.Errorf(group.ErrGroupIDNotFound, "Group %s not found.", g.id)
	case g.state == group.Empty:
		return nil
	case g.protocolType != group.ConsumerProtocol:
		return errkind.Errorf(group.ErrGroupIDNotFound,
			"Classic group %s cannot become a consumer group, because its members are not consumers.", g.id)
	case len(g.members) > maxSize:
		return errkind.Errorf(group.ErrGroupIDNotFound,
			"Classic group %s cannot become a consumer group: it has %d members, and group.consumer.max.size is %d.",
			g.id, len(g.members), maxSize)
	}
	return nil
}

// Upgrade marks the classic group as dead when a KIP-848 group replaces it. It deletes the group's record, and tells
// waiting members to rejoin with ErrRebalanceInProgress.
func (g *Group) Upgrade(now time.Time) group.Effects {
	ev := &eventEffects{now: now}
	for _, m := range g.members {
		g.answerJoin(ev, m, group.Reply{Err: group.ErrRebalanceInProgress, Join: &group.JoinResponse{MemberID: m.id}})
		g.answerSync(ev, m, group.Reply{Err: group.ErrRebalanceInProgress})
		g.sessions.cancel(m.session)
	}
	g.clearPendingSyncs()
	g.join = joinTimer{}
	ev.Effects.Append(g.markDead(now))
	return ev.Effects
}

// DowngradeFromConsumerGroup builds the Stable classic group that a KIP-848 group becomes, with its epoch
// as generation. Once the members have agreed on a protocol, assign returns each member's
// assignment. The caller appends Record, and calls Rebalance if the members must rejoin.
// Errors: ErrInconsistentProtocol, those of assign.
func DowngradeFromConsumerGroup(
	cfg Config,
	id string,
	now time.Time,
	generation int32,
	members []Member,
	assign func(m Member, protocol string) ([]byte, error),
) (*Group, error) {
	g := New(cfg, id, now)
	for _, o := range members {
		m := &member{
			id:               o.MemberID,
			instance:         o.InstanceID,
			client:           o.Client,
			rebalanceTimeout: o.RebalanceTimeout,
			sessionTimeout:   o.SessionTimeout,
			protocols:        o.Protocols,
		}
		g.add(m, group.ConsumerProtocol)
		g.renewSession(now, m, m.sessionTimeout)
	}
	if g.protocol = g.selectProtocol(); g.protocol == "" {
		return nil, fmt.Errorf("group %q: %w", id, group.ErrInconsistentProtocol)
	}
	for i, o := range members {
		assignment, err := assign(o, g.protocol)
		if err != nil {
			return nil, fmt.Errorf("group %q, member %q: %w", id, o.MemberID, err)
		}
		g.members[i].assignment = assignment
	}
	g.generation = generation
	g.transition(now, group.Stable)
	g.updateSubscribedTopics()
	g.stored = new(g.snapshot())
	g.watch.on = true
	return g, nil
}

// Rebalance makes all members rejoin. The caller reports the cause.
func (g *Group) Rebalance(now time.Time) group.Effects {
	ev := &eventEffects{now: now}
	if len(g.members) > 0 && g.state != group.Dead {
		g.rebalance(ev)
	}
	return ev.Effects
}
