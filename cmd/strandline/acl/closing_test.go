package acl

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/access"
)

func TestOnlyAFirstACLClosesAResource(t *testing.T) {
	topic := func(pattern access.PatternType, name string) access.ACL {
		return access.ACL{
			Resource:   access.Topic,
			Pattern:    pattern,
			Name:       name,
			Principal:  "User:a",
			Host:       "*",
			Operation:  access.Read,
			Permission: access.Allow,
		}
	}
	orders, prefix, every := topic(access.Literal, "orders"), topic(access.Prefixed, "ord"), topic(access.Literal, "*")
	group, opening := orders, orders
	group.Resource = access.Group
	opening.Principal = "User:*"
	opening.Operation = access.All
	for _, c := range []struct {
		existing, added access.ACL
		closes          bool
	}{
		{orders, orders, false},
		{prefix, orders, false},
		{prefix, topic(access.Prefixed, "orde"), false},
		{every, prefix, false},
		{every, every, false},
		{group, opening, false},
		{group, orders, true},
		{orders, topic(access.Prefixed, "orders"), true},
		{prefix, topic(access.Prefixed, "o"), true},
		{prefix, every, true},
		{topic(access.Prefixed, "*"), every, true},
	} {
		require.Equal(t, c.closes, len(newlyCovered([]access.ACL{c.existing}, []access.ACL{c.added})) > 0, "%v, then %v",
			c.existing, c.added)
	}
}
