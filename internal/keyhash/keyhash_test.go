package keyhash

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/zeebo/xxh3"
)

// Stored objects have these results.
func TestHashesAndClassesNeverChange(t *testing.T) {
	empty, _ := Of([]byte{})
	require.EqualValues(t, uint64(0x2d06800538d394c2), empty, "XXH3 with 64 bits and without a seed")
	for _, row := range []struct {
		key, hashed string
		classes     Classes
	}{
		{"order 7", "order 7", 0},
		{`a\b`, `a\b`, 0},
		{"42", "42", 0},
		{"00 fF", "\x00\xff", 0},
		{"00  ff", "00  ff", 0},
		{"34 31 20 34 32", "AB", 0},
		{"7b 20 7d", "{}", 0},
		{"Müller\t\x1b", "Müller\t\x1b", Escapable},
		{"\ufeff { \"a b\":\n1}", `{"ab":1}`, Escapable},
		{`"\u00fc"`, `"\u00fc"`, Escapable | Encoded},
		{"\xff", "\xff", Binary},
		{"\x00\x00\x00\x00\x01\\ 7", "\x00\x00\x00\x00\x01\\ 7", Binary},
		{"\x00\x00\x00\x00\x01\nde ad", "\x00\x00\x00\x00\x01\nde ad", Binary | Encoded},
		{"\x00\x00\x00\x00\x01\"de\\u0020ad\"", "\x00\x00\x00\x00\x01\"de\\u0020ad\"", Binary | Encoded},
	} {
		hash, classes := Of([]byte(row.key))
		require.Equal(t, xxh3.HashString(row.hashed), hash, "%q", row.key)
		require.Equal(t, row.classes, classes, "%q", row.key)
	}
}
