package group

import (
	"slices"
	"strings"
)

// ListFilter selects groups; an empty list selects all. States and types are compared
// without regard to case; an unknown name matches no group.
type ListFilter struct {
	States []State
	Types  []Type
	// Topic selects nothing. If it is set, each Listing says in Use what its group has to do with that topic.
	Topic string
}

// Listing is a group as ListGroups shows it.
type Listing struct {
	GroupID string
	// ProtocolType is "" for a group that only ever committed offsets.
	ProtocolType string
	State        State
	Type         Type
	Use          TopicUse
}

// TopicUse says what a group has to do with a topic.
type TopicUse int8

// The uses of a topic, from the least to the most certain.
const (
	// NoUse: the group has neither offsets nor assignments in the topic.
	NoUse TopicUse = iota
	// PossibleUse: only the group's description and offsets can tell.
	PossibleUse
	// HasOffsets: the group has committed offsets or queues in the topic.
	HasOffsets
)

// UseByMembers tells from a group's state and subscription whether its members may be assigned a topic. In a rebalance,
// they can hold partitions to which they no longer subscribe.
func UseByMembers(state State, subscribed bool) TopicUse {
	if state == Empty || (state == Stable && !subscribed) {
		return NoUse
	}
	return PossibleUse
}

// Selects reports whether the filter selects the group.
func (f ListFilter) Selects(l Listing) bool {
	return (len(f.States) == 0 || slices.Contains(f.States, l.State)) &&
		(len(f.Types) == 0 || slices.Contains(f.Types, l.Type))
}

// ParseState parses a group state name, ignoring case. An unknown name is returned unchanged and matches no group.
func ParseState(name string) State {
	for _, s := range []State{
		Empty, PreparingRebalance, CompletingRebalance, Assigning, Reconciling, Stable, NotReady, Dead,
	} {
		if strings.EqualFold(string(s), name) {
			return s
		}
	}
	return State(name)
}

// ParseType parses a group type name, ignoring case. An unknown name is returned unchanged and matches no group.
func ParseType(name string) Type {
	for _, t := range []Type{Classic, Consumer, Share, Streams} {
		if strings.EqualFold(string(t), name) {
			return t
		}
	}
	return Type(name)
}
