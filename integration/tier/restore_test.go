package tier

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/tiering/manifest"
)

// backUp copies a directory of a stopped broker and returns the function that restores it.
func (b *broker) backUp(name string) (restore func()) {
	dir := filepath.Join(b.Dir, name)
	saved := copyDisk(b.t, dir)
	return func() {
		require.NoError(b.t, os.RemoveAll(dir))
		require.NoError(b.t, os.CopyFS(dir, os.DirFS(saved)))
	}
}

func (b *broker) resume() {
	b.t.Helper()
	b.MustStart()
	b.connect()
}

// resumeWithoutRetention starts a run in which a trim does not seal and upload the active segment.
func (b *broker) resumeWithoutRetention() {
	b.t.Helper()
	const key = "log.initial.task.delay.ms"
	b.Set(key, "3600000")
	b.resume()
	b.Set(key, fast()[key])
}

func (b *broker) removeFiles(pattern string) {
	b.t.Helper()
	names, err := filepath.Glob(filepath.Join(b.Dir, pattern))
	require.NoError(b.t, err)
	require.NotEmpty(b.t, names, pattern)
	for _, name := range names {
		require.NoError(b.t, os.RemoveAll(name))
	}
}

func (b *broker) refusesToStart(words ...string) {
	b.t.Helper()
	b.Spawn()
	require.Equal(b.t, 3, b.Wait(time.Minute))
	for _, word := range words {
		require.Contains(b.t, b.Log(), word)
	}
}

// stampBase plus an offset is the timestamp that fill gives a record.
var stampBase = time.Now().Add(-time.Hour).UnixMilli()

// tenRecords is a segment size that holds ten of fill's records.
const tenRecords = 11_200

// fill writes records [from, to), one per batch.
func (b *broker) fill(topic string, from, to int64) {
	b.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(b.t, err)
	defer cl.Close()
	for n := from; n < to; n++ {
		r := &kgo.Record{Topic: topic, Value: value(topic, 0, n, 1000), Timestamp: time.UnixMilli(stampBase + n)}
		require.NoError(b.t, cl.ProduceSync(b.t.Context(), r).FirstErr())
		require.Equal(b.t, n, r.Offset)
	}
}

// offload is fill, and waits until only the last segment is local.
func (b *broker) offload(topic string, from, to int64) {
	b.t.Helper()
	b.fill(topic, from, to)
	kit.Eventually(b.t, settled, "only the last segment is local", func() bool {
		return b.partition(topic, 0).LocalStartOffset == to-10
	})
}

// recordAt returns the first record that a fetch at the offset gets.
func (b *broker) recordAt(topic string, offset int64) *kgo.Record {
	b.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}}))
	require.NoError(b.t, err)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), settled)
	defer cancel()
	fetches := cl.PollRecords(ctx, 1)
	require.NoError(b.t, fetches.Err())
	return fetches.Records()[0]
}

// requireNext checks where a fetch and a lookup by time of an offset arrive.
func (b *broker) requireNext(topic string, offset, want int64) {
	b.t.Helper()
	require.Equal(b.t, want, b.recordAt(topic, offset).Offset)
	require.Equal(b.t, want, b.offset(topic, 0, stampBase+offset))
}

func (b *broker) requireCountersRiseAt(topic string, offset int64) {
	b.t.Helper()
	before, after := b.recordAt(topic, offset-1), b.recordAt(topic, offset)
	require.Greater(b.t, after.LeaderEpoch, before.LeaderEpoch)
	require.Greater(b.t, after.ProducerID, before.ProducerID)
}

