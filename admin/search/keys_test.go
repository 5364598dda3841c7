package search

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeysSayWhichTextsHaveMatched(t *testing.T) {
	type verdict struct{ found, ambiguous bool }
	want := map[string]verdict{
		"user-7":    {true, false},
		"user-8":    {false, false},
		"31 32":     {true, true},
		"12":        {true, false},
		"41 42":     {true, false},
		`{"id":1}`:  {true, false},
		`CORP\nick`: {true, true},
	}
	keys := NewKeys(slices.Collect(maps.Keys(want)))
	matched := map[string]Readings{}
	keys.OnMatch = func(text string, as Readings) { matched[text] |= as }
	s := keys.Search(nil)
	for _, key := range []string{"user-7", "31 32", "12", "AB", `{"id":1}`, `{"id": 1}`, `CORP\nick`, "CORP\nick"} {
		require.True(t, s.terms[0].matches([]byte(key), nil, nil), key)
	}
	for text, v := range want {
		require.Equal(t, v, verdict{matched[text] != 0, matched[text].Ambiguous()}, text)
	}
}
