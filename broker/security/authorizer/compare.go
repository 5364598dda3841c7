package authorizer

import (
	"net/netip"
	"slices"
	"strings"

	"strandline/broker/security/membership"
	"strandline/metadata/access"
)

// unmatchedUser is a principal that appears in no ACL.
const unmatchedUser = "User:" + unmatchedName

// Topic is a topic's name, with the rules of its cluster.
type Topic struct {
	Rules *Rules
	Name  string
}

// NewReader is some login that may read a copy of a topic, but not the original.
type NewReader struct{ OfOriginal, OfCopy Decision }

// NewReaders compares who may read two topics. It returns each distinct pair of decisions by which a login reads only
// the copy. Any user may be in any group, and may connect from any address. The copy's super users do not count.
func NewReaders(original, copied Topic) (found []NewReader) {
	ofOriginal, ofCopy := original.readACLs(), copied.readACLs()
	hosts := distinctHosts(slices.Concat(ofOriginal, ofCopy))
	// A login that reads only the copy still does so with just two of its principals: one that the copy allows, and one
	// that the original denies. So these pairs cover every login.
	denied := principalsOf(ofOriginal, access.Deny)
	for _, allowed := range principalsOf(ofCopy, access.Allow) {
		for _, other := range denied {
			q, possible := readerWith(allowed, other)
			if !possible || slices.Contains(copied.Rules.SuperUsers, q.Principal) {
				continue
			}
			for _, q.Host = range hosts {
				r := NewReader{original.decide(q), copied.decide(q)}
				if r.OfCopy.Allowed && !r.OfOriginal.Allowed && !slices.Contains(found, r) {
					found = append(found, r)
				}
			}
		}
	}
	return found
}

func (t Topic) decide(q Question) Decision {
	q.Name = t.Name
	return t.Rules.Decide(q)
}

// readACLs returns the ACLs that allow or deny reading the topic.
func (t Topic) readACLs() (acls []access.ACL) {
	for a := range t.Rules.tables.ACLs.All() {
		if a.Resource == access.Topic && a.Covers(t.Name) && (a.Operation == access.Read || a.Operation == access.All) {
			acls = append(acls, a)
		}
	}
	return acls
}

// principalsOf returns anyUser, and the principals of the ACLs with this permission.
func principalsOf(acls []access.ACL, permission access.Permission) []string {
	principals := []string{anyUser}
	for _, a := range acls {
		if a.Permission == permission {
			principals = append(principals, a.Principal)
		}
	}
	slices.Sort(principals)
	return slices.Compact(principals)
}

// readerWith returns the question of a login that has these principals and no others. It returns false if no login can
// have them all.
func readerWith(principals ...string) (_ Question, possible bool) {
	q := Question{Principal: unmatchedUser, Operation: access.Read, Resource: access.Topic}
	var groups []string
	for _, principal := range principals {
		group, isGroup := membership.GroupOf(principal)
		switch {
		case isGroup:
			groups = append(groups, group.Value())
		case principal == anyUser || principal == q.Principal:
		case q.Principal == unmatchedUser && strings.HasPrefix(principal, "User:"):
			q.Principal = principal
		default:
			return q, false
		}
	}
	q.Groups = membership.Of(groups...)
	return q, true
}

// distinctHosts returns an address from each range that the ACLs can tell apart. Such a range begins at the first
// address of an ACL's hosts, or just after their last. The zero address stands for those that no ACL names.
func distinctHosts(acls []access.ACL) []netip.Addr {
	hosts := []netip.Addr{{}}
	for _, a := range acls {
		if address, err := netip.ParseAddr(a.Host); err == nil {
			hosts = append(hosts, address, address.Next())
		} else if network, err := netip.ParsePrefix(a.Host); err == nil {
			hosts = append(hosts, network.Masked().Addr(), lastAddress(network).Next())
		}
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	return slices.Compact(hosts)
}

func lastAddress(network netip.Prefix) netip.Addr {
	bytes := network.Addr().AsSlice()
	for bit := network.Bits(); bit < 8*len(bytes); bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(bytes)
	return last
}
