package mirror

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/access"
)

// topicACLs parses names of topics. A leading "!" denies, and a trailing "..." makes a prefix.
func topicACLs(list string) (acls []access.ACL) {
	for word := range strings.FieldsSeq(list) {
		a := access.ACL{
			Resource:   access.Topic,
			Pattern:    access.Literal,
			Name:       strings.Trim(word, "!."),
			Operation:  access.Write,
			Permission: access.Allow,
		}
		if word[0] == '!' {
			a.Permission = access.Deny
		}
		if strings.HasSuffix(word, "...") {
			a.Pattern = access.Prefixed
		}
		acls = append(acls, a)
	}
	return acls
}

func TestACLPlan(t *testing.T) {
	selection, err := NewSelection("", "excluded", "")
	require.NoError(t, err)
	for name, c := range map[string]struct {
		source, copied, local, add, remove string
		notes                              int
	}{
		"new": {
			source: "orders !or... future excluded __consumer_offsets", add: "orders !or... future",
		},
		"only copies are removed": {copied: "orders", local: "offers", remove: "orders", notes: 1},
		"already here":            {source: "orders *", local: "orders *"},
		"local topics":            {source: "own o... *", notes: 3},
		"a wide denial":           {source: "!*", copied: "!offers", add: "!orders", notes: 1},
		"a later local topic":     {source: "o...", copied: "o...", notes: 1},
		"promoted":                {source: "!promoted", copied: "promoted"},
	} {
		plan := ACLScope{
			Selection: selection,
			Mirrored:  []string{"offers", "orders"},
			Promoted:  []string{"promoted"},
			Foreign:   []string{"own"},
			Copied:    topicACLs(c.copied),
			Local:     topicACLs(c.copied + " " + c.local),
			Exists:    func(a access.ACL) bool { return slices.Contains(topicACLs(c.copied+" "+c.local), a) },
		}.Plan(topicACLs(c.source))
		require.ElementsMatch(t, topicACLs(c.add), plan.Add, name)
		require.ElementsMatch(t, topicACLs(c.remove), plan.Remove, name)
		require.Len(t, plan.Notes, c.notes, name)
	}
	require.Len(t, WriteDenials(topicACLs("!* !or... !offers orders"), []string{"orders"}), 2)
}