func TestOlderMetadataIsRepaired(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*broker){
		"after a stop": func(b *broker) { require.Zero(b.t, b.Stop()) },
		"without a checkpoint": func(b *broker) {
			b.Kill()
			b.removeFiles("logs/metadata-checkpoint")
			b.removeFiles("logs/remote-claim.json")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := start(t, fast(map[string]string{"offsets.topic.num.partitions": "3"}))
			store := filepath.Join(b.Dir, "tier")
			for _, topic := range []string{"grown", "trimmed", "recreated"} {
				b.create(topic, 1, small(tenRecords))
				b.offload(topic, 0, 20)
			}
			b.create("empty", 1, small(tenRecords))
			require.Zero(t, b.Stop())
			restore := b.backUp("metadata")
			b.resume()
			b.remove("recreated")
			b.create("recreated", 2, small(tenRecords))
			b.create("local", 1, map[string]string{"remote.storage.enable": "false"})
			b.fill("local", 0, 50)
			b.offload("recreated", 0, 50)
			b.offload("empty", 0, 50)
			b.offload("grown", 20, 50)
			b.offload("trimmed", 20, 50)
			b.trim("trimmed", 25)
			offsets := kadm.Offsets{}
			offsets.AddOffset("grown", 0, 33, -1)
			require.NoError(t, b.admin.CommitAllOffsets(t.Context(), "g", offsets))
			kit.Eventually(t, settled, "expired objects are gone", func() bool {
				return b.objects(store, b.id("trimmed")) == 2
			})
			keys := b.liveKeys()
			stop(b)
			restore()

			b.resume()
			require.Equal(t, keys, b.liveKeys())
			for topic, first := range map[string]int64{"grown": 0, "trimmed": 25, "recreated": 0, "empty": 0, "local": 0} {
				require.Equal(t, first, b.offset(topic, 0, -2), topic)
				b.check(topic, 0, first, 50, 1000)
				b.requireNext(topic, 33, 33)
			}
			committed, err := b.admin.FetchOffsets(t.Context(), "g")
			require.NoError(t, err)
			require.EqualValues(t, 33, committed["grown"][0].At)
			b.offload("recreated", 50, 70) // under its own configs
			b.requireCountersRiseAt("recreated", 50)
			b.resumeDeletions()
			b.awaitDeletes(store, "later")
			require.NotContains(t, b.Log(), "level=ERROR")
			b.again(true)
			require.NotContains(t, b.Log(), "older than the logs")
			b.check("recreated", 0, 0, 70, 1000)
		})
	}
}

func TestRepairKeepsLaterChangesOfTopics(t *testing.T) {
	t.Parallel()
	b := start(t, fast(map[string]string{"log.remote.storage.enable": "false"}))
	b.create("kept", 1, map[string]string{"retention.ms": "1"})
	b.create("deleted", 1, nil)
	require.Zero(t, b.Stop())
	older := b.backUp("metadata")
	b.resume()
	for i := range 40 { // more commands than the repair needs
		require.NoError(t, b.alter("kept", "retention.ms", fmt.Sprint(86_400_000+i)))
	}
	_, err := b.admin.UpdatePartitions(t.Context(), 3, "kept")
	require.NoError(t, err)
	b.remove("deleted")
	require.Zero(t, b.Stop())
	newer := b.backUp("metadata")
	older()
	b.resume()
	topics, err := b.admin.ListTopics(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"kept"}, topics.Names())
	require.Len(t, topics["kept"].Partitions, 3)
	configs, err := b.admin.DescribeTopicConfigs(t.Context(), "kept")
	require.NoError(t, err)
	values := map[string]string{}
	for _, c := range configs[0].Configs {
		values[c.Key] = c.MaybeValue()
	}
	require.Equal(t, "86400039", values["retention.ms"])

	// The second backup has a higher index than the repaired metadata, but is older.
	b.create("since", 1, nil)
	b.fill("since", 0, 3)
	require.Zero(t, b.Stop())
	newer()
	b.resume()
	b.check("since", 0, 0, 3, 1000)
}

func TestCountersRiseAboveTheLogsWithoutOtherEvidence(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, nil)
	require.Zero(t, b.Stop())
	restore := b.backUp("metadata")
	b.resume()
	b.fill("t", 0, 1)
	b.Kill()
	b.removeFiles("logs/metadata-checkpoint")
	restore()
	b.resume()
	b.fill("t", 1, 2)
	b.requireCountersRiseAt("t", 1)
}

