package replicas

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/logdir"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

const derivedDir = "/data/logs"

// writeHistory appends batches of an idempotent producer, aborted transactions and
// timestamps that do not always rise, over two segments.
func writeHistory(t *testing.T, p *partition.Partition, batches int, id cluster.ProducerID) {
	put := func(b recordbatch.Batch) {
		guard, err := p.BeginVerification(producerstate.TxnWrite{ProducerID: b.ProducerID()})
		require.NoError(t, err)
		_, _, err = p.Append(partition.AppendRequest{
			Records:            b,
			Guard:              guard,
			CurrentLeaderEpoch: cluster.NoLeaderEpoch,
			Origin:             partition.FromCoordinator,
		})
		require.NoError(t, err)
	}
	for i := range batches {
		stamp := 1000 + 10*int64(p.LogEndOffset()) + int64(id)
		if i%6 == 3 {
			stamp += 90
		}
		o := recordbatch.Options{Producer: &recordbatch.Producer{ID: id + cluster.ProducerID(i%3)}, Transactional: i%3 == 1}
		b := recordbatch.NewBuilder(o)
		b.Add(stamp, nil, []byte("value"))
		put(b.Build())
		if o.Transactional {
			put(recordbatch.NewMarkerBatch(o, stamp, recordbatch.Marker{Type: recordbatch.ControlAbort}))
		}
		if i == batches/2 {
			require.NoError(t, p.Roll())
		}
	}
}

// answers lists what clients and the archive can learn about a partition.
func answers(t *testing.T, p *partition.Partition) []string {
	var out []string
	say := func(v ...any) { out = append(out, fmt.Sprintln(v...)) }
	say("bounds", p.LogStartOffset(), p.LastStableOffset(), p.HighWatermark(), p.LogEndOffset())
	say(p.Producers())
	lookup := func(stamp int64) {
		say(p.ListOffset(t.Context(), partition.ListOffsetRequest{
			Timestamp:          stamp,
			Replica:            cluster.NoBroker,
			CurrentLeaderEpoch: cluster.NoLeaderEpoch,
		}))
	}
	for stamp := int64(1000); stamp < 1600; stamp += 10 {
		lookup(stamp)
	}
	lookup(partition.MaxTimestamp)
	for e := range cluster.LeaderEpoch(3) {
		say(p.EpochEnd(cluster.NoLeaderEpoch, e))
	}
	for o := range p.LogEndOffset() {
		r, err := p.Read(partition.ReadRequest{
			Offset:             o,
			MaxBytes:           200,
			MinOneBatch:        true,
			ReadCommitted:      true,
			Replica:            cluster.NoBroker,
			CurrentLeaderEpoch: cluster.NoLeaderEpoch,
			LastFetchedEpoch:   cluster.NoLeaderEpoch,
		})
		say("read", o, r.Bytes, r.NextOffset, r.Aborted, err)
		r.Release()
	}
	for _, s := range p.Status().Segments {
		say("segment", s.Base, s.Next, s.MaxTimestamp)
		if s.Sealed {
			v, err := p.OpenSealed(s.Base)
			require.NoError(t, err)
			say("upload", v.Epochs, v.ProducerSnapshot)
			v.Release()
		}
	}
	return out
}

// damages returns wrong contents for a file; nil stands for a missing file.
func damages(name string, data []byte) map[string][]byte {
	out := map[string][]byte{"missing": nil, "empty": {}, "zeroed": make([]byte, len(data))}
	width := map[string]int{
		segment.IndexSuffix: segment.OffsetEntryBytes, segment.TimeIndexSuffix: segment.TimeEntryBytes,
		segment.TxnIndexSuffix: segment.TxnEntryBytes, segment.SnapshotSuffix: len(data),
	}[path.Ext(name)]
	if width > 0 {
		for at := 0; at < len(data); at += width {
			out[fmt.Sprint("cut at ", at)] = data[:at]
			for i, by := range map[int]byte{width - 1: 2, width - 4: 0x80, width - 5: 0xf0} {
				changed := bytes.Clone(data)
				changed[at+i] += by
				out[fmt.Sprint("byte ", at+i)] = changed
			}
		}
		return out
	}
	for _, at := range regexp.MustCompile(`\b\d+\b`).FindAllIndex(data, -1) {
		out[fmt.Sprint("cut at ", at[1])] = data[:at[1]]
		n, _ := strconv.Atoi(string(data[at[0]:at[1]]))
		for _, by := range []int{-1, 1, 1000} {
			out[fmt.Sprintf("number at %d %+d", at[0], by)] = slices.Concat(data[:at[0]],
				[]byte(strconv.Itoa(n+by)), data[at[1]:])
		}
	}
	return out
}

// derivedFiles reads the files beside the .log files.
func derivedFiles(t *testing.T, fs disk.FS) map[string][]byte {
	files := map[string][]byte{}
	for _, dir := range []string{derivedDir, derivedDir + "/t-0", derivedDir + "/other-0"} {
		for _, name := range list(t, fs, dir) {
			if _, isFolder := logdir.ParseKey(name); isFolder || name == logdir.MetaPropertiesName ||
				name == logdir.LockName || path.Ext(name) == segment.LogSuffix {
				continue
			}
			data, err := disk.ReadFile(fs, path.Join(dir, name))
			require.NoError(t, err)
			files[path.Join(dir, name)] = data
		}
	}
	return files
}

// TestDamagedDerivedFiles: whatever happens to one file beside the records, the
// broker gets ready and gives the same answers.
func TestDamagedDerivedFiles(t *testing.T) {
	t.Run("clean stop", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { damageEachFile(t, (*node).stop, 0) })
	})
	t.Run("kill", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { damageEachFile(t, (*node).kill, 1) })
	})
}

