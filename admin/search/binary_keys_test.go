package search

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const long4707 = "\x00\x00\x00\x00\x00\x00\x12\x63"

func TestABinaryKeyIsNotPassedOver(t *testing.T) {
	decode := func(b []byte) ([]byte, error) { return map[string][]byte{"\x00avro": []byte(`"4708"`)}[string(b)], nil }
	for _, c := range []struct{ place, texts, key, want string }{
		{"exact", "4707", long4707, "stop"},
		{"exact", "47", long4707, "stop"},
		{"keyfield", "id=4707", long4707, "stop"},
		{"key", "4707", long4707, "fail"},
		{"", "4707", long4707, "fail"},
		{"", "4707,paid", long4707, "fail"},
		{"", "4707,00 ff", long4707, "miss"},
		{"", "paid", long4707, "match"},
		{"value", "4707", long4707, "miss"},
		{"header", "4707", long4707, "miss"},
		{"key", "4707", "4707\x00\x01", "match"},
		{"exact", "4707", "\x00avro", "miss"},
		{"exact", "4708", "\x00avro", "match"},
		{"exact", "4707", "4708", "miss"},
		{"exact", "4707", "", "miss"},
		{"exact", "00 00 00 00 00 00 12 63", long4707, "match"},
		{"exact", "00 00 00 00 00 00 12 64", long4707, "miss"},
		{"exact", "07", "\x08", "miss"},
		{"exact", "a\x1fb", "a\x1fc", "miss"},
		{"exact", "41 42 43 44", "ABCD", "match"},
		{"exact", "42", "B", "miss"},
	} {
		s, err := New(c.place, strings.Split(c.texts, ","), decode)
		require.NoError(t, err)
		got := "miss"
		switch {
		case s.Matches([]byte(c.key), []byte("paid"), noHeaders):
			got = "match"
		case s.MustStop():
			got = "stop"
		case s.Failure() != nil:
			got = "fail"
		}
		require.Equal(t, c.want, got, "%q", c)
	}
}

func TestAMatchShowsThatPartsOfKeysCanBeFound(t *testing.T) {
	for place, stops := range map[string]bool{"key": false, "exact": true} {
		s, err := New(place, []string{"ann"}, nil)
		require.NoError(t, err)
		require.False(t, s.Matches([]byte("bob\x00\x01"), nil, noHeaders))
		require.True(t, s.Matches([]byte("ann"), nil, noHeaders))
		require.Error(t, s.Doubt())
		require.Equal(t, stops, s.Failure() != nil)
		require.Equal(t, stops, s.MustStop())
	}
}

func TestTheDoubtShowsHowToNameTheKey(t *testing.T) {
	for _, c := range []struct{ text, key, want string }{
		{"4708", long4707, "key '00 00 00 00 00 00 12 63'"},
		{"4708", long4707, "(yours is '00 00 00 00 00 00 12 64' as an integer, and '34 37 30 38' as text)"},
		{"-2", "\x00\x00\x00\x01", "'ff ff ff fe' as an integer"},
		{"70000", "\x00\x01", "(yours is '37 30 30 30 30' as text)"},
		{"7", "\x00\x00\x01", "in that form, or"},
		{"7", strings.Repeat("\x00", 1000), "00 ...'"},
	} {
		require.ErrorContains(t, binaryKeyError("exact", c.text, []byte(c.key)), c.want)
	}
}
