package output

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJoinersStayOnlyWhereTheyShapeText(t *testing.T) {
	for _, text := range []string{"می\u200cخواهم", "👨\u200d👩\u200d👧", "❤\ufe0f\u200d🔥"} {
		require.Equal(t, text, EscapeInvisible([]byte(text), ""))
	}
	require.Equal(t, `\u200dad\u200cmin\u202e`, EscapeInvisible([]byte("\u200dad\u200cmin\u202e"), ""))
}

func TestReadableJSONKeepsTheEscapesThatAreNeeded(t *testing.T) {
	require.Equal(t, `["Müller/😀<"]`, string(ReadableJSON([]byte(`["M\u00fcller\/\ud83d\ude00\u003c"]`))))
	const needed = `["\\u00fc \u0022 \u005c \n \u0000 \u202e \ud83d"]`
	require.Equal(t, needed, string(ReadableJSON([]byte(needed))))
}
