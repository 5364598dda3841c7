package jaas

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const file = `// users
KafkaServer { /* two
 modules */ a.B required x="q\"\\\101\t;" y='it "is"' user_a-b=bare_1
   "user_c d" = "http://e";
 c.D Optional; };
KafkaClient { a.B required; };`

func TestAFileHasQuotesEscapesAndComments(t *testing.T) {
	got, err := ParseFile(file)
	require.NoError(t, err)
	require.Equal(t, []Module{
		{"a.B", map[string]string{"x": "q\"\\A\t;", "y": `it "is"`, "user_a-b": "bare_1", "user_c d": "http://e"}},
		{"c.D", map[string]string{}},
	}, got["KafkaServer"])
	require.Len(t, got, 2)
}

func TestErrorsDoNotQuoteTheText(t *testing.T) {
	for _, text := range []string{
		"", "a.B hunter2;", "a.B required p=hunter2", `a.B required p="hunter2;`, "a.B required hunter2;",
		"a.B required; }hunter2",
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, "line 1", text)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func FuzzParse(f *testing.F) {
	f.Add(file)
	f.Add(`a.B required x="y";`)
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = ParseFile(text)
		modules, err := Parse(text)
		require.NotEqual(t, err != nil, len(modules) > 0)
	})
}
