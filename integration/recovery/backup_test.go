package recovery

import (
	"encoding/json"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/tiering/backup"
	"strandline/tiering/flush"
)

func lastBackupObject[T backup.Snapshot | backup.Offsets](t *testing.T, dir, series string) *T {
	files := filesIn(t, dir, series)
	require.NotEmpty(t, files)
	data, err := os.ReadFile(files[len(files)-1])
	require.NoError(t, err)
	content, err := backup.Decode[T](series, data)
	require.NoError(t, err)
	return content
}

func TestFlushCoversAllBrokersAndNamesTheRest(t *testing.T) {
	t.Parallel()
	dir, set := folderStore(t)
	set["remote.manifest.interval.ms"], set["offsets.topic.num.partitions"] = "10000", "1"
	s := startSite(t, 3, set)
	s.CreateTopic("orders", 3, 3)
	s.CreateTopic("delayed", 1, 3, "remote.copy.lag.ms=3600000")
	s.CreateTopic("local", 1, 3, "remote.storage.enable=false")
	s.CreateTopic("open", 1, 3)
	s.fill("orders", 3, 2, "a")
	s.fill("delayed", 1, 2, "a")
	s.commit("readers", "orders", 1, 2)
	txn := s.client(kgo.TransactionalID("slow"), kgo.TransactionTimeout(5*time.Minute))
	require.NoError(t, txn.BeginTransaction())
	require.NoError(t, txn.ProduceSync(t.Context(), &kgo.Record{Topic: "open"}).FirstErr())
	require.EqualValues(t, 6, s.tier("orders").Backup.UnsavedRecords)
	status := s.run("tier", "status")
	require.Contains(t, status, "would lose 9 records", "one is in the open transaction")
	require.Contains(t, status, "not covered: delayed: remote.copy.lag.ms")

	require.NoError(t, s.client().ProduceSync(t.Context(), &kgo.Record{Topic: "open"}).FirstErr())
	var flushed flush.Progress
	var named sync.WaitGroup
	named.Go(func() {
		out, stderr, code := s.try("tier", "flush", "open")
		assert.Equal(t, 1, code, stderr)
		assert.Contains(t, out, "not covered: open-0: an open transaction")
	})
	out, stderr, code := s.try("tier", "flush", "-o", "json")
	named.Wait()
	require.Equal(t, 1, code, stderr)
	require.NoError(t, json.Unmarshal([]byte(out), &flushed))
	require.EqualValues(t, 4, flushed.Partitions)
	require.Len(t, flushed.NotCovered, 2)
	require.Equal(t, "local", flushed.NotCovered[0].Topic)
	require.Contains(t, flushed.NotCovered[1].Reason, "open transaction")
	require.Len(t, lastBackupObject[backup.Snapshot](t, dir, "cluster-").Topics, 4)
	require.EqualValues(t, 2, lastBackupObject[backup.Offsets](t, dir, "offsets-0-").Groups[0].Offsets[0].Offset)
	require.Contains(t, s.run("tier", "status"), "would lose 2 records", "the open transaction holds both back")
	s.refused("incomplete", "tier", "flush", "local")
	s.refused("no topic", "tier", "flush", "absent")

	require.NoError(t, txn.EndTransaction(t.Context(), kgo.TryAbort))
	require.Contains(t, s.run("tier", "flush"), "not covered: local", "an untiered topic is no failure")

	before := filesIn(t, dir, "offsets-0-")
	began := time.Now().UnixMilli()
	s.run("tier", "flush", "orders")
	require.Equal(t, before, filesIn(t, dir, "offsets-0-"), "nothing has changed")
	require.GreaterOrEqual(t, lastBackupObject[backup.Snapshot](t, dir, "cluster-").CreatedMs, began,
		"a plan dates the snapshot to the flush")
	for offset := range int64(4) {
		s.commit("readers", "orders", 0, offset)
		s.run("tier", "flush", "orders")
	}
	require.Len(t, filesIn(t, dir, "offsets-0-"), 3, "old versions are removed")

	before = filesIn(t, dir, "cluster-")
	startSite(t, 1, set).refused("cluster", "tier", "flush")
	require.Equal(t, before, filesIn(t, dir, "cluster-"), "an empty cluster writes nothing")
}

func TestTheStoreFollowsWithoutAFlush(t *testing.T) {
	t.Parallel()
	dir, set := folderStore(t)
	set["log.remote.copy.max.lag.ms"], set["offsets.topic.num.partitions"] = "10000", "1"
	s := startSite(t, 1, set)
	s.CreateTopic("orders", 2, 1)
	ahead := &kgo.Record{Topic: "orders", Timestamp: time.Now().Add(50 * time.Minute)}
	require.NoError(t,
		s.client(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(t.Context(), ahead).FirstErr())
	s.commit("readers", "orders", 0, 1)
	kit.Eventually(t, time.Minute, "everything is in the store", func() bool {
		return len(filesIn(t, dir, "cluster-")) > 0 && len(filesIn(t, dir, "offsets-0-")) > 0 &&
			s.tier("orders").Backup.UnsavedRecords == 0
	})
	require.Equal(t, 1, strings.Count(s.run("tier", "ls"), "\norders"), "the idle partition has no object")
}