// The backup has the intent of an upload that completed afterwards.
func TestRepairPublishesAStartedUpload(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, small(tenRecords))
	reached := filepath.Join(t.TempDir(), "reached")
	b.Env("STRANDLINE_STEP=upload:1", "STRANDLINE_STEP_FILE="+reached)
	b.again(false)
	b.fill("t", 0, 20)
	kit.Eventually(t, settled, "the object is complete", func() bool { _, err := os.Stat(reached); return err == nil })
	b.Kill()
	b.removeFiles("logs/t-0/00000000000000000000.*") // as after the publish
	b.Env("STRANDLINE_STEP=")
	b.resume()
	b.check("t", 0, 0, 20, 1000)
	_, catalog := b.Get("/tier/segments")
	require.Contains(t, catalog, `"live"`)
	require.NotContains(t, catalog, `"started"`, "the sweeper would delete the object")
}

func TestRepairRefusesToLoseRecords(t *testing.T) {
	t.Parallel()
	b := start(t, fast(map[string]string{"remote.manifest.interval.ms": "3600000"})) // footers only
	require.Zero(t, b.Stop())
	metadata := b.backUp("metadata")
	b.resume()
	b.create("t", 1, small(tenRecords))
	b.offload("t", 0, 60)
	require.Zero(t, b.Stop())
	store := b.backUp("tier")
	metadata()
	b.removeFiles("tier")
	require.NoError(t, os.WriteFile(filepath.Join(b.Dir, "tier"), nil, 0o600))
	for range 8 { // each start raises the metadata's index
		b.refusesToStart("Make the store available")
	}
	b.removeFiles("tier")
	b.refusesToStart("is empty or is not the store")
	store()
	b.removeFiles("tier/*/*/*/0/000000000000000000[14]0-*.seg")
	accept := filepath.Join(b.Dir, "metadata", "accept-data-loss")
	b.refusesToStart("offsets 10 to 19 of t-0, offsets 40 to 49 of t-0", "touch "+accept)
	require.NoError(t, os.WriteFile(accept, nil, 0o600))
	b.resume()
	require.NoFileExists(t, accept)
	b.requireNext("t", 5, 5)
	b.requireNext("t", 15, 20)
	b.requireNext("t", 45, 50)
	b.again(false)
	b.offload("t", 60, 70)
	b.requireNext("t", 45, 50)
}

func TestDisksOlderThanTheStore(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, small(tenRecords))
	b.fill("t", 0, 15)
	require.Zero(t, b.Stop())
	logs, metadata := b.backUp("logs"), b.backUp("metadata")
	b.resume()
	b.offload("t", 15, 50)
	for _, both := range []bool{false, true} {
		require.Zero(t, b.Stop())
		logs()
		if both {
			metadata()
			b.removeFiles("metadata/remote-claim.json")
		}
		b.resume()
		b.fill("t", 40, 42)
		b.check("t", 0, 0, 42, 1000)
		require.NotContains(t, b.Log(), "level=ERROR")
	}
	// Objects never replace other records that the log has at their offsets.
	require.Zero(t, b.Stop())
	logs()
	metadata()
	store := b.backUp("tier")
	b.removeFiles("tier/*/*/*/0/00000000000000000010-*.seg") // hides that the store is ahead
	b.resume()
	b.write("t", 0, 15, 2, 500, time.Time{})
	require.Zero(t, b.Stop())
	store()
	b.removeFiles("metadata/remote-claim.json")
	b.resume()
	b.check("t", 0, 15, 17, 500)
}

// A snapshot of a running broker knows the store's claim, so only the objects show
// that it is old. Their offsets must not be used again.
func TestRestoredSnapshotFindsLaterUploads(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, small(tenRecords))
	b.offload("t", 0, 20)
	b.Freeze()
	logs, metadata := b.backUp("logs"), b.backUp("metadata")
	b.Signal(syscall.SIGCONT)
	b.offload("t", 20, 50)
	b.Kill()
	logs()
	metadata()
	b.resume()
	b.offload("t", 40, 60)
	b.check("t", 0, 0, 60, 1000)
}

func TestDisksOlderThanTheStoresLogStart(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, small(tenRecords))
	b.offload("t", 0, 20)
	require.Zero(t, b.Stop())
	logs, metadata := b.backUp("logs"), b.backUp("metadata")
	b.resume()
	b.offload("t", 20, 60)
	b.trim("t", 30)
	kit.Eventually(t, settled, "the trimmed objects are gone", func() bool {
		return b.objects(filepath.Join(b.Dir, "tier"), b.id("t")) == 2
	})
	require.Zero(t, b.Stop())
	logs()
	metadata()
	b.removeFiles("metadata/remote-claim.json")
	b.refusesToStart("move these folders", "t-0")
	b.removeFiles("logs/t-0")
	b.resume()
	b.fill("t", 50, 52)
	b.check("t", 0, 30, 52, 1000)
}

