package configfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAClusterThatStaysGetsNoTemporaryTier(t *testing.T) {
	for _, logs := range []string{"log.dirs=/mine/logs", "log.dir=/mine/logs"} {
		b, warnings := parseDev(t, laptop, "", logs, "metadata.log.dir=/mine/metadata")
		require.NotContains(t, b.Store.URL, laptop.Dir)
		require.False(t, b.Store.Explicit || b.TierByDefault || b.TierCompactedByDefault)
		require.Contains(t, warnings, "no temporary tier")
	}
	b, warnings := parseDev(t, Dev{Dir: "/d", AbsDir: "/d"}, "", "log.dirs=/mine/logs", "metadata.log.dir=/mine/metadata")
	require.Equal(t, "file:///d/tier", b.Store.URL)
	require.Empty(t, warnings)
}

func TestDevLeavesAnotherBrokersFoldersAlone(t *testing.T) {
	used, empty := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(used, "meta.properties"), []byte("version=1\n"), 0o600))
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink(used, link))
	for _, c := range []struct {
		dev     Dev
		sets    []string
		refusal string
	}{
		{laptop, []string{"metadata.log.dir=" + used}, "log.dirs too"},
		{laptop, []string{"metadata.log.dir=" + used, "log.dirs=" + empty}, ""},
		{laptop, []string{"metadata.log.dir=" + empty}, ""},
		{laptop, []string{"log.dirs=" + empty + "," + used}, "metadata.log.dir too"},
		{laptop, []string{"log.dirs=" + empty}, ""},
		{Dev{Dir: used, AbsDir: used}, nil, "another broker"},
		{Dev{Dir: link, AbsDir: link}, nil, "another broker"},
		{Dev{Dir: empty, AbsDir: empty}, []string{"metadata.log.dir=" + used}, ""},
		{Dev{Dir: link, AbsDir: link}, []string{"metadata.log.dir=" + used}, ""},
	} {
		_, _, _, err := Parse(Sources{Dev: &c.dev, Sets: c.sets})
		if c.refusal == "" {
			require.NoError(t, err, c)
		} else {
			require.ErrorContains(t, err, c.refusal, c)
		}
	}
}

func TestDevRefusesLogsThatOtherSettingsKept(t *testing.T) {
	parent := t.TempDir()
	dir := filepath.Join(parent, "data")
	parse := func(sets ...string) error {
		_, _, _, err := Parse(Sources{Dev: &Dev{Dir: dir, AbsDir: dir}, Sets: sets})
		return err
	}
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "logs"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "logs", "meta.properties"), nil, 0o600))
	require.NoError(t, parse(), "a first start was interrupted")

	require.NoError(t, os.Mkdir(filepath.Join(dir, "logs", "orders-0"), 0o700))
	remedy := "remote.store.url=file://" + dir + "/tier"
	require.ErrorContains(t, parse(), remedy)
	require.NoError(t, parse(remedy))

	t.Chdir(parent)
	require.NoError(t, parse(), "a broker without settings wrote ./data")
	t.Chdir(dir)
	require.NoError(t, os.Mkdir(filepath.Join(dir, "tier"), 0o700))
	require.NoError(t, parse(), "--dev wrote the folder")
}
