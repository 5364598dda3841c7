package disks

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

func (b *broker) commit(group string, offset int64) {
	b.t.Helper()
	offsets := kadm.Offsets{"t": {0: {Topic: "t", At: offset, LeaderEpoch: -1, Metadata: strings.Repeat(".", 1000)}}}
	require.NoError(b.t, b.admin.CommitAllOffsets(b.ctx(), group, offsets))
}

// requireCommits starts the broker, and checks that it takes a commit and has exactly these others.
func (b *broker) requireCommits(want map[string]int64) {
	b.t.Helper()
	b.MustStart()
	b.connect()
	b.commit("last", 0)
	groups, err := b.admin.ListGroups(b.ctx())
	require.NoError(b.t, err)
	delete(groups, "last")
	got := map[string]int64{}
	for group := range groups {
		offsets, err := b.admin.FetchOffsets(b.ctx(), group)
		require.NoError(b.t, err)
		got[group] = offsets["t"][0].At
		b.cli("group", "describe", group)
	}
	require.Equal(b.t, want, got)
}

// The steps are those of "The offsets log is damaged" in docs/disks.md.
func TestRemediesForADamagedOffsetsLog(t *testing.T) {
	t.Parallel()
	const folder = "logs/__consumer_offsets-0"
	// damage returns a stopped broker whose eight groups have one commit each. The commit of group-4 is damaged.
	damage := func(t *testing.T) (b *broker, commits map[string]int64, offset int, restore func()) {
		b = start(t, t.TempDir(), map[string]string{
			"offsets.topic.num.partitions": "1",
			"offsets.topic.segment.bytes":  "4096",
			"log.cleaner.backoff.ms":       "3600000",
		})
		b.create("t", 1, map[string]string{"remote.storage.enable": "false"})
		b.mustWrite("t", 0, len(allEight), remedyValueBytes) // a commit beyond the log's end may be lowered
		commits = map[string]int64{}
		for _, n := range allEight {
			group := fmt.Sprint("group-", n)
			commits[group] = int64(n)
			b.commit(group, commits[group])
		}
		b.stop()
		restore = b.backUp(b.path(folder))
		data, err := os.ReadFile(b.path(folder, fmt.Sprintf("%020d.log", 3)))
		require.NoError(t, err)
		data = bytes.Replace(data, []byte("group-4"), []byte("damaged"), 1)
		require.NoError(t, os.WriteFile(b.path(folder, fmt.Sprintf("%020d.log", 3)), data, 0o600))
		require.NoError(t, os.RemoveAll(b.path("metadata", "views"))) // so that the log is read again
		b.MustStart()
		named := b.awaitText(b.Log, `view cannot follow its log.*__consumer_offsets.*partition\W+0.*?offset (\d+)`)[0]
		b.stop()
		offset, err = strconv.Atoi(named)
		require.NoError(t, err)
		return b, commits, offset, restore
	}
	t.Run("restore the folder", func(t *testing.T) {
		b, commits, _, restore := damage(t)
		restore()
		b.requireCommits(commits)
	})
	t.Run("move the segment away", func(t *testing.T) {
		b, commits, offset, _ := damage(t)
		const commitsPerSegment = 3
		base := offset - offset%commitsPerSegment
		b.shell(`mv "$1".* "$2"`, b.path(folder, fmt.Sprintf("%020d", base)), t.TempDir())
		for _, lost := range []string{"group-3", "group-4", "group-5"} {
			delete(commits, lost)
		}
		b.requireCommits(commits)
	})
}
