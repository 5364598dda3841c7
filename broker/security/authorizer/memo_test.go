package authorizer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/security/audit"
	"strandline/metadata/access"
	"strandline/metadata/config"
)

func TestACachedRightGrantsNoOther(t *testing.T) {
	acls := tableOf(t, onTopic(access.Allow, access.Describe, access.Literal, "t"))
	a := New(config.Broker{Authorizer: true}, func() access.Table[access.ACL] { return acls }, nil)
	a.MarkLoaded()
	r := Rights{Caller: audit.Caller{Principal: "User:a"}, Authorizer: a}
	var cache TopicCache
	for range 2 {
		require.True(t, cache.May(r, access.Describe, "t"))
		require.False(t, cache.May(r, access.Write, "t"))
		require.False(t, cache.May(r, access.Read, "t"))
		require.False(t, cache.May(r, access.Describe, "other"))
	}
	r.Principal = "User:b"
	require.False(t, cache.May(r, access.Describe, "t"))
}
