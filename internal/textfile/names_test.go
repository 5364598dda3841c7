package textfile

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJoinFirst(t *testing.T) {
	require.Equal(t, "a, b", JoinFirst([]string{"a", "b"}, 2))
	require.Equal(t, "a, b and 1 more", JoinFirst([]string{"a", "b", "c"}, 2))
}

func TestANameCannotPassForALineOrACommand(t *testing.T) {
	for name, want := range map[string]string{
		"billing 2":                  "billing 2",
		"strandline-table":           "strandline-table",
		"a\nwarning: b":              `"a\nwarning: b"`,
		"`strandline tier flush`":    `"\x60strandline tier flush\x60"`,
		" strandline topic delete a": `" strandline topic delete a"`,
	} {
		require.Equal(t, want, QuoteName(name))
		require.Equal(t, want+" and 1 more", JoinFirst([]string{name, "b"}, 1))
	}
	require.Equal(t, `$'\x60a\x60\\'`, ShellQuote("`a`\\"))
}
