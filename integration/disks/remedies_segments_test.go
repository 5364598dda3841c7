package disks

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// withBadBlock returns a running broker that knows record 4 to be damaged, and a function that restores the file.
func withBadBlock(t *testing.T, configs map[string]string) (b *broker, restore func()) {
	b = withEightRecords(t, configs)
	b.stop()
	restore = b.backUp(b.segmentFile(3))
	b.zeroSecondBatch(3)
	require.NoError(t, os.WriteFile(strings.TrimSuffix(b.segmentFile(3), ".log")+".damage", nil, 0o600))
	b.MustStart()
	return b, restore
}

func TestAQueuesWorkerNamesTheBadBlockAtWhichItStops(t *testing.T) {
	t.Parallel()
	b, _ := withBadBlock(t, nil)
	stdout, stderr, code := b.CLI("", "consume", "t", "--share", "workers", "--exit-at-end", "--timeout", "20s",
		"-o", "json")
	require.Equal(t, 1, code)
	require.Equal(t, 4, strings.Count(stdout, "\n"), stderr)
	require.Equal(
		t,
		2,
		strings.Count(stderr, "partition 0 is damaged at offset 4"),
		"a warning, then the error: %s",
		stderr,
	)
}

func TestRemediesForABadBlock(t *testing.T) {
	t.Parallel()
	t.Run("restore the file", func(t *testing.T) {
		b, restore := withBadBlock(t, nil)
		b.statusSays("restore the segment file and restart")
		restore()
		b.stop()
		b.requireRecords(0, allEight...)
	})
	for _, policy := range []string{"delete", "compact"} {
		t.Run("salvage with cleanup.policy="+policy, func(t *testing.T) {
			b, _ := withBadBlock(t, map[string]string{"cleanup.policy": policy})
			command := b.statusSays("loses only 1 offset.* So stop this broker, run `strandline (.*?) --execute`")[0]
			b.runOffline(command+" --execute", 1, "stop its broker first")
			b.runOffline(command, 0, "t-0: offsets 4 to 4 are damaged")
			b.stop()
			require.NoFileExists(t, b.segmentFile(3)+".bad")
			b.runOffline(command+" --execute", 0, b.segmentFile(3)+".bad")
			b.runOffline(command+" --execute", 0, "has no damaged batch")
			b.requireRecords(0, 0, 1, 2, 3, 5, 6, 7)
			b.cli("cluster", "status", "--check")
		})
	}
	t.Run("restore the file after a salvage", func(t *testing.T) {
		b, restore := withBadBlock(t, nil)
		b.stop()
		b.runOffline("segment salvage --execute "+b.segmentFile(3), 0, "salvaged")
		b.MustStart()
		b.stop()
		restore()
		b.shell(`rm "${1%.log}.timeindex" "$2"`, b.segmentFile(3), b.path("logs", "t-0", "segment-inventory.tmp"))
		b.requireRecords(0, allEight...)
		require.NotContains(t, b.Log(), "records are missing")
	})
	t.Run("trim a compacted topic with transactions", func(t *testing.T) {
		b, _ := withBadBlock(t, map[string]string{"cleanup.policy": "compact"})
		producer, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
		require.NoError(t, err)
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(b.ctx(), kgo.KeyStringRecord("key", "committed")).FirstErr())
		require.NoError(t, producer.EndTransaction(b.ctx(), kgo.TryCommit))
		producer.Close()
		b.stop()
		b.runOffline(
			"segment salvage --execute "+b.segmentFile(3),
			1,
			"--before 5` shows that plan (a tiered or compacted topic needs --before 6",
		)
		b.MustStart()
		said := b.statusSays(
			"up to offset 5: 6 offsets.* So set (\\S+), (\\S+) and (\\S+) in one command, and run `strandline (.*?)`")
		b.cli("topic", "alter", "t", "--config", said[0], "--config", said[1], "--config", said[2])
		b.cli(strings.Fields(said[3])...)
		b.requireRecords(0, 6, 7)
	})
}

const lostTailRemedy = `were durable and are missing \(restore the folder; or, to go on without them, ` +
	`stop the broker, take the partition out of (\S+) by deleting its line, and lower the count in line 2 by one\)`

// giveUpLostTail carries out the second half of lostTailRemedy.
func (b *broker) giveUpLostTail() {
	b.t.Helper()
	name := b.path("logs", b.startSays(lostTailRemedy)[0])
	b.shell(`sed -i '/^t 0 /d' "$1"`, name)
	b.shell(`sed -i "2s/.*/$(($(sed -n 2p "$1") - 1))/" "$1"`, name)
}

