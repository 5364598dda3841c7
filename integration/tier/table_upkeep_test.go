package tier

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/report"
	"strandline/integration/kit"
)

// startTable starts a broker with the compacted, tiered topic "t".
func startTable(t *testing.T, more ...string) *broker {
	b := start(t, fast(map[string]string{"log.cleaner.backoff.ms": "100"}))
	b.create("t", 1, small(tenRecords,
		append(more, "cleanup.policy", "compact", "remote.storage.enable", "true", "min.cleanable.dirty.ratio", "0.1")...))
	return b
}

// rowKey makes one record in ten live for ever. The others share three keys.
func rowKey(offset int64) string {
	if offset%10 == 0 {
		return fmt.Sprint("once-", offset)
	}
	return fmt.Sprint("often-", offset%3)
}

func (b *broker) writeRows(from, to int64) {
	b.t.Helper()
	for n := from; n < to; n++ {
		r := &kgo.Record{Topic: "t", Key: []byte(rowKey(n)), Value: value("t", 0, n, 1000)}
		require.NoError(b.t, b.cl.ProduceSync(b.t.Context(), r).FirstErr())
		require.Equal(b.t, n, r.Offset)
	}
}

// requireRows checks that the topic ends at end and has each key's latest record.
func (b *broker) requireRows(end int64) {
	b.t.Helper()
	require.Equal(b.t, end, b.offset("t", 0, -1))
	want, got := map[string]int64{}, map[string]int64{}
	for n := range end {
		want[rowKey(n)] = n
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ConsumeTopics("t"))
	require.NoError(b.t, err)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), settled)
	defer cancel()
	for got[rowKey(end-1)] < end-1 {
		fetches := cl.PollFetches(ctx)
		require.NoError(b.t, fetches.Err())
		for _, r := range fetches.Records() {
			require.Equal(b.t, value("t", 0, r.Offset, 1000), r.Value)
			got[string(r.Key)] = r.Offset
		}
	}
	require.Equal(b.t, want, got)
}

// tableStatus returns the first partition's compaction in a command's JSON.
func (b *broker) tableStatus(command ...string) report.TierCompaction {
	b.t.Helper()
	var response struct {
		Partitions []struct{ TierCompaction report.TierCompaction }
	}
	require.NoError(b.t, json.Unmarshal([]byte(b.tableCommand(append(command, "-o", "json")...)), &response))
	return response.Partitions[0].TierCompaction
}

func (b *broker) tableCommand(command ...string) string {
	b.t.Helper()
	out, errOut, code := b.CLI("", append(command, "t", "-b", b.Addr, "--admin", b.Admin)...)
	require.Zero(b.t, code, errOut)
	return out
}

// awaitIdle waits until all below end is compacted, and the store has only live objects.
func (b *broker) awaitIdle(end int64) {
	b.t.Helper()
	kit.Eventually(b.t, settled, "compaction rests and replaced objects are gone", func() bool {
		c := b.tableStatus("tier", "status")
		return int64(c.IndexedOffset) == end && c.Activity == "clean" &&
			slices.Equal(b.liveKeys(), segments(b.directoryKeys()))
	})
}

func TestOlderMetadataTakesTheCompactedManifest(t *testing.T) {
	t.Parallel()
	for name, saved := range map[string]int64{"before the topic had objects": 5, "after some swaps": 35} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startTable(t)
			b.writeRows(0, saved)
			if saved > 10 {
				b.awaitIdle(30)
			}
			require.Zero(t, b.Stop())
			restore := b.backUp("metadata")
			b.resume()
			b.writeRows(saved, 75)
			b.awaitIdle(70)
			keys, before := b.liveKeys(), b.tableStatus("tier", "status")
			require.Zero(t, b.Stop())
			restore()

			b.recoverRestored()
			b.resumeDeletions()
			b.requireRows(75)
			b.awaitIdle(70)
			require.Equal(t, keys, b.liveKeys())
			after := b.tableStatus("tier", "status")
			require.Equal(t, []any{before.Generation, before.Floor}, []any{after.Generation, after.Floor})
			b.writeRows(75, 95)
			b.awaitIdle(90)
			b.requireRows(95)
			b.requireNoErrorButThePause()
		})
	}
}

