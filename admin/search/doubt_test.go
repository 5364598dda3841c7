package search

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatASearchCannotReadSpoilsItsResult(t *testing.T) {
	const framed, match = "\x00\x00\x00\x00\x2a\x0e", `{"n":7}`
	decode := func(b []byte) ([]byte, error) {
		if strings.HasPrefix(string(b), framed) {
			return nil, errors.New("the registry has no schema 42")
		}
		return nil, nil
	}
	for _, c := range []struct {
		place, text, value string
		warns, alwaysFails bool
		reason             string // "" if the result stands
	}{
		{"field", "n=7", framed, true, true, "no schema 42"},
		{"field", "n=7", "\x08\x07", true, false, "not JSON"},
		{"field", "n=7", "n=7", true, false, "not JSON"},
		{"field", "n=7", `{"n":8} {"n":7}`, true, false, "not JSON"},
		{"field", "n=7", `{"n":7`, true, false, "not JSON"},
		{"field", "n=7", `{"n":"a"} `, false, false, ""},
		{"field", "n=7", "", false, false, ""},
		{"field", "n>6", `{"n":"a"}`, false, false, "fits no record"},
		{"field", "n=7", `{"n":null}`, false, false, ""},
		{"value", "7", framed, true, false, "no schema 42"},
		{"", "7", framed, true, false, "no schema 42"},
		{"", "7", "\x00\x00\x00\x07", false, false, "'00 00 00 07' as an integer"},
		{"", "7", framed + "\x00\x00", false, false, "as an integer"},
		{"", "7", "eight", false, false, ""},
		{"value", "2a 0f", framed, false, false, ""},
		{"key", "7", framed, false, false, ""},
	} {
		s, err := New(c.place, []string{c.text}, decode)
		require.NoError(t, err)
		require.False(t, s.Matches(nil, []byte(c.value), noHeaders), "%+v", c)
		require.Equal(t, c.warns, s.Doubt() != nil, "%+v", c)
		require.False(t, s.MustStop())
		if c.reason == "" {
			require.NoError(t, s.Failure(), "%+v", c)
			continue
		}
		require.ErrorContains(t, s.Failure(), c.reason, "%+v", c)
		require.True(t, s.Matches(nil, []byte(match), noHeaders), "%+v", c)
		require.Equal(t, c.alwaysFails, s.Failure() != nil, "%+v", c)
	}
}

func TestABinaryHeaderCountsOnlyIfTheTextNamesIt(t *testing.T) {
	headers := func(yield func(name, value []byte) bool) { yield([]byte("attempt"), []byte{0, 0, 0, 3}) }
	for text, fails := range map[string]bool{"attempt=3": true, "attempt=00 04": false, "other=3": false, "3": false} {
		s, err := New("header", []string{text}, nil)
		require.NoError(t, err)
		require.False(t, s.Matches(nil, nil, headers))
		require.Equal(t, fails, s.Failure() != nil && strings.Contains(s.Failure().Error(), "as an integer"), text)
	}
}

func TestAConditionThatMeansSomethingElseFails(t *testing.T) {
	const record = `{"state":"paid","created":"2026-01-31T08:00:00Z","payload":"{\"a\":1}","first name":null}`
	for text, want := range map[string]error{
		"created>now-1h": errNoDate, "created>01/05/2027": errNoDate, "created>2026-02": nil,
		"payload.a=1": errBelowValue, "state~pa.+": errOddOperand, "state~/paid/": errOddOperand,
		"state=pai?": errOddOperand, "first name=Bob": nil, "last name=Bob": errOddPath, "stat=paid": nil,
	} {
		s, err := New("field", []string{text}, nil)
		require.NoError(t, err)
		s.Matches(nil, []byte(record), noHeaders)
		require.ErrorIs(t, s.Failure(), want, text)
		require.Equal(t, text == "stat=paid" || text == "first name=Bob", len(s.AbsentFields()) == 1, text)
	}
}

func TestAMissOfHexWithoutSpacesNamesTheBytes(t *testing.T) {
	for text, want := range map[string][]byte{
		"6162":  []byte("ab"),
		"61 62": nil,
		"61":    nil,
		"616":   nil,
		"cafe":  nil, // it is found as text
		"other": nil,
	} {
		s, err := New("exact", []string{text}, nil)
		require.NoError(t, err)
		s.Matches([]byte("ab"), nil, nil)
		s.Matches([]byte("cafe"), nil, nil)
		require.NoError(t, s.Failure(), text)
		require.Equal(t, want, s.UnspacedHex(text), text)
	}
}
