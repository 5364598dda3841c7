package tier

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestMoveFromDirectoryToBucketToBucket(t *testing.T) {
	t.Parallel()
	m := kit.StartMinIO(t, "moved")
	b := start(t, fast())
	b.create("t", 1, small(tenRecords))
	from, end := "file://"+filepath.Join(b.Dir, "tier"), int64(0)
	for _, prefix := range []string{"first", "second/deeper"} {
		to := m.Properties(prefix)["remote.store.url"]
		args := []string{"tier", "move", from, to}
		for k, v := range m.Properties(prefix) {
			args = append(args, "--set", k+"="+v)
			b.Set(k, v)
		}
		b.offload("t", end, end+20)
		out, errOut, code := b.CLI("", args...)
		require.Zero(t, code, errOut)
		require.Contains(t, out, "stop it and run this command again")
		b.offload("t", end+20, end+40)
		require.Zero(t, b.Stop())
		b.refusesToStart("the copy is incomplete: 2 of", "strandline tier move "+from+" "+to)
		_, errOut, code = b.CLI("", args...)
		require.Zero(t, code, errOut)
		b.removeFiles("cache")
		b.resume()
		b.offload("t", end+40, end+50)
		from, end = to, end+50
		b.check("t", 0, 0, end, 1000)
		require.Equal(t, b.liveKeys(), segments(m.Keys(prefix)))
		_, errOut, code = b.CLI("", args...)
		require.Equal(t, 1, code)
		require.Contains(t, errOut, "a broker has already started on")
	}
	b.trim("t", 80)
	kit.Eventually(t, settled, "moved objects expire", func() bool { return len(segments(m.Keys("second"))) == 1 })
	require.Len(t, segments(m.Keys("first")), 8, "the source is unchanged")
	require.NotContains(t, b.Log(), "level=ERROR")
}

func TestStartChecksACopyMadeByAnotherTool(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, small(tenRecords))
	b.offload("t", 0, 30)
	key := b.liveKeys()[1]
	require.Zero(t, b.Stop())
	b.Set("remote.store.url", "file://"+t.TempDir())
	b.refusesToStart("has no copy of them", "strandline tier move")
	copied := copyDisk(t, filepath.Join(b.Dir, "tier"))
	b.Set("remote.store.url", "file://"+copied)
	require.NoError(t, os.Truncate(filepath.Join(copied, key), 100))
	b.refusesToStart("1 of 2 live remote segments", key)
	require.NoError(t, os.Rename(filepath.Join(b.Dir, "tier", key), filepath.Join(copied, key)))
	b.removeFiles("tier")
	b.resume()
	b.check("t", 0, 0, 30, 1000)
}

func TestMoveKeepsTheOperatorFromDeletingTooMuch(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, small(tenRecords))
	b.offload("t", 0, 20)
	from := "file://" + filepath.Join(b.Dir, "tier")
	out, errOut, code := b.CLI("", "tier", "move", from, from+"2")
	require.Zero(t, code, errOut)
	require.NotContains(t, out, "Delete it", "the broker still runs on the source")
	require.Contains(t, out, "`strandline tier recover` on a new cluster", "the rehearsal lacks this broker's address")
	require.Zero(t, b.Stop())
	_, errOut, code = b.CLI("", "tier", "move", from, from+"/new")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "one inside the other")
	out, errOut, code = b.CLI("", "tier", "move", from, from+"2")
	require.Zero(t, code, errOut)
	require.Contains(t, out, "Delete it only after")
}