func TestMetadataFromBeforeAnImportIsRepaired(t *testing.T) {
	t.Parallel()
	b := start(t, fast(map[string]string{"log.cleaner.backoff.ms": "100"}))
	b.create("t", 1, small(tenRecords,
		"cleanup.policy", "compact", "remote.storage.enable", "false", "min.cleanable.dirty.ratio", "0.1"))
	b.writeRows(0, 35)
	kit.Eventually(t, settled, "the local log is compacted", func() bool {
		return b.Metric("strandline_compaction_records_removed_total") > 0
	})
	require.Zero(t, b.Stop())
	restore := b.backUp("metadata")
	b.resume()
	require.NoError(t, b.alter("t", "remote.storage.enable", "true"))
	b.awaitIdle(35)
	b.localOnlyTail("t", 0)
	keys := b.liveKeys()
	require.Zero(t, b.Stop())
	restore()

	b.recoverRestored()
	b.resumeDeletions()
	b.requireRows(35)
	b.awaitIdle(35)
	require.Equal(t, keys, b.liveKeys())
	b.requireNoErrorButThePause()
}

// A snapshot of a running broker knows the store's claim, so the start must see by itself that it is old.
func TestRestoredSnapshotOfATableFollowsTheStore(t *testing.T) {
	t.Parallel()
	b := startTable(t)
	b.writeRows(0, 35)
	b.awaitIdle(30)
	b.Freeze()
	logs, metadata := b.backUp("logs"), b.backUp("metadata")
	b.Signal(syscall.SIGCONT)
	b.writeRows(35, 75)
	b.awaitIdle(70)
	b.Kill()
	logs()
	metadata()
	b.recoverRestored()
	b.resumeDeletions()
	b.writeRows(70, 85)
	b.awaitIdle(80)
	b.requireRows(85)
}

// awaitOneObject waits until compaction has merged all below end.
func (b *broker) awaitOneObject(end int64) {
	b.t.Helper()
	_, errOut, code := b.CLI("", "tier", "flush", "t", "-b", b.Addr)
	require.Zero(b.t, code, errOut)
	b.awaitIdle(end)
	kit.Eventually(b.t, settled, "the objects are merged", func() bool { return len(b.liveKeys()) == 1 })
	b.awaitIdle(end)
}

// startMergingTable is startTable with segments that only a flush seals, and that compaction merges.
func startMergingTable(t *testing.T) *broker {
	b := startTable(t)
	require.NoError(t, b.alter("t", "segment.bytes", "16777216"))
	return b
}

func TestRestoredDisksTakeAMergeWithLaterRecords(t *testing.T) {
	t.Parallel()
	b := startMergingTable(t)
	b.writeRows(0, 15)
	b.awaitOneObject(15)
	require.Zero(t, b.Stop())
	logs, metadata := b.backUp("logs"), b.backUp("metadata")
	b.resume()
	b.writeRows(15, 45)
	b.awaitOneObject(45)
	b.restoreBoth(logs, metadata)
	b.recoverRestored()
	b.requireRows(45)
	b.requireNoErrorButThePause()
}

// The store's merge is from another history here, like that of a copy of the broker.
func TestAMergeOfAnotherHistoryReplacesLocalRecordsOnlyWithConsent(t *testing.T) {
	t.Parallel()
	for name, olderMetadata := range map[string]bool{"both from one moment": false, "with older metadata": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startMergingTable(t)
			b.writeRows(0, 15)
			b.awaitOneObject(15)
			require.Zero(t, b.Stop())
			earlier := b.backUp("metadata")
			b.resume()
			b.flushStore()
			b.Freeze()
			// The store goes back too. A claim that is renewed before the kill would tell the next start of a restore.
			logs, metadata, store := b.backUp("logs"), b.backUp("metadata"), b.backUp("tier")
			b.Signal(syscall.SIGCONT)
			own := &kgo.Record{Topic: "t", Key: []byte("own"), Value: []byte("only on the disk")}
			require.NoError(t, b.cl.ProduceSync(t.Context(), own).FirstErr())
			b.Kill()
			ownLogs, ownMetadata := b.backUp("logs"), b.backUp("metadata")
			if olderMetadata {
				ownMetadata = earlier
			}
			logs()
			metadata()
			store()
			b.resume()
			b.writeRows(15, 45)
			b.awaitOneObject(45)
			b.restoreBoth(ownLogs, ownMetadata)
			b.startRestored()
			b.recoverWithLoss("may drop acknowledged records")
			b.requireRows(45)
		})
	}
}

