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

func TestFirstItemsCountsTheOthers(t *testing.T) {
	items := []string{"a", "b", "c", "d"}
	require.Equal(t, items, FirstItems(items, 4))
	require.Equal(t, []string{"a", "b", "and 2 more"}, FirstItems(items, 2))
	require.Equal(t, "c", items[2])

	n, ok := ParseAndMore(AndMore(1200))
	require.True(t, ok)
	require.Equal(t, 1200, n)
	_, ok = ParseAndMore("and then more")
	require.False(t, ok)
}
