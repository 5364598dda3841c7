package replicas

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/logdir"
	"strandline/internal/cluster"
)

func TestTheRefusalOfACopiedFolderNamesBothFolders(t *testing.T) {
	at := func(path, topic string) folder {
		d := &dir{Dir: &logdir.Dir{Path: path}}
		return d.folder(logdir.Key{Topic: topic}, logdir.PartitionMeta{Topic: cluster.TopicID{1}})
	}
	_, _, err := dedupeFolders([]folder{at("/a", "x"), at("/a", "x-backup")})
	require.ErrorContains(t, err, "/a/x-0 and /a/x-backup-0 hold the same replica")
	require.ErrorContains(t, err, "move the one that is not named after its topic out of log.dirs")

	_, _, err = dedupeFolders([]folder{at("/a", "x"), at("/b", "x")})
	require.ErrorContains(t, err, "/a/x-0 and /b/x-0 hold the same replica")
	require.ErrorContains(t, err, "move the older of the two folders away")
}
