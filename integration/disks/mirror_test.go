package disks

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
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
	target := kit.NewCluster(t, brokers, map[string]string{"remote.store.url": "file://" + t.TempDir(), "disk.reserved.bytes": fmt.Sprint(24 * mib)})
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
		theirs.Produce(t.Context(), &kgo.Record{Topic: "orders", Partition: int32(i % partitions), Value: value}, produced.Promise())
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