// restoreBoth stops the broker and puts both directories back as docs/restoring-disks.md says.
func (b *broker) restoreBoth(logs, metadata func()) {
	b.t.Helper()
	require.Zero(b.t, b.Stop())
	logs()
	metadata()
	b.removeFiles("metadata/remote-claim.json")
}

// keepLocal returns topic settings that keep uploaded segments on disk.
func keepLocal() map[string]string { return small(tenRecords, "local.retention.bytes", "1000000") }

// awaitManifest waits until the store's manifest of partition 0 has the log start offset.
func (b *broker) awaitManifest(topic string, logStart int64) {
	b.t.Helper()
	b.awaitManifestThat(topic, "has the log start", func(m *manifest.Manifest) bool {
		return m.Partition.Partition == 0 && int64(m.LogStart) == logStart
	})
}

func TestRestoredDisksTakeTheStoresLogStart(t *testing.T) {
	t.Parallel()
	// The backup has [0, 25). Expired objects stay, so that each case is the same in every run.
	b := start(t, fast(map[string]string{"remote.object.delete.delay.ms": "3600000"}))
	cases := map[string]struct{ written, first, end int64 }{
		"in-the-catalog":   {45, 5, 40},
		"past-the-backup":  {45, 27, 40},
		"in-a-later-one":   {45, 33, 40},
		"past-the-uploads": {45, 43, 43},
	}
	for topic := range cases {
		b.create(topic, 1, keepLocal())
		b.fill(topic, 0, 25)
		b.tiered(topic, 0, 2)
	}
	require.Zero(t, b.Stop())
	logs, metadata := b.backUp("logs"), b.backUp("metadata")
	b.resumeWithoutRetention()
	for topic, c := range cases {
		b.fill(topic, 25, c.written)
		b.tiered(topic, 0, c.written/10)
		b.trim(topic, c.first)
		b.awaitManifest(topic, c.first)
	}
	b.restoreBoth(logs, metadata)
	b.resume()
	for topic, c := range cases {
		require.Equal(t, c.first, b.offset(topic, 0, -2), topic)
		require.NoError(t, b.alter(topic, "local.retention.bytes", "1"))
		b.offload(topic, c.end, c.end+20)
	}
	b.again(false)
	for topic, c := range cases {
		b.check(topic, 0, c.first, c.end+20, 1000)
	}
	require.NotContains(t, b.Log(), "level=ERROR")
}

func TestRestoredDisksReachTheStoresLogStart(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	firsts := map[string]int64{"inside": 15, "between": 20}
	for topic := range firsts {
		b.create(topic, 1, keepLocal())
		b.fill(topic, 0, 25)
		b.tiered(topic, 0, 2)
	}
	require.Zero(t, b.Stop())
	logs, metadata := b.backUp("logs"), b.backUp("metadata")
	b.resume()
	for topic, first := range firsts {
		b.trim(topic, first)
		b.awaitManifest(topic, first)
	}
	b.restoreBoth(logs, metadata)
	b.resume()
	for topic, first := range firsts {
		require.Equal(t, first, b.offset(topic, 0, -2), topic)
		require.NoError(t, b.alter(topic, "local.retention.bytes", "1"))
		b.offload(topic, 25, 40)
		b.check(topic, 0, first, 40, 1000)
	}
	require.NotContains(t, b.Log(), "level=ERROR")
}

