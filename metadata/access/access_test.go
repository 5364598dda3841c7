package access

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func allow(pattern PatternType, name string) ACL {
	return ACL{
		Resource:   Topic,
		Pattern:    pattern,
		Name:       name,
		Principal:  "User:a",
		Host:       Wildcard,
		Operation:  Read,
		Permission: Allow,
	}
}

func TestTablesFollowAModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		row := rapid.Custom(func(t *rapid.T) Row {
			name, n := rapid.StringMatching("[ab]{1,2}").Draw(t, "name"), rapid.Int32Range(1, 2).Draw(t, "n")
			r := rapid.SampledFrom([]Row{
				allow(Literal, name).Row(), SeededRow(),
				Credential{User: name, Mechanism: SCRAMSHA256, Iterations: n}.Row(),
				Quota{Entity: Entity{User: NameOf(name)}, Key: ProducerByteRate, Value: float64(n)}.Row(),
			}).Draw(t, "row")
			return rapid.SampledFrom([]Row{r, r.Deletion()}).Draw(t, "change")
		})
		var tables Tables
		model := map[string]Row{}
		for _, rows := range rapid.SliceOfN(rapid.SliceOfN(row, 0, 6), 1, 6).Draw(t, "changes") {
			before, export := tables, tables.Export()
			var err error
			tables, err = tables.Apply(rows)
			require.NoError(t, err)
			require.Equal(t, export, before.Export(), "earlier tables never change")
			for _, r := range rows {
				model[r.Key] = r
				if r.Value == "" {
					delete(model, r.Key)
				}
			}
			imported, err := Import(tables.Export())
			require.NoError(t, err)
			require.ElementsMatch(t, slices.Collect(maps.Values(model)), imported)
			patched, err := before.Apply(Diff(before, tables))
			require.NoError(t, err)
			require.Equal(t, tables.Export(), patched.Export())
			if !slices.ContainsFunc(rows, func(r Row) bool { return r.tablePrefix() == aclKeyPrefix }) {
				require.True(t, before.ACLs == tables.ACLs)
			}
		}
	})
}

func TestAChangeToALargeTableCopiesLittle(t *testing.T) {
	var rows []Row
	for n := range 100_000 {
		rows = append(rows, allow(Literal, fmt.Sprint("topic-", n)).Row())
	}
	tables, err := Tables{}.Apply(rows)
	require.NoError(t, err)
	require.Equal(t, len(rows), tables.ACLs.Len())
	require.Less(t, testing.AllocsPerRun(10, func() { _, _ = tables.Apply([]Row{rows[54321].Deletion()}) }), 200.0)
}

func TestFilters(t *testing.T) {
	literal := allow(Literal, "ab")
	other := allow(Literal, "a")
	wildcard := allow(Literal, "*")
	prefix := allow(Prefixed, "a")
	star := allow(Prefixed, "*")
	tables, err := Tables{}.Apply([]Row{literal.Row(), other.Row(), wildcard.Row(), prefix.Row(), star.Row()})
	require.NoError(t, err)
	require.ElementsMatch(t, []ACL{literal, wildcard, prefix}, tables.Find(Filter{ACL: allow(Match, "ab")}))
	require.ElementsMatch(t, []ACL{literal}, tables.Find(Filter{ACL: literal}))
	require.ElementsMatch(t, []ACL{other, prefix}, tables.Find(Filter{ACL: allow(AnyPattern, "a")}))
	require.ElementsMatch(t, []ACL{prefix, star}, tables.Find(Filter{ACL: allow(Prefixed, ""), AnyName: true}))
	for _, change := range []func(*Filter){
		func(f *Filter) { f.Resource = Group }, func(f *Filter) { f.Principal = "User:*" },
		func(f *Filter) { f.Host = "::1" },
		func(f *Filter) { f.Operation = All }, func(f *Filter) { f.Permission = Deny },
	} {
		f := Filter{ACL: allow(Match, "ab")}
		change(&f)
		require.Empty(t, tables.Find(f))
	}
}

func TestDamageIsRefusedWithoutShowingKeys(t *testing.T) {
	good := Credential{User: "a", Mechanism: SCRAMSHA256, StoredKey: []byte("secret")}.Row()
	for _, r := range []Row{
		{},
		{"Z", valueVersion},
		{good.Key + "x", good.Value},
		{good.Key, good.Value + "x"},
		{good.Key, "\x02" + good.Value[1:]},
	} {
		_, err := Tables{}.Apply([]Row{r})
		require.ErrorIs(t, err, ErrCorrupt)
		require.NotContains(t, err.Error(), "secret")
	}
	tables, err := Tables{}.Apply([]Row{good})
	require.NoError(t, err)
	export := tables.Export()
	for n := range export {
		_, err := Import(export[:n])
		require.ErrorIs(t, err, ErrCorrupt)
	}
}

// The keys belong to the exchange in RFC 7677.
func TestCredentialKeys(t *testing.T) {
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	salted, err := SCRAMSHA256.SaltedPassword("pencil", salt, 4096)
	require.NoError(t, err)
	c := NewCredential("user", SCRAMSHA256, 4096, salt, salted)
	require.Equal(t, "WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=", base64.StdEncoding.EncodeToString(c.StoredKey))
	require.Equal(t, "wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=", base64.StdEncoding.EncodeToString(c.ServerKey))
}