func TestRemediesForALostTail(t *testing.T) {
	t.Parallel()
	withLostTail := func(t *testing.T) (b *broker, restore func()) {
		b = withEightRecords(t, nil)
		b.stop()
		restore = b.backUp(b.path("logs", "t-0"))
		require.NoError(t, os.Remove(b.segmentFile(6)))
		return b, restore
	}
	t.Run("restore the folder", func(t *testing.T) {
		b, restore := withLostTail(t)
		b.startSays(lostTailRemedy + "(?s).*bring their folders back from a copy and restart")
		restore()
		b.requireRecords(0, allEight...)
	})
	t.Run("go on without the records", func(t *testing.T) {
		b, _ := withLostTail(t)
		b.giveUpLostTail()
		b.requireRecords(0, 0, 1, 2, 3, 4, 5)
	})
	t.Run("move the folder away", func(t *testing.T) {
		b, _ := withLostTail(t)
		folder := b.startSays(`move the folder (\S+) out of the log directory and restart.* it begins empty`)[0]
		require.NoError(t, os.Rename(folder, b.path("aside")))
		b.requireRecords(0)
	})
	t.Run("delete the topic", func(t *testing.T) {
		b, _ := withLostTail(t)
		b.Set("listeners", "PLAINTEXT://"+b.Addr) // only a ready broker would tell another port
		b.Spawn()
		b.awaitText(b.Log, "or delete the topics")
		b.cli("topic", "delete", "t")
		require.NoError(t, b.AwaitReady(kit.ClusterTimeout))
		b.cli("topic", "create", "t")
		b.requireRecords(0)
	})
}

func TestRemedyForASegmentThatKeepsItsReplicaOffline(t *testing.T) {
	t.Parallel()
	cut := func(b *broker, base int) {
		command := b.startSays("give up only this segment's records.* run `(.*?)` as its user, and start it")[0]
		require.Contains(b.t, command, b.segmentFile(base))
		b.shell(command)
	}
	t.Run("a bad block hides the log's end", func(t *testing.T) {
		b := withEightRecords(t, nil)
		b.killAtRecoveryPoint(8)
		b.zeroSecondBatch(6)
		cut(b, 6)
		b.giveUpLostTail()
		b.requireRecords(0, 0, 1, 2, 3, 4, 5, 6)
	})
	t.Run("a bad block may hide a transaction's outcome", func(t *testing.T) {
		b := withEightRecords(t, map[string]string{"internal.segment.bytes": "100000"})
		producer, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
		require.NoError(t, err)
		kit.Transact(t, producer, kgo.TryCommit, "committed")
		producer.Close()
		b.killAtRecoveryPoint(10)
		b.zeroSecondBatch(0)
		cut(b, 0)
		b.giveUpLostTail()
		b.requireRecords(0, 0)
	})
	t.Run("an older segment ends within a batch", func(t *testing.T) {
		b := withEightRecords(t, nil)
		b.stop()
		require.NoError(t, os.Truncate(b.segmentFile(3), remedyValueBytes*3/2))
		cut(b, 3)
		b.requireRecords(0, 0, 1, 2, 3, 6, 7)
	})
	t.Run("restore the file", func(t *testing.T) {
		b := withEightRecords(t, nil)
		b.killAtRecoveryPoint(8)
		restore := b.backUp(b.segmentFile(6))
		b.zeroSecondBatch(6)
		b.startSays(`remedy="restore the file from a copy and restart`)
		restore()
		b.requireRecords(0, allEight...)
	})
}

func TestRemedyForALostFirstSegment(t *testing.T) {
	t.Parallel()
	b := withEightRecords(t, map[string]string{
		"remote.storage.enable": "true",
		"remote.copy.lag.ms":    "3600000",
		"remote.copy.lag.bytes": strconv.Itoa(mib),
	})
	b.cli("topic", "trim", "t", "--before", "1", "--execute") // the catalog now has the log's start
	b.stop()
	restore := b.backUp(b.segmentFile(0))
	require.NoError(t, os.Remove(b.segmentFile(0)))
	b.startSays("if a backup has the segment files, stop the broker and copy them into the partition's folder")
	restore()
	b.requireRecords(0, allEight[1:]...)
}

func TestRemedyForAFolderOfAnUnknownTopic(t *testing.T) {
	t.Parallel()
	b := withEightRecords(t, nil)
	b.create("other", 1, nil)
	b.mustWrite("other", 0, 1, remedyValueBytes)
	b.stop()
	b.shell(`cd "$1" && rm -r t-0 && cp -a other-0 t-0 && rm t-0/partition.metadata`, b.path("logs"))
	folder := b.startSays(`folder=(\S+) .*else move the folder out of the log directory and restart`)[0]
	require.NoError(t, os.Rename(folder, b.path("aside")))
	b.requireRecords(0)
}
