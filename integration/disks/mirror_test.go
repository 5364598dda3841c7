package disks

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/integration/kit/mirrorcheck"
)

// TestMirrorBacklogLargerThanTheDisks copies a topic that fits on no broker's disk. Segment size and local retention
// keep their defaults, so only the shortage of space moves records to the store.
func TestMirrorBacklogLargerThanTheDisks(t *testing.T) {
	t.Parallel()
	const diskBytes, partitions, valueBytes = 96 * mib, 3, 64 << 10
	brokers, records := 1, 120*mib/valueBytes
	if kit.Long() {
		brokers, records = 3, 3*records
	}
	target := kit.NewCluster(t, brokers, map[string]string{
		"remote.store.url":    "file://" + t.TempDir(),
		"disk.reserved.bytes": fmt.Sprint(24 * mib),
	})
	for _, n := range target.Nodes {
		n.Set("log.dirs", filepath.Join(kit.NewDisk(t, diskBytes).Path, "logs"))
	}
	target.Start()
	defer target.KillAll() // before the disks are unmounted

	source := kit.StartCluster(t, 1, nil)
	source.CreateTopic("orders", partitions, 1)
	theirs, ours := source.Client(kgo.RecordPartitioner(kgo.ManualPartitioner())), target.Client()
	random, produced := rand.NewChaCha8([32]byte{}), kgo.AbortingFirstErrPromise(theirs)
	for i := range records {
		value := make([]byte, valueBytes)
		_, _ = random.Read(value)
		theirs.Produce(t.Context(), &kgo.Record{Topic: "orders", Partition: int32(i % partitions), Value: value},
			produced.Promise())
	}
	require.NoError(t, produced.Err())

	_, stderr, code := target.Node(1).CLI("", "mirror", "create", "old", "--source", source.Node(1).Addr)
	require.Zero(t, code, stderr)
	kit.Eventually(t, 3*time.Minute, "the backlog is copied", func() bool {
		ends, _ := kadm.NewClient(ours).ListEndOffsets(t.Context(), "orders")
		copied := 0
		ends.Each(func(o kadm.ListedOffset) { copied += int(o.Offset) })
		return copied == records
	})
	kit.AwaitMirrored(t, theirs, ours, "orders", mirrorcheck.Options{})
	target.AwaitInSync("orders")
	for _, n := range target.Nodes {
		require.NotContains(t, n.Log(), "log directory is full", "the mirror must leave room for clients")
	}
}

// Broker 3 has room for clients, but not for a mirror. It follows the partition that gets records.
func TestMirrorWaitsForAFollowersDisk(t *testing.T) {
	t.Parallel()
	const reserve = 64 * mib
	source := kit.StartCluster(t, 1, nil)
	source.CreateTopic("orders", 3, 1)
	target := kit.NewCluster(t, 3, map[string]string{"disk.reserved.bytes": fmt.Sprint(reserve)})
	small := kit.NewDisk(t, 2*reserve)
	target.Node(3).Set("log.dirs", filepath.Join(small.Path, "logs"))
	target.Start()
	defer target.KillAll() // before the disk is unmounted
	target.CreateTopic("own", 1, 3)
	_, stderr, code := target.Node(1).CLI("", "mirror", "create", "old", "--source", source.Node(1).Addr)
	require.Zero(t, code, stderr)
	theirs, ours := source.Client(), target.Client()
	kit.AwaitMirrored(t, theirs, ours, "orders", mirrorcheck.Options{})
	followed := int32(0)
	for target.Leader("orders", followed) == 3 {
		followed++
	}

	var usage syscall.Statfs_t
	require.NoError(t, syscall.Statfs(small.Path, &usage))
	filler := filepath.Join(small.Path, "filler")
	require.NoError(t, os.WriteFile(filler, make([]byte, int64(usage.Bavail)*usage.Bsize-reserve-reserve/6), 0o600))
	kit.Eventually(t, kit.ClusterTimeout, "the status names the broker", func() bool {
		source.Write("orders", followed, "a")
		status, _, _ := target.Node(1).CLI("", "mirror", "status", "old")
		return strings.Contains(status, "broker 3 has little disk space")
	})
	target.Write("own", 0, "a")
	target.AwaitInSync("orders", "own")

	require.NoError(t, os.Remove(filler))
	kit.AwaitMirrored(t, theirs, ours, "orders", mirrorcheck.Options{})
	require.NotContains(t, target.Node(3).Log(), "log directory is full")
}
