package authorizer

import (
	"strings"
	"sync"

	"strandline/metadata/access"
)

// Limits on the list of denied permissions: total entries, entries per principal (so that one principal cannot fill the
// list), and the length of a resource name.
const (
	missingRightsMax             = 20_000
	missingRightsPerPrincipalMax = 2_000
	resourceNameBytesMax         = 1024
)

// MissingRights lists the rights that requests have lacked, and that no ACL grants yet.
type MissingRights struct {
	Rights []MissingRight `json:"rights"`
	// Dropped counts the denials that found the list full.
	Dropped int64 `json:"dropped"`
}

// MissingRight is a denied access check, with the number of its denials.
type MissingRight struct {
	Question
	Count int64 `json:"count"`
	// Deny is the ACL that explicitly denies the access, if any. An Allow would not help then.
	Deny *access.ACL `json:"deny,omitempty"`
}

// denialCounts counts denials since the start of the broker.
type denialCounts struct {
	mu          sync.Mutex
	counts      map[Question]*int64
	byPrincipal map[string]int
	dropped     int64
}

func (d *denialCounts) add(q Question) {
	// Skip these client-chosen names, because an ACL suggested for them would act as a wildcard.
	if q.Name == access.Wildcard || q.Name == "" || q.Principal == anyUser {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if count := d.counts[q]; count != nil {
		*count++
		return
	}
	if d.counts == nil {
		d.counts, d.byPrincipal = map[Question]*int64{}, map[string]int{}
	}
	if len(d.counts) >= missingRightsMax || d.byPrincipal[q.Principal] >= missingRightsPerPrincipalMax ||
		len(q.Name) > resourceNameBytesMax {
		d.dropped++
		return
	}
	q.Name = strings.Clone(q.Name) // the name may point into a request's buffer
	d.counts[q] = new(int64(1))
	d.byPrincipal[q.Principal]++
}

// MissingRights returns the missing rights in no order, and forgets those granted since.
func (a *Authorizer) MissingRights() (list MissingRights) {
	if a == nil {
		return list
	}
	m := &a.missing
	m.mu.Lock()
	all := make([]MissingRight, 0, len(m.counts))
	for q, count := range m.counts {
		all = append(all, MissingRight{Question: q, Count: *count})
	}
	list.Dropped = m.dropped
	m.mu.Unlock()
	for _, right := range all {
		switch d := a.Decide(right.Question); {
		case d.Allowed:
			m.forget(right.Question)
			continue
		case d.Ground == ByACL:
			right.Deny = &d.ACL
		}
		list.Rights = append(list.Rights, right)
	}
	return list
}

func (d *denialCounts) forget(q Question) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.counts[q] == nil {
		return
	}
	delete(d.counts, q)
	if d.byPrincipal[q.Principal]--; d.byPrincipal[q.Principal] == 0 {
		delete(d.byPrincipal, q.Principal)
	}
}
