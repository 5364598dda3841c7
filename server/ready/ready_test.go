package ready

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
	"strandline/metadata/image"
)

func TestReadyFileThatCannotBeWrittenIsRefused(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	data := filepath.Join(dir, "data")
	made := []string{filepath.Join(data, "logs")}
	for name, reason := range map[string]string{
		dir:                                 "it is a directory",
		filepath.Join(dir, "none", "ready"): "its folder " + filepath.Join(dir, "none") + " does not exist",
		filepath.Join(dir, "dat", "ready"):  "does not exist",
		filepath.Join(file, "ready"):        "not a",
	} {
		err := CheckFile(name, made)
		require.ErrorContains(t, err, reason)
		require.ErrorContains(t, err, "ready.file "+name)
	}
	for _, name := range []string{
		filepath.Join(dir, "ready"), file, filepath.Join(data, "ready"), filepath.Join(data, "logs", "ready"),
	} {
		require.NoError(t, CheckFile(name, made))
	}
	require.NoDirExists(t, data, "nothing was made")
	t.Chdir(dir)
	require.NoError(t, CheckFile("ready", nil))
	require.NoError(t, CheckFile("data/ready", []string{"./data/logs"}))
	require.Error(t, CheckFile("data/logs/0/ready", []string{"./data/logs"}))
}

func TestReadyFileInAFolderThatTakesNoFilesIsRefused(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux for /proc, in which even root can make no file")
	}
	require.ErrorContains(t, CheckFile("/proc/ready", nil), "ready.file /proc/ready: no file can be made in /proc")
}

func TestTheTierIsNamedOnceItIsConfiguredOrUsed(t *testing.T) {
	const url = "file:tier"
	implied, named := config.Store{URL: url}, config.Store{URL: url, Explicit: true}
	plain, tiered := slices.Values([]*image.Topic{{}}), slices.Values([]*image.Topic{{}, {Tiered: true}})
	require.Equal(t, TierOff, TierLabel(config.Broker{Store: implied}, plain, false))
	require.Equal(t, url, TierLabel(config.Broker{Store: implied}, tiered, false))
	for _, b := range []config.Broker{
		{Store: named}, {Store: implied, TierByDefault: true}, {Store: implied, TierCompactedByDefault: true},
	} {
		require.Equal(t, url, TierLabel(b, plain, false))
		require.Equal(t, TierOff, TierLabel(b, plain, true))
	}
}

func TestTheBannerOfAnAttachedNodeNamesItsSourceAndSuggestsNoWrite(t *testing.T) {
	banner := func(attached bool) string {
		var out strings.Builder
		b := config.Broker{
			Roles: []string{config.RoleBroker, config.RoleController},
			Store: config.Store{Attached: attached},
		}
		printBanner(&out, "strandline", "1.0", b, Announcement{
			Listeners: []string{"PLAINTEXT://localhost:9092"},
			Tier:      "s3://events/prod",
		})
		return out.String()
	}
	require.Contains(t, banner(false), "\n  tier       s3://events/prod\n")
	require.Contains(t, banner(false), "strandline produce")
	require.Contains(t, banner(true), "\n  source     s3://events/prod (")
	require.NotContains(t, banner(true), "produce")
}

func TestTheBannerNamesTheMetadataByItsAbsolutePath(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, role := range []string{config.RoleBroker, config.RoleController} {
		var out strings.Builder
		b := config.Broker{Roles: []string{role}, MetadataLogDir: "./data/metadata"}
		printBanner(&out, "strandline", "1.0", b, Announcement{})
		require.Contains(t, out.String(), " "+filepath.Join(dir, "data", "metadata")+"\n")
	}
}

func TestBackupGapsNameTheirKeys(t *testing.T) {
	const store, window, compacted = "remote.store.url", config.RecoveryWindowKey, "log.remote.storage.compacted.enable"
	for _, c := range []struct {
		file map[string]string
		want []string
	}{
		{map[string]string{}, nil},
		{map[string]string{store: "s3://b/p", window: "0"}, []string{window}},
		{map[string]string{store: "s3://b/p", window: "1000"}, nil},
		{map[string]string{store: "file:///d", compacted: "true"}, []string{window}},
		{map[string]string{store: "s3://b/p", compacted: "true"}, nil},
		{map[string]string{store: "s3://b/p", "log.remote.copy.max.lag.ms": "-1"}, nil},
		{map[string]string{config.AttachURLKey: "s3://b/p"}, nil},
	} {
		b, _, err := config.ParseBroker(c.file)
		require.NoError(t, err)
		var out strings.Builder
		printBanner(&out, "strandline", "1.0", b, Announcement{BackupGaps: BackupGaps(b, image.Empty())})
		for _, key := range []string{window, compacted} {
			require.Equal(t, slices.Contains(c.want, key), strings.Contains(out.String(), key), "%s in %v", key, c.file)
		}
	}
}
