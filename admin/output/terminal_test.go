package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEscapingDoesNotDependOnTheCutsBetweenWrites(t *testing.T) {
	const text = "é\t😀\x1b[2J\r\u009b\x9b\x7f\u202e\ufffd\xe2\x80 \\\n"
	for size := 1; size <= len(text); size++ {
		var got bytes.Buffer
		w := NewEscapingWriter(&got)
		for part := range slices.Chunk([]byte(text), size) {
			n, err := w.Write(part)
			require.NoError(t, err)
			require.Len(t, part, n)
		}
		require.Equal(t, "é\t😀"+`\u001b[2J\u000d\u009b\x9b\u007f\u202e`+"\ufffd"+`\xe2\x80 \`+"\n", got.String(), size)
	}
}

func TestEscapedJSONKeepsItsMeaning(t *testing.T) {
	const text = "\\\u009b\x7f\u2066\n"
	var out bytes.Buffer
	require.NoError(t, json.NewEncoder(NewEscapingWriter(&out)).Encode(text))
	require.Regexp(t, "^[ -~]+\n$", out.String())
	var got string
	require.NoError(t, json.Unmarshal(out.Bytes(), &got))
	require.Equal(t, text, got)
}

func TestLineErrorKeepsItsCause(t *testing.T) {
	err := EscapeError(fmt.Errorf("a\nb: %w", io.EOF))
	require.EqualError(t, err, `a\u000ab: EOF`)
	require.ErrorIs(t, err, io.EOF)
	require.NoError(t, EscapeError(nil))
}
