package consumer

import (
	"maps"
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
	// InstanceID and RackID are "" if the member has none.
	InstanceID, RackID string
	// Epoch is the member epoch, or group.LeaveStaticEpoch for a static member that has left temporarily.
	Epoch            int32
	Client           group.Client
	SubscribedTopics []string
	SubscribedRegex  string
	// Assigned is the current assignment, including pending revocations. Target is
	// the target assignment. Both omit deleted topics.
	Assigned, Target []NamedPartitions
	// Classic is true if the member uses the classic protocol. It is sent in response versions 1 and later.
	Classic bool
}

// NamedPartitions are partitions of a topic, in order.
type NamedPartitions = roster.NamedPartitions

// Describe returns the group's description for ConsumerGroupDescribe.
func (g *Group) Describe(env Env) Description {
	d := Description{
		State:           g.State(),
		Epoch:           g.Epoch,
		AssignmentEpoch: g.Target.Epoch,
		Assignor:        g.preferredAssignor(env.Config),
	}
	for _, id := range slices.Sorted(maps.Keys(g.Members)) {
		m := g.Members[id]
		has := partitionEpochs{}
		has.AddAll(m.Assigned)
		has.AddAll(m.Revoking)
		d.Members = append(d.Members, MemberDescription{
			MemberID:         id,
			InstanceID:       m.instanceID(),
			RackID:           group.EmptyIfNil(m.rack),
			Epoch:            m.Epoch,
			Client:           group.Client{ID: m.clientID, Host: m.clientHost},
			SubscribedTopics: slices.Clone(m.topics),
			SubscribedRegex:  m.subscribedRegex(),
			Assigned:         roster.WithTopicNames(env.Topics, has.Assignment()),
			Target:           roster.WithTopicNames(env.Topics, g.Targets[id]),
			Classic:          m.speaksClassic(),
		})
	}
	return d
}