// Nothing proves that a deletion in the active segment was meant for these records.
func TestRestoredDisksKeepRecordsThatWereNeverUploaded(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, keepLocal())
	b.fill("t", 0, 25)
	b.tiered("t", 0, 2)
	require.Zero(t, b.Stop())
	logs, metadata := b.backUp("logs"), b.backUp("metadata")
	b.resumeWithoutRetention()
	b.trim("t", 23)
	b.awaitManifest("t", 23)
	b.restoreBoth(logs, metadata)
	b.refusesToStart("To give up the local records")
	require.Contains(t, b.Log(), "accept-data-loss")
	require.NoError(t, os.WriteFile(filepath.Join(b.Dir, "metadata", "accept-data-loss"), nil, 0o600))
	b.resume()
	b.trim("t", 23)
	b.check("t", 0, 23, 25, 1000)
}

// The store's manifest is from another history here, like that of a copy of the broker.
func TestLogStartOfAnotherHistoryDeletesNothing(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, keepLocal())
	b.fill("t", 0, 3)
	require.Zero(t, b.Stop())
	logs, metadata, store := b.backUp("logs"), b.backUp("metadata"), b.backUp("tier")
	b.resume()
	b.write("t", 0, 3, 5, 500, time.Time{})
	require.Zero(t, b.Stop())
	ownLogs, ownMetadata := b.backUp("logs"), b.backUp("metadata")
	logs()
	metadata()
	store()
	b.resumeWithoutRetention()
	b.fill("t", 3, 8)
	b.trim("t", 6)
	b.awaitManifest("t", 6)
	b.restoreBoth(ownLogs, ownMetadata)
	b.refusesToStart("do not continue the local logs")
	require.NoError(t, os.WriteFile(filepath.Join(b.Dir, "metadata", "accept-data-loss"), nil, 0o600))
	b.resume()
	require.Zero(t, b.offset("t", 0, -2))
	b.check("t", 0, 3, 8, 500)
}

// Both histories share the uploaded records. Only the leader epochs tell them apart.
func TestLogStartOfAnotherHistoryKeepsUploadedRecords(t *testing.T) {
	t.Parallel()
	b := start(t, fast(map[string]string{"remote.object.delete.delay.ms": "3600000"}))
	b.create("t", 1, keepLocal())
	b.fill("t", 0, 25)
	b.tiered("t", 0, 2)
	require.Zero(t, b.Stop())
	logs, metadata, store := b.backUp("logs"), b.backUp("metadata"), b.backUp("tier")
	b.resume()
	b.fill("t", 25, 27)
	require.Zero(t, b.Stop())
	ownLogs, ownMetadata := b.backUp("logs"), b.backUp("metadata")
	logs()
	metadata()
	store()
	b.resume()
	b.trim("t", 15)
	b.awaitManifest("t", 15)
	b.restoreBoth(ownLogs, ownMetadata)
	b.resume()
	require.Zero(t, b.offset("t", 0, -2))
	b.check("t", 0, 0, 27, 1000)
}

func TestDamagedClaimRecordDoesNotStopUploads(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, small(tenRecords))
	b.offload("t", 0, 20)
	b.Kill()
	require.NoError(t, os.Truncate(filepath.Join(b.Dir, "metadata", "remote-claim.json"), 20))
	b.resume()
	b.offload("t", 20, 30)
	require.NotContains(t, b.Log(), "may be older", "a kill needs no repair")
}

func TestLostLocalSegmentsAreNeverOutOfRange(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("uploaded", 1, small(tenRecords, "local.retention.bytes", "1000000"))
	b.create("local", 1, small(tenRecords, "remote.storage.enable", "false"))
	b.fill("uploaded", 0, 50)
	b.fill("local", 0, 50)
	b.trim("local", 2)
	kit.Eventually(t, settled, "the first segment is shortened", func() bool {
		_, err := os.Stat(filepath.Join(b.Dir, "logs", "local-0", "00000000000000000002.log"))
		return err == nil
	})
	b.tiered("uploaded", 0, 4)
	require.Zero(t, b.Stop())
	b.removeFiles("logs/*-0/000000000000000000[03][02].*")
	b.resume()
	b.check("uploaded", 0, 0, 50, 1000)
	b.requireNext("uploaded", 35, 35)
	first := b.offset("local", 0, -2)
	b.requireNext("local", first, 10)
	b.requireNext("local", 35, 40)
	require.NoError(t, b.alter("local", "remote.storage.enable", "true"))
	b.offload("local", 50, 50)
	b.requireNext("local", first, 10)
	b.requireNext("local", 35, 40)
}
