package authorizer

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/security/audit"
	"strandline/metadata/access"
	"strandline/metadata/config"
)

func onTopic(p access.Permission, op access.Operation, pattern access.PatternType, name string) access.ACL {
	return access.ACL{
		Resource:   access.Topic,
		Pattern:    pattern,
		Name:       name,
		Principal:  "User:a",
		Host:       "*",
		Operation:  op,
		Permission: p,
	}
}

func tableOf(t testing.TB, acls ...access.ACL) access.Table[access.ACL] {
	var rows []access.Row
	for _, a := range acls {
		rows = append(rows, a.Row())
	}
	tables, err := access.Tables{}.Apply(rows)
	require.NoError(t, err)
	return tables.ACLs
}

// The cases with prefixes are SE-09.
func TestDecisions(t *testing.T) {
	const allow, deny, literal, prefixed = access.Allow, access.Deny, access.Literal, access.Prefixed
	read := onTopic(allow, access.Read, literal, "abc")
	by := func(principal, host string) access.ACL {
		a := read
		a.Principal, a.Host = principal, host
		return a
	}
	q := Question{
		Principal: "User:a",
		Host:      netip.MustParseAddr("::ffff:10.1.2.3"),
		Operation: access.Describe,
		Resource:  access.Topic,
		Name:      "abc",
	}
	for name, c := range map[string]struct {
		allowed  bool
		settings Settings
		acls     []access.ACL
	}{
		"no ACL": {},
		"open": {
			allowed: true, settings: Settings{AllowIfNoACL: true},
			acls: []access.ACL{onTopic(deny, access.All, literal, "ab")},
		},
		"closed by another": {settings: Settings{AllowIfNoACL: true}, acls: []access.ACL{by("User:b", "*")}},
		"super user": {
			allowed: true, settings: Settings{SuperUsers: []string{"User:a"}},
			acls: []access.ACL{onTopic(deny, access.All, literal, "*")},
		},
		"deny implies nothing": {allowed: true, acls: []access.ACL{read, onTopic(deny, access.Read, literal, "abc")}},
		"one letter":           {allowed: true, acls: []access.ACL{onTopic(allow, access.All, prefixed, "a")}},
		"longer deny": {
			acls: []access.ACL{onTopic(allow, access.All, prefixed, "a"), onTopic(deny, access.Describe, prefixed, "abc")},
		},
		"wildcard":          {allowed: true, acls: []access.ACL{onTopic(allow, access.Write, literal, "*")}},
		"prefixed star":     {acls: []access.ACL{onTopic(allow, access.All, prefixed, "*")}},
		"every user":        {allowed: true, acls: []access.ACL{by(anyUser, "10.1.2.3")}},
		"in the range":      {allowed: true, acls: []access.ACL{by("User:a", "10.1.0.0/16")}},
		"outside the range": {acls: []access.ACL{by("User:a", "10.2.0.0/16")}},
	} {
		require.Equal(t, c.allowed, NewRules(c.settings, tableOf(t, c.acls...)).Decide(q).Allowed, name)
	}
}

func TestAMemoAndTheMissingRightsFollowTheACLs(t *testing.T) {
	for _, reportOnly := range []bool{false, true} {
		granted := tableOf(t, onTopic(access.Allow, access.Write, access.Literal, "t"))
		acls := granted
		a := New(config.Broker{Authorizer: true, AuthorizerReportOnly: reportOnly},
			func() access.Table[access.ACL] { return acls }, nil)
		r := Rights{Caller: audit.Caller{Principal: "User:a"}, Authorizer: a}
		require.False(t, r.Has(access.Write, access.Topic, "t"), "Z1")
		a.MarkLoaded()
		var m TopicCache
		require.True(t, m.May(r, access.Write, "t"))
		acls = tableOf(t)
		require.Equal(t, reportOnly, m.May(r, access.Write, "t"))
		require.Equal(t, reportOnly, r.MayList(access.Describe, access.Topic, "listed"))
		require.Equal(t, reportOnly, r.May(access.Write, access.Topic, access.Wildcard))
		require.Len(t, a.MissingRights().Rights, 1)
		acls = granted
		require.Empty(t, a.MissingRights().Rights)
	}
}

// BenchmarkProduceCheck is what 100,000 ACLs add to a produce: on a connection's first
// request, and on each later one. Compare it with BenchmarkProduceSmall of package api.
func BenchmarkProduceCheck(b *testing.B) {
	all := []access.ACL{onTopic(access.Allow, access.Write, access.Prefixed, "orders")}
	for i := range 100_000 {
		a := onTopic(access.Allow, access.Write, access.Literal+access.PatternType(i%2),
			[]string{"*", fmt.Sprint("o", i), "orders-eu"}[i%3])
		a.Principal = fmt.Sprint("User:", i)
		all = append(all, a)
	}
	acls := tableOf(b, all...)
	a := New(config.Broker{Authorizer: true}, func() access.Table[access.ACL] { return acls }, nil)
	a.MarkLoaded()
	r := Rights{Caller: audit.Caller{Principal: "User:a", Remote: "10.0.0.1:1"}, Authorizer: a}
	require.True(b, r.Has(access.Write, access.Topic, "orders-eu"))
	b.Run("first", func(b *testing.B) {
		for b.Loop() {
			new(TopicCache).May(r, access.Write, "orders-eu")
		}
	})
	b.Run("later", func(b *testing.B) {
		var m TopicCache
		for b.Loop() {
			m.May(r, access.Write, "orders-eu")
		}
	})
}

func TestAllowsAll(t *testing.T) {
	all := onTopic(access.Allow, access.Read, access.Literal, "*")
	some := onTopic(access.Allow, access.Read, access.Prefixed, "a")
	theirs := some
	theirs.Principal = "User:b"
	allows := func(open bool, acls ...access.ACL) bool {
		return NewRules(Settings{AllowIfNoACL: open}, tableOf(t, acls...)).AllowsAll(Question{
			Principal: "User:a",
			Operation: access.Describe,
			Resource:  access.Topic,
		})
	}
	require.True(t, allows(false, all, theirs))
	require.True(t, allows(true, some, theirs))
	require.False(t, allows(false, some))
	require.False(t, allows(true, theirs, onTopic(access.Allow, access.Read, access.Literal, "a")))
	require.False(t, allows(false, all, onTopic(access.Deny, access.Describe, access.Literal, "x")))
}
