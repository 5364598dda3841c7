package output

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEditingSeesWholeLinesAndLeavesJSONAlone(t *testing.T) {
	t.Cleanup(func() { editing.Store(nil) })
	edit := strings.NewReplacer("old", "new").Replace
	var stdout, stderr strings.Builder
	lines, messages := &lineEditor{w: &stdout}, NewMessageWriter(&stderr)

	SetEditing(Editing{Edit: edit})
	for _, piece := range []string{"an o", "ld\nold\nol", "d"} {
		fmt.Fprint(lines, piece)
	}
	require.Equal(t, "an new\nnew\n", stdout.String())
	require.NoError(t, lines.flush())
	require.Equal(t, "an new\nnew\nnew", stdout.String())

	stdout.Reset()
	SetEditing(Editing{Edit: edit, MessagesOnly: true})
	fmt.Fprintln(lines, `"old"`)
	fmt.Fprint(messages, "old password: ")
	require.Equal(t, "\"old\"\n", stdout.String())
	require.Equal(t, "new password: ", stderr.String())
}
