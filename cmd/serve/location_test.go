package serve

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/disk"
)

func TestDamagedStoreRecordNamesItsRemedy(t *testing.T) {
	const name = "/" + storeRecord
	fs, n := disk.NewCrash(1), &Node{}
	n.cfg.FS = fs
	require.NoError(t, disk.WriteFileAtomic(fs, name, nil))
	_, err := n.readStoreRecord(name)
	require.ErrorContains(t, err, "run: rm "+name)
	require.NoError(t, fs.Remove(name))
	_, err = n.readStoreRecord(name)
	require.NoError(t, err)
}
