package search

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/output"
	"strandline/internal/keyhash"
)

// decodeTestKey knows schema 1, whose payload is a string, and schema 2, whose payload is JSON.
func decodeTestKey(key []byte) ([]byte, error) {
	payload, framed := strings.CutPrefix(string(key), "\x00\x00\x00\x00")
	switch {
	case !framed || payload == "":
		return nil, nil
	case payload[0] == 1:
		return json.Marshal(payload[1:])
	case payload[0] == 2 && json.Valid([]byte(payload[1:])) && !output.IsBinary([]byte(payload[1:])):
		return []byte(payload[1:]), nil
	}
	return nil, errors.New("unknown schema")
}

func covers(probe keyhash.Probe, key string) bool {
	hash, classes := keyhash.Of([]byte(key))
	return probe.Classes&classes != 0 || slices.Contains(probe.Hashes, hash)
}

// checkProbe fails if the index could hide a key that matters to the search. It reports whether the key matters.
func checkProbe(t *testing.T, text, key string) bool {
	s, err := New("exact", []string{text}, decodeTestKey)
	require.NoError(t, err)
	matters := s.Matches([]byte(key), nil, nil) || s.Doubt() != nil
	if matters && !covers(KeyProbe([]string{text}), key) {
		t.Fatalf("the probe of %q misses the key %q", text, key)
	}
	return matters
}

func TestAProbeCoversEveryKeyThatMatchesOrStopsTheSearch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{
		"a",
		"42",
		"de",
		"de ad",
		" ",
		"\t",
		"\n",
		"ü",
		"\u200b",
		"\x7f",
		"\\",
		"\"",
		"\x00",
		"\xff",
		"/",
		",",
	}
	forms := []func(string) string{
		func(s string) string { return s },
		func(s string) string { return fmt.Sprintf("% x", s) },
		func(s string) string { return strings.ReplaceAll(fmt.Sprintf(" % X", s), " ", "  ") },
		func(s string) string { return output.EscapeInvisible([]byte(s), "") },
		func(s string) string { return `"` + s + `"` },
		func(s string) string { return fmt.Sprintf("%+q", s) },
		func(s string) string { return `\"` + s + `\"` },
		func(s string) string { return `{"k":"` + s + `"}` },
		func(s string) string { return "\ufeff{ \"k\" :\n\"" + s + "\" } " },
		func(s string) string { return fmt.Sprintf(`{"\u006b": %+q}`, s) },
		func(s string) string { return string(appendNormal(nil, []byte(`{"k":"`+s+`"}`), false)) },
		func(s string) string { return "\x00\x00\x00\x00\x01" + s },
		func(s string) string { return "\x00\x00\x00\x00\x02\"" + strings.ReplaceAll(s, " ", `\u0020`) + `"` },
		func(s string) string { return "\x00\x00\x00\x00\x03" + s },
	}
	mattered := 0
	for range 300 {
		var core string
		for range 1 + random.IntN(3) {
			core += pieces[random.IntN(len(pieces))]
		}
		for _, asText := range forms {
			for _, asKey := range forms {
				if checkProbe(t, asText(core), asKey(core)) {
					mattered++
				}
			}
			checkProbe(t, fmt.Sprintf("% x", asText(core)), asText(core))
		}
	}
	require.Greater(t, mattered, 5000)
}

func TestAProbeLeavesOutOtherKeysOfTheUsualKinds(t *testing.T) {
	for text, other := range map[string]string{
		"order-7":                 "order-8",
		"Müller":                  "Möller",
		`{"id": 7}`:               `{"id":8}`,
		"00 00 00 01 00 00 00 07": "\x00\x00\x00\x01\x00\x00\x00\x08",
		"00 00 00 00 01 02 37":    "\x00\x00\x00\x00\x01\x028",
	} {
		probe := KeyProbe([]string{text})
		require.False(t, covers(probe, other), text)
		require.Len(t, probe.Hashes, 1, "one page is enough for %s", text)
	}
}

func FuzzKeyProbe(f *testing.F) {
	f.Add(`{"a": "\u00fc"}`, `{"a":"ü"}`)
	f.Add("de ad", "\x00\x00\x00\x00\x01de ad")
	f.Fuzz(func(t *testing.T, text, key string) {
		if text != "" {
			checkProbe(t, text, key)
		}
	})
}
