package status

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/logdir"
	"strandline/internal/disk"
)

// listedFS has the same names in every directory. If hang is not nil, it answers once that is closed.
type listedFS struct {
	disk.FS
	names []string
	hang  chan struct{}
}

func (l listedFS) List(string) ([]string, error) {
	if l.hang != nil {
		<-l.hang
	}
	return l.names, nil
}

func TestStrayFoldersAreNamedWhileTheyExist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var strays strayFolders
		dirs := []string{"/logs"}
		stray := logdir.SuffixedFolderName(logdir.Key{Topic: "shop.orders", Partition: 2}, logdir.StraySuffix)
		others := []string{"a.b-0", "a-0.b-stray-0", logdir.SuffixedFolderName(logdir.Key{Topic: "a"}, logdir.DeleteSuffix)}
		require.Equal(t, []string{"/logs/" + stray}, strays.paths(listedFS{names: append(others, stray)}, dirs))

		hang := make(chan struct{})
		require.Equal(t, []string{"/logs/" + stray}, strays.paths(listedFS{hang: hang}, dirs), "a slow disk hides nothing")
		close(hang)
		synctest.Wait()
		require.Empty(t, describeStrayFolders(strays.paths(listedFS{names: others}, dirs)))
	})
}

func TestStrayFoldersOfUsersComeFirst(t *testing.T) {
	var paths []string
	for n := range 50 {
		paths = append(paths, fmt.Sprintf("/logs/__consumer_offsets-%d.ab-stray", n))
	}
	found := describeStrayFolders(append(paths, "/logs/orders-1.cd-stray"))
	require.Len(t, found, 1)
	require.Equal(t, []string{"__consumer_offsets", "orders"}, found[0].Topics)
	require.Contains(t, found[0].Text, ": /logs/orders-1.cd-stray, /logs/__consumer_offsets-0")
	require.Contains(t, found[0].Text, "and 41 more")
}
