package membership

import (
	"encoding/json"
	"iter"
	"maps"
	"slices"
	"strings"
	"unique"
)

// PrincipalPrefix begins the principal of a group.
const PrincipalPrefix = "Group:"

// Name is a group's name, stored once for all logins and ACLs. Looking it up hashes only a pointer.
type Name = unique.Handle[string]

// GroupOf returns the group that an ACL's principal names. Group:* names none, even if a provider has a group "*".
func GroupOf(principal string) (Name, bool) {
	name, ok := strings.CutPrefix(principal, PrincipalPrefix)
	if !ok || name == "" || name == "*" {
		return Name{}, false
	}
	return unique.Make(name), true
}

// Groups is the set of a login's groups. Nil is the empty set. A set never changes, so a cache of rights notices a
// new login by comparing pointers (G5). In JSON it is a list of names.
type Groups struct {
	names map[Name]struct{}
}

// Of returns the set of these groups, or nil if there are none.
func Of(names ...string) *Groups {
	if len(names) == 0 {
		return nil
	}
	return &Groups{names: setOf(names)}
}

func setOf(names []string) map[Name]struct{} {
	set := make(map[Name]struct{}, len(names))
	for _, name := range names {
		set[unique.Make(name)] = struct{}{}
	}
	return set
}

func (g *Groups) set() map[Name]struct{} {
	if g == nil {
		return nil
	}
	return g.names
}

// Has reports whether the set has exactly this name.
func (g *Groups) Has(name Name) bool {
	_, ok := g.set()[name]
	return ok
}

// Equal reports whether both sets have the same names.
func (g *Groups) Equal(other *Groups) bool { return g == other || maps.Equal(g.set(), other.set()) }

// All yields the names in no order.
func (g *Groups) All() iter.Seq[Name] { return maps.Keys(g.set()) }

// Names returns a sorted copy of the names.
func (g *Groups) Names() []string {
	var names []string
	for name := range g.All() {
		names = append(names, name.Value())
	}
	slices.Sort(names)
	return names
}

// MarshalJSON writes the sorted names.
func (g *Groups) MarshalJSON() ([]byte, error) { return json.Marshal(g.Names()) }

// UnmarshalJSON fills a new set. It must not be called on one that is in use.
func (g *Groups) UnmarshalJSON(data []byte) error {
	var names []string
	err := json.Unmarshal(data, &names)
	g.names = setOf(names)
	return err
}
