package schemas

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDiff(t *testing.T) {
	for _, c := range [][3]string{
		{"a b c", "a b c", " a b c"},
		{"a b", "a b, c", " a b,+c"},
		{"a b c d e", "a x c e f", " a-b+x c-d e+f"},
		{"", "a", "+a"},
		{"a a", "a", " a-a"},
	} {
		got := ""
		for _, l := range diff(strings.Fields(c[0]), strings.Fields(c[1])) {
			got += l.Sign + l.Text
		}
		require.Equal(t, c[2], got)
	}
	require.Len(t, diff(strings.Fields(strings.Repeat("a b ", 2000)), strings.Fields(strings.Repeat("b a ", 2000))), 8000,
		"too large to align")
}

func TestOnlyShallowJSONIsIndented(t *testing.T) {
	require.Equal(t, []string{"{", `  "type": "string"`, "}"}, linesOf(`{"type":"string"}`))
	require.Equal(t, []string{"message A {", "}"}, linesOf("message A {\r\n}\r\n"))
	require.Len(t, linesOf(strings.Repeat("[", 5000)+strings.Repeat("]", 5000)), 1)
}
