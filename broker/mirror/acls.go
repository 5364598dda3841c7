package mirror

import (
	"slices"

	"strandline/internal/finding"
	"strandline/metadata/access"
)

// ACLScope is what decides which of the source's ACLs a mirror copies. Its lists of topics are sorted.
type ACLScope struct {
	Selection Selection
	Mirrored  []string // the mirror's topics, including those about to be created
	Promoted  []string
	Foreign   []string              // this cluster's other topics, except internal ones
	Copied    []access.ACL          // the ACLs that the mirror has added
	Local     []access.ACL          // all ACLs of this cluster
	Exists    func(access.ACL) bool // whether this cluster has an ACL
}

// ACLPlan lists the changes that make the copied ACLs follow the source.
type ACLPlan struct {
	Add    []access.ACL
	Remove []access.ACL
	Notes  []finding.Finding
}

// Plan compares a complete list of the source's ACLs with this cluster's.
func (s ACLScope) Plan(source []access.ACL) (plan ACLPlan) {
	copied, wanted := map[access.ACL]bool{}, map[access.ACL]bool{}
	for _, a := range s.Copied {
		copied[a] = true
	}
	want := func(a access.ACL) {
		if !wanted[a] && !s.Exists(a) && !s.onPromotedTopic(a) {
			plan.Add = append(plan.Add, a)
		}
		wanted[a] = true
	}
	note := func(code finding.Code, format string, args ...any) {
		plan.Notes = append(plan.Notes, Finding(code, format, args...))
	}
	for _, a := range source {
		switch foreign := coveredTopics(a, s.Foreign); {
		case copied[a] && len(foreign) > 0: // removing it would lock out the clients that have moved
			want(a)
			note("acl-matches-local-topic", "the copied ACL (%s) also matches topic %s, which is not from this mirror",
				a, foreign[0])
		case a.Resource == access.Group, a.Resource == access.TransactionalID, s.Exists(a):
			want(a)
		case a.Resource != access.Topic:
			note("acl-is-not-copied", "the ACL (%s) is not copied; add it by hand if it is needed here", a)
		case len(foreign) > 0 && a.Permission == access.Deny: // without it, the copied ACLs would allow too much
			note("acl-is-not-copied",
				"the ACL (%s) also matches topic %s, which is not from this mirror, so it is applied only to mirror topics",
				a, foreign[0])
			for _, topic := range coveredTopics(a, s.Mirrored) {
				a.Pattern, a.Name = access.Literal, topic
				want(a)
			}
		case len(foreign) > 0:
			note("acl-is-not-copied",
				"the ACL (%s) is not copied, because it also matches topic %s, which is not from this mirror", a, foreign[0])
		case !namesOneTopic(a), s.Selection.Topic(a.Name), len(coveredTopics(a, s.Mirrored)) > 0:
			want(a)
		}
	}
	for _, a := range s.Local {
		if a.Permission == access.Allow && !wanted[a] && !copied[a] && len(coveredTopics(a, s.Mirrored)) > 0 {
			note("acl-is-only-here",
				"the source lacks the ACL (%s); the mirror did not add it, so revoke it by hand if it is outdated", a)
		}
	}
	plan.Remove = slices.DeleteFunc(slices.Clone(s.Copied), func(a access.ACL) bool {
		return wanted[a] || s.onPromotedTopic(a)
	})
	return plan
}

// onPromotedTopic reports whether a names a promoted topic. The source no longer decides about such ACLs.
func (s ACLScope) onPromotedTopic(a access.ACL) bool {
	return namesOneTopic(a) && len(coveredTopics(a, s.Promoted)) > 0
}

func namesOneTopic(a access.ACL) bool {
	return a.Pattern == access.Literal && a.Name != access.Wildcard
}

// coveredTopics returns the part of a sorted list of topics to which an ACL applies.
func coveredTopics(a access.ACL, topics []string) []string {
	if a.Resource != access.Topic {
		return nil
	}
	if a.Pattern == access.Literal && a.Name == access.Wildcard {
		return topics
	}
	first, _ := slices.BinarySearch(topics, a.Name)
	end := first
	for end < len(topics) && a.Covers(topics[end]) {
		end++
	}
	return topics[first:end]
}

// WriteDenials names the ACLs that will keep producers from writing to the given topics, which are sorted.
func WriteDenials(acls []access.ACL, topics []string) (notes []finding.Finding) {
	for _, a := range acls {
		denies := a.Permission == access.Deny && (a.Operation == access.Write || a.Operation == access.All)
		if denies && (a.Resource == access.TransactionalID || len(coveredTopics(a, topics)) > 0) {
			notes = append(notes, Finding("acl-denies-writes",
				"the ACL (%s) denies writes here; remove it if it was meant to stop the producers of a source", a))
		}
	}
	return notes
}
