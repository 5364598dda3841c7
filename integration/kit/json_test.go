package kit

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJSONFieldsAreFoundWhateverTheLayout(t *testing.T) {
	const output = `warning: {"n":0}
{"n":12345678901234567890,"rows":[{"n":"two"},{"m":3}],"text":"\"n\":4"}
{"n":5, is cut off
{
  "n": {"b": null, "a": [1]}
}`
	require.Equal(t, []string{"12345678901234567890", "two", `{"a":[1],"b":null}`}, JSONFields(output, "n"))
	require.False(t, HasJSONField(output, "n", "1"))
	require.Empty(t, JSONFields("", "n"))
}
