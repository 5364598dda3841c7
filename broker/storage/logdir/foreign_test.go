package logdir

import (
	"path"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
)

func TestWhichFoldersAreForeign(t *testing.T) {
	for file, foreign := range map[string]bool{
		"t-0/partition.metadata.tmp":   false,
		"t-0":                          true,
		"t-0/debug.log":                true,
		"t-0/" + PartitionMetadataName: false,
		"t-0/00000000000000000000.log": false,
	} {
		fs := initialised(t)
		dirs, err := Open(dirsConfig(fs, twoDirs...))
		require.NoError(t, err)
		name := path.Join(dirs.Listed[0].Path, file)
		require.NoError(t, fs.MkdirAll(path.Dir(name)))
		require.NoError(t, disk.WriteFileAtomic(fs, name, []byte("text")))
		folder := Folder{in: dirs.Listed[0], Key: Key{Topic: "t"}}
		require.Equal(t, foreign, folder.IsForeign(fs), file)
	}
}

func TestOnlyOwnNamesCountAsSuffixed(t *testing.T) {
	for _, suffix := range []string{DeleteSuffix, StraySuffix, FutureSuffix} {
		require.True(t, IsSuffixedFolderName(SuffixedFolderName(Key{Topic: "t"}, suffix)))
		require.False(t, IsSuffixedFolderName("to"+suffix))
	}
}