func TestMoveLeavesNoReplacedObject(t *testing.T) {
	t.Parallel()
	b := startTable(t)
	source, target := filepath.Join(b.Dir, "tier"), filepath.Join(b.Dir, "new")
	move := func() {
		_, errOut, code := b.CLI("", "tier", "move", "file://"+source, "file://"+target)
		require.Zero(t, code, errOut)
	}
	b.writeRows(0, 35)
	b.awaitIdle(30)
	move()
	b.writeRows(35, 75)
	b.awaitIdle(70)
	require.Zero(t, b.Stop())
	move()
	require.NoError(t, os.RemoveAll(source))
	require.NoError(t, os.Rename(target, source))
	b.resume()
	require.Equal(t, b.liveKeys(), segments(b.directoryKeys()))
	b.requireRows(75)
}

func TestCompactionInTheTierIsShown(t *testing.T) {
	t.Parallel()
	b := startTable(t, "min.compaction.lag.ms", "3600000")
	b.writeRows(0, 35)
	b.tiered("t", 0, 3)
	kit.Eventually(t, settled, "the wait is shown", func() bool {
		c := b.tableStatus("topic", "describe")
		return c.Activity == "min_compaction_lag" && c.WaitSeconds != nil && c.UnindexedBytes > 30_000
	})

	b.localOnlyTail("t", 0) // else the object would be repaired
	key := b.liveKeys()[1]
	object := filepath.Join(b.Dir, "tier", key)
	require.NoError(t, os.Rename(object, filepath.Join(b.Dir, "hidden")))
	require.NoError(t, b.alter("t", "min.compaction.lag.ms", "0", "max.compaction.lag.ms", "1000"))
	kit.Eventually(t, settled, "failure and overdue time are shown", func() bool {
		c := b.tableStatus("tier", "status")
		return c.Failure != nil && c.Failure.Object == key && c.OverdueSeconds > 0
	})
	for _, command := range [][]string{{"tier", "status"}, {"topic", "describe"}} {
		text := b.tableCommand(command...)
		t.Log(text)
		require.Regexp(t, "indexing failed .*"+key, text)
		require.Contains(t, text, "erasure is overdue by")
	}
	require.Positive(t, b.Metric("strandline_remote_compaction_overdue_seconds"))
	require.EqualValues(t, 1, b.Metric("strandline_remote_compaction_failing_partitions"))

	require.NoError(t, os.Rename(filepath.Join(b.Dir, "hidden"), object))
	b.awaitIdle(35)
	c := b.tableStatus("topic", "describe")
	require.Nil(t, c.Failure)
	require.Zero(t, c.OverdueSeconds+float64(c.DeadBytes))
	require.EqualValues(t, c.LiveBytes, b.Metric("strandline_remote_compaction_bytes", `state="live"`))
	require.InDelta(t, 7500, c.LiveBytes, 1000)
	require.Greater(t, b.Metric("strandline_remote_compaction_reclaimed_bytes_total"), 25_000.)
	b.requireRows(35)
}

func TestBrokerDefaultDoesNotCompactTheTier(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, small(tenRecords, "remote.storage.enable", "true"))
	require.Zero(t, b.tableStatus("topic", "describe"))
	b.Set("log.cleanup.policy", "compact")
	b.again(false)
	require.Equal(t, report.CompactionNotRequested, b.tableStatus("tier", "status").Activity)
	require.Contains(t, b.tableCommand("topic", "describe"), "set cleanup.policy on the topic")
}
