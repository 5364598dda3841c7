package configfile

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoPartOfAFileIsComplete(t *testing.T) {
	name := filepath.Join(t.TempDir(), "a.properties")
	const text = "num.partitions=12 # end\r\n# a comment\r\nlog.level=warn\r\n" + EndLine
	for cut := range len(text) + 1 {
		require.NoError(t, os.WriteFile(name, []byte(text[:cut]), 0o600))
		require.Equal(t, cut == len(text), whyIncomplete(name) == "", "%q", text[:cut])
	}
}

func TestAwaitSaysEachReasonOnce(t *testing.T) {
	name := filepath.Join(t.TempDir(), "a.yaml")
	var reasons []string
	require.NoError(t, Await(t.Context(), name, func(reason string) {
		next := []string{"log.level: warn\n", "log.level: warn\n" + EndLine + "\r\n\n"}[len(reasons)]
		reasons = append(reasons, reason)
		require.NoError(t, os.WriteFile(name, []byte(next), 0o600))
	}))
	require.Equal(t, []string{"it does not exist yet", `its last line is not "# end" yet`}, reasons)

	ctx, cancel := context.WithCancel(t.Context())
	require.ErrorIs(t, Await(ctx, name+".yaml", func(string) { cancel() }), context.Canceled)
	require.ErrorContains(t, Await(t.Context(), name+".conf", nil), ".properties")
}

func TestAwaitOpensNoPipe(t *testing.T) {
	name := filepath.Join(t.TempDir(), "a.properties")
	require.NoError(t, syscall.Mkfifo(name, 0o600))
	require.Equal(t, "it is not a regular file", whyIncomplete(name))
}
