package consumer

import (
	"slices"

	"strandline/broker/group"
	"strandline/broker/group/roster"
)

// Description is a group as ConsumerGroupDescribe shows it.
type Description struct {
	State           group.State
	Epoch           int32
	AssignmentEpoch int32
	Assignor        string
	// Members in the order of their ids.
	Members []MemberDescription
}

// MemberDescription is a member of a Description.
type MemberDescription struct {
	MemberID string
	// InstanceID and RackID are "" where the member has none.
	InstanceID, RackID string
	// Epoch is that of its assignment, or group.LeaveStaticEpoch of a static
	// member that is away.
	Epoch            int32
	Client           group.Client
	SubscribedTopics []string
	SubscribedRegex  string
	// Assigned is the current assignment, including pending revocations. Target is
	// the target assignment. Both omit deleted topics.
	Assigned, Target []NamedPartitions
	// Classic: the member speaks the classic protocol (version 1 tells).
	Classic bool
}

// NamedPartitions are partitions of a topic, in order.
type NamedPartitions = roster.NamedPartitions

// Describe shows the group.
func (g *Group) Describe(env Env) Description {
	d := Description{State: g.State(), Epoch: g.Epoch, AssignmentEpoch: g.Target.Epoch, Assignor: g.preferred(env.Config)}
	for _, id := range sortedKeys(g.Members) {
		m := g.Members[id]
		has := holding{}
		has.AddAll(m.Assigned)
		has.AddAll(m.Revoking)
		d.Members = append(d.Members, MemberDescription{
			MemberID: id, InstanceID: m.instanceID(), RackID: text(m.rack), Epoch: m.Epoch,
			Client:           group.Client{ID: m.clientID, Host: m.clientHost},
			SubscribedTopics: slices.Clone(m.topics), SubscribedRegex: m.expression(),
			Assigned: roster.Named(env.Topics, has.Assignment()), Target: roster.Named(env.Topics, g.Targets[id]), Classic: m.speaksClassic(),
		})
	}
	return d
}
