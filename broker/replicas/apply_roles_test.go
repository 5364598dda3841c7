package replicas

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
	"strandline/internal/finding"
)

func TestALogThatEndsBeforeItsUploadsSaysThatItWaitsForTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, ctl, remote := disktest.NewCrash(1), newController(t), &tier{}
		n := tieredNode(t, fs, ctl, remote)
		topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "true"})
		synctest.Wait()
		n.keys(topic, "k")
		require.Empty(t, n.m.StoreWait())
		n.stop()

		remote.set(5)
		n = tieredNode(t, fs, ctl, remote)
		defer n.stop()
		pass()
		require.Contains(t, n.m.StoreWait(), "1 partitions wait for the object store")
		ready, reasons := n.m.Ready()
		require.False(t, ready)
		require.Contains(t, finding.Texts(reasons), n.m.StoreWait())

		remote.set(1)
		rounds(2 * failedReplicaRetryInterval)
		require.Empty(t, n.m.StoreWait())
	})
}