// inHalf splits the damages at a position between the two ways to stop. The damages
// of a whole file are in both halves.
func inHalf(name, how string, half uint32) bool {
	atPosition := strings.HasPrefix(how, "cut at ") || strings.HasPrefix(how, "byte ") ||
		strings.HasPrefix(how, "number at ")
	return !atPosition || crc32.ChecksumIEEE([]byte(name+how))%2 == half
}

func damageEachFile(t *testing.T, stop func(*node), half uint32) {
	fs, ctl := disktest.NewCrash(1), newController(t)
	n := startNode(t, fs, ctl, nil, derivedDir)
	n.activate()
	configs := map[string]string{"index.interval.bytes": "100", "retention.ms": "-1"}
	topic, other := ctl.create("t", 1, configs), ctl.create("other", 1, configs)
	synctest.Wait()
	run := func(start cluster.Offset) {
		writeHistory(t, n.get(topic, 0), 14, 1)
		writeHistory(t, n.get(other, 0), 12, 5)
		_, err := n.get(topic, 0).DeleteRecords(t.Context(), start)
		require.NoError(t, err)
		synctest.Wait()
		time.Sleep(housekeepingEvery)
		synctest.Wait()
		n.m.checkpoint(recoveryPoints)
	}
	run(1)
	n.stop()
	stale := derivedFiles(t, fs)
	n = startNode(t, fs, ctl, nil, derivedDir)
	n.activate()
	run(3)
	stop(n)

	restart := func(fs disk.FS, what string) ([]string, string) {
		n, err := tryNode(t, fs, ctl.fork(t), nil, nil, derivedDir)
		require.NoError(t, err, what)
		defer n.kill()
		n.activate()
		ready, reasons := n.m.Ready()
		require.True(t, ready, "%s: %v", what, reasons)
		return answers(t, n.get(topic, 0)), n.log.String()
	}
	want, text := restart(fs.Kill(), "intact")
	require.NotRegexp(t, "damaged|recovered|contradict|corrected|ignored|no use", text)
	files, cases := derivedFiles(t, fs), 0
	// a kill leaves none
	files[path.Join(derivedDir, logdir.CleanShutdownName)] = append([]byte{},
		files[path.Join(derivedDir, logdir.CleanShutdownName)]...)
	for name, data := range files {
		if strings.Contains(name, "other-0") {
			continue
		}
		all := damages(name, data)
		all["stale"] = stale[name]
		for from, data := range files {
			if path.Ext(from) == path.Ext(name) {
				all["swapped with "+from] = data
			}
		}
		for how, bad := range all {
			if testing.Short() && !inHalf(name, how, half) {
				continue
			}
			hurt := fs.Kill()
			require.NoError(t, hurt.RemoveAll(name))
			if bad != nil {
				require.NoError(t, disk.WriteFileUnsynced(hurt, name, bad))
			}
			got, _ := restart(hurt, name+" "+how)
			require.Equal(t, want, got, "%s %s", name, how)
			cases++
		}
	}
	t.Log(cases, "cases")
}

// TestRetentionWithACutTimeIndex: without a stamp too, a segment is not deleted
// because its time index has lost the young entries.
func TestRetentionWithACutTimeIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, ctl := disktest.NewCrash(1), newController(t)
		n := startNode(t, fs, ctl, nil, derivedDir)
		n.activate()
		topic := ctl.create("t", 1, map[string]string{"index.interval.bytes": "1", "retention.ms": "60000"})
		synctest.Wait()
		for _, age := range []time.Duration{time.Hour, time.Hour, 0, time.Hour} {
			b := recordbatch.NewBuilder(recordbatch.Options{})
			b.Add(time.Now().Add(-age).UnixMilli(), nil, nil)
			_, err := produce(n.get(topic, 0), b.Build())
			require.NoError(t, err)
		}
		require.NoError(t, n.get(topic, 0).Roll())
		n.stop()
		name := path.Join(derivedDir, "t-0", segment.Name(0, segment.TimeIndexSuffix))
		data, err := disk.ReadFile(fs, name)
		require.NoError(t, err)
		require.NoError(t, disk.WriteFileUnsynced(fs, name, data[:segment.TimeEntryBytes]))
		require.NoError(t, fs.Remove(path.Join(derivedDir, "t-0", segment.Name(4, segment.SnapshotSuffix))))
		n = startNode(t, fs, ctl, nil, derivedDir)
		defer n.kill()
		n.activate()
		time.Sleep(5 * time.Second)
		require.Zero(t, n.get(topic, 0).LogStartOffset())
		time.Sleep(time.Minute)
		require.EqualValues(t, 4, n.get(topic, 0).LogStartOffset())
	})
}

// TestEmptyPartitionMetadataWithoutAStamp: a young log has no snapshot after a
// kill, and is taken by its name.
func TestEmptyPartitionMetadataWithoutAStamp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, ctl := disktest.NewCrash(1), newController(t)
		n := startNode(t, fs, ctl, nil, derivedDir)
		n.activate()
		topic := ctl.create("t", 1, nil)
		synctest.Wait()
		n.produce(topic, 0, 10)
		n.kill()
		owner, err := locallog.OwnedBy(fs, derivedDir+"/t-0", "")
		require.NoError(t, err)
		require.Equal(t, locallog.OwnerUnknown, owner)
		require.NoError(t, disk.WriteFileUnsynced(fs, path.Join(derivedDir, "t-0", logdir.PartitionMetadataName), nil))
		n = startNode(t, fs, ctl, nil, derivedDir)
		defer n.kill()
		n.activate()
		require.EqualValues(t, 10, n.get(topic, 0).LogEndOffset())
	})
}
