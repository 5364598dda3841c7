package disks

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestRemediesForDamagedLogStarts(t *testing.T) {
	t.Parallel()
	withLogStarts := func(t *testing.T, text string) (b *broker, name string) {
		b = withEightRecords(t, nil)
		b.deleteRecords("t", 4)
		b.stop()
		name = b.path("logs", "log-start-offset-checkpoint")
		require.NoError(t, os.Remove(name+".copy"))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		return b, name
	}
	t.Run("start at the first segment", func(t *testing.T) {
		b, _ := withLogStarts(t, "garbage")
		command := b.startSays(`first segment with: (printf .*?) and then repeat DeleteRecords`)[0]
		b.shell(strings.ReplaceAll(command, `\\`, `\`)) // the log escapes backslashes
		b.MustStart()
		b.connect()
		b.deleteRecords("t", 4)
		b.requireRecords(0, 4, 5, 6, 7)
	})
	t.Run("correct the offset", func(t *testing.T) {
		b, name := withLogStarts(t, "0\n1\nt 0 40\n")
		b.startSays("correct the offset in that file")
		b.shell(`sed -i s/40/4/ "$1"`, name)
		b.requireRecords(0, 4, 5, 6, 7)
	})
	t.Run("the offset is right", func(t *testing.T) {
		b, _ := withLogStarts(t, "0\n1\nt 0 40\n")
		b.shell(`rm "$1"/*.log`, b.startSays(`if it is right, remove the .log files in ([^\s)]+)`)[0])
		b.requireRecords(0)
	})
}

// A run that is killed right after it registers leaves the checksummed copies of the run before it.
func TestRemediesForARaisedLogStartWithStaleCopies(t *testing.T) {
	t.Parallel()
	withRaisedStart := func(t *testing.T) (b *broker, name string) {
		b = withEightRecords(t, nil)
		b.deleteRecords("t", 4)
		b.stop()
		earlier := t.TempDir()
		b.shell(`cp "$1"/*.copy "$2"`, b.path("logs"), earlier)
		b.MustStart()
		b.Kill()
		b.shell(`cp "$1"/*.copy "$2"`, earlier, b.path("logs"))
		name = b.path("logs", "log-start-offset-checkpoint")
		require.NoError(t, os.WriteFile(name, []byte("0\n1\nt 0 6\n"), 0o600))
		return b, name
	}
	t.Run("keep the records", func(t *testing.T) {
		b, name := withRaisedStart(t)
		offset := b.startSays(`to keep the records in between, change the offset to (\d+)`)[0]
		b.shell(`sed -i "s/6/$2/" "$1"`, name, offset)
		b.requireRecords(0, 4, 5, 6, 7)
	})
	t.Run("they were deleted", func(t *testing.T) {
		b, _ := withRaisedStart(t)
		b.shell(`rm "$1"`, b.startSays(`if they were deleted, remove (\S+\.copy)`)[0])
		b.requireRecords(0, 6, 7)
	})
}

// withTwoDirs returns a stopped broker with the records 0 and 1 in t-0, and 2 and 3 in t-1. Each partition is in the
// directory of its number.
func withTwoDirs(t *testing.T) (b *broker, dirs []string) {
	dir := t.TempDir()
	listed := []string{filepath.Join(dir, "a"), filepath.Join(dir, "b")}
	b = start(t, dir, map[string]string{"log.dirs": strings.Join(listed, ",")})
	b.create("t", 2, map[string]string{"remote.storage.enable": "false"})
	b.mustWrite("t", 0, 2, remedyValueBytes)
	b.mustWrite("t", 1, 2, remedyValueBytes)
	b.stop()
	return b, []string{dirOf(t, listed, "t-0"), dirOf(t, listed, "t-1")}
}

// removeKnownDir removes a directory's entry from log-dirs.json.
func (b *broker) removeKnownDir(dir string) {
	name := b.path("metadata", "log-dirs.json")
	data, err := os.ReadFile(name)
	require.NoError(b.t, err)
	var known map[string]any
	require.NoError(b.t, json.Unmarshal(data, &known))
	known["dirs"] = slices.DeleteFunc(known["dirs"].([]any), func(entry any) bool {
		return entry.(map[string]any)["path"] == dir
	})
	data, err = json.Marshal(known)
	require.NoError(b.t, err)
	require.NoError(b.t, os.WriteFile(name, data, 0o600))
}

func TestRemediesForALostLogDirectory(t *testing.T) {
	t.Parallel()
	const removeEntry = "remove its entry from log-dirs.json in metadata.log.dir"
	requireOneLost := func(b *broker) {
		b.requireRecords(0, 0, 1)
		b.requireRecords(1)
	}
	t.Run("mount its disk", func(t *testing.T) {
		b, dirs := withTwoDirs(t)
		require.NoError(t, os.Rename(dirs[1], b.path("unmounted")))
		b.startSays("mount its disk")
		require.NoError(t, os.Rename(b.path("unmounted"), dirs[1]))
		b.requireRecords(1, 2, 3)
	})
	t.Run("give up a replaced disk", func(t *testing.T) {
		b, dirs := withTwoDirs(t)
		require.NoError(t, os.RemoveAll(dirs[1]))
		b.startSays("as after replacing the disk, " + removeEntry)
		b.removeKnownDir(dirs[1])
		requireOneLost(b)
	})
	t.Run("remove the list", func(t *testing.T) {
		b, dirs := withTwoDirs(t)
		require.NoError(t, os.RemoveAll(dirs[1]))
		b.shell(b.startSays(`or run: (rm [^\s)]+)`)[0])
		requireOneLost(b)
	})
	t.Run("give up a directory that is not listed", func(t *testing.T) {
		b, dirs := withTwoDirs(t)
		b.Set("log.dirs", dirs[0])
		b.MustStart()
		b.statusSays("list it again; to give its data up, " + removeEntry)
		b.stop()
		b.removeKnownDir(dirs[1])
		requireOneLost(b)
	})
	t.Run("give up a failed directory", func(t *testing.T) {
		b, dirs := withTwoDirs(t)
		b.MustStart()
		require.NoError(t, os.Rename(dirs[1], b.path("broken")))
		b.awaitText(b.Log, "to give its data up, take it from log.dirs, and "+removeEntry)
		b.Stop()
		b.Set("log.dirs", dirs[0])
		b.removeKnownDir(dirs[1])
		requireOneLost(b)
	})
}

// With other replicas the partition stays online, and only the status can tell why one of them never catches up.
func TestRemedyForAFollowersDirectoryThatIsNotListed(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, nil)
	c.CreateTopic("t", 1, 3, "remote.storage.enable=false")
	c.Write("t", 0, "kept")
	c.AwaitInSync("t")
	id := c.Leader("t", 0)%3 + 1
	node := c.Node(id)
	node.Stop()
	node.Set("log.dirs", filepath.Join(node.Dir, "other"))
	c.Start(id)
	kit.Eventually(t, kit.ClusterTimeout, "the status names the directory", func() bool {
		out, _, _ := node.CLI("", "cluster", "status")
		return strings.Contains(out, "is not in log.dirs any more (list it again")
	})
	node.Stop()
	node.Set("log.dirs", filepath.Join(node.Dir, "logs"))
	c.Start(id)
	c.AwaitInSync("t")
}

func TestRemedyForAPartitionInTwoDirectories(t *testing.T) {
	t.Parallel()
	b, dirs := withTwoDirs(t)
	older := filepath.Join(dirs[1], "t-0")
	b.shell(`cp -a "$1" "$2"`, filepath.Join(dirs[0], "t-0"), b.path("copy"))
	b.MustStart()
	b.connect()
	b.mustWrite("t", 0, 1, remedyValueBytes)
	b.stop()
	require.NoError(t, os.Rename(b.path("copy"), older))
	b.startSays("move the older of the two folders away")
	require.NoError(t, os.Rename(older, b.path("aside")))
	b.requireRecords(0, 0, 1, 4)
}

func TestRemediesForFilesThatDescribeTheNode(t *testing.T) {
	t.Parallel()
	stopped := func(t *testing.T) *broker {
		b := withEightRecords(t, nil)
		b.stop()
		return b
	}
	t.Run("write a log directory's meta.properties", func(t *testing.T) {
		b := stopped(t)
		name := b.path("logs", "meta.properties")
		require.NoError(t, os.Remove(name))
		said := b.startSays(`write it again with the lines (.*)(<cluster.id in (\S+)>)(.*=\d+)`)
		clusterID := b.awaitText(func() string {
			text, _ := os.ReadFile(said[2])
			return string(text)
		}, `cluster.id=(\S+)`)[0]
		lines := strings.ReplaceAll(said[0]+clusterID+said[3], ", ", "\n")
		require.NoError(t, os.WriteFile(name, []byte(lines+"\n"), 0o600))
		b.requireRecords(0, allEight...)
	})
	t.Run("restore the metadata's meta.properties", func(t *testing.T) {
		b := stopped(t)
		restore := b.backUp(b.path("metadata", "meta.properties"))
		require.NoError(t, os.Remove(b.path("metadata", "meta.properties")))
		b.startSays("restore meta.properties from a backup")
		restore()
		b.requireRecords(0, allEight...)
	})
	t.Run("remove a damaged list of directories", func(t *testing.T) {
		b := stopped(t)
		require.NoError(t, os.Truncate(b.path("metadata", "log-dirs.json"), 10))
		b.shell(b.startSays(`and run: (rm [^\s)]+)`)[0])
		b.requireRecords(0, allEight...)
	})
	t.Run("rebuild a damaged state", func(t *testing.T) {
		b := stopped(t)
		b.shell(`find "$1" -name 'MANIFEST-*' -exec sed -i 's/./x/g' {} +`, b.path("metadata", "state"))
		b.shell(b.startSays(`if you run: (mv \S+ \S+\.damaged)`)[0])
		b.requireRecords(0, allEight...)
	})
	t.Run("restore lost metadata", func(t *testing.T) {
		b := stopped(t)
		restore := b.backUp(b.path("metadata"))
		require.NoError(t, os.RemoveAll(b.path("metadata")))
		b.startSays("mount its disk or restore it from a backup")
		restore()
		b.requireRecords(0, allEight...)
	})
	t.Run("begin anew without the metadata", func(t *testing.T) {
		b := stopped(t)
		require.NoError(t, os.RemoveAll(b.path("metadata")))
		b.startSays("to begin anew and give the data up, empty the log directories too")
		b.shell(`find "$1" -mindepth 1 -delete`, b.path("logs"))
		b.MustStart()
		b.cli("topic", "create", "t")
		b.requireRecords(0)
	})
}
