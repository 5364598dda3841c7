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
}

// Listing is a group as ListGroups shows it.
type Listing struct {
	GroupID string
	// ProtocolType is "" for a group that only ever committed offsets.
	ProtocolType string
	State        State
	Type         Type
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
