package compaction

import (
	"encoding/binary"
	"hash/crc32"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
)

// survives reports whether a rewrite keeps anything of a batch that no later record supersedes.
func survives(t *testing.T, f *recordFilter, b recordbatch.Batch) bool {
	f.dead = func(cluster.Offset) (bool, error) { return false, nil }
	f.forget = func([]byte) error { return nil }
	f.needsMarker = map[cluster.ProducerID]bool{}
	f.markers = map[cluster.Offset]bool{}
	out, err := f.append(nil, b, false, false)
	require.NoError(t, err)
	return len(out) > 0
}

func recordAt(offset cluster.Offset, value []byte) recordbatch.Batch {
	b := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: offset, Codec: recordbatch.Gzip})
	b.Add(1, []byte("key"), value)
	return b.Build()
}

func abortMarkerAt(offset cluster.Offset) recordbatch.Batch {
	o := recordbatch.Options{BaseOffset: offset, Producer: &recordbatch.Producer{ID: 1}}
	return recordbatch.NewMarkerBatch(o, 0, recordbatch.Marker{Type: recordbatch.ControlAbort})
}

// An older object may still have the value that the tombstone at the purge point deletes (I12).
func TestTombstonesAndMarkersStayFromThePurgePointOn(t *testing.T) {
	f := &recordFilter{purge: 10}
	require.False(t, survives(t, f, recordAt(9, nil)))
	require.True(t, survives(t, f, recordAt(10, nil)))
	require.False(t, survives(t, f, abortMarkerAt(9)))
	require.True(t, survives(t, f, abortMarkerAt(10)))
	require.True(t, survives(t, f, recordAt(9, []byte("value"))))
}

func TestRecordsStayFromTheLogStartOn(t *testing.T) {
	const crcPosition = 17
	castagnoli := crc32.MakeTable(crc32.Castagnoli)
	for offset, stays := range map[cluster.Offset]bool{9: false, 10: true} {
		b := recordAt(offset, []byte("value"))
		require.Equal(t, stays, survives(t, &recordFilter{logStart: 10}, b))
		b[recordbatch.HeaderBytes] ^= 0xff // the records no longer decompress
		binary.BigEndian.PutUint32(b[crcPosition:], crc32.Checksum(b[crcPosition+4:], castagnoli))
		require.Equal(t, stays, survives(t, &recordFilter{logStart: 10}, b))
	}
}

func TestAnAbortMarkerStaysIfItsTransactionBeganBeforeTheInputs(t *testing.T) {
	for first, stays := range map[cluster.Offset]bool{9: true, 10: false} {
		f := &recordFilter{base: 10, purge: 20, preceded: true}
		f.aborted = map[cluster.Offset]producerstate.AbortedTxn{15: {ProducerID: 1, First: first, Last: 15}}
		require.Equal(t, stays, survives(t, f, abortMarkerAt(15)))
	}
}

// plannerOfFourObjects has indexed four objects of ten offsets each.
func plannerOfFourObjects() *planner {
	s := &planner{position: 40, objects: make([]liveObject, 4)}
	for i := range s.objects {
		s.objects[i].Base = cluster.Offset(10 * i)
		s.objects[i].End = s.objects[i].Base + 10
	}
	return s
}

func TestTheCleanPointStopsBeforeTheFirstSupersedingRecord(t *testing.T) {
	s := plannerOfFourObjects()
	s.objects[0].counts.Object.SupersededFrom = 19
	s.objects[1].counts.Object.SupersededFrom = 35
	require.EqualValues(t, 10, s.fullyCompactedOffset())
	s.objects[0].FilteredAt = 20
	require.EqualValues(t, 20, s.fullyCompactedOffset())
	s.summary.CleanPoint = 30
	require.EqualValues(t, 30, s.fullyCompactedOffset())
}

func TestACleanPointIsRecordedOnlyIfItFreesATombstone(t *testing.T) {
	for object, frees := range []bool{false, true, false} {
		s := plannerOfFourObjects()
		s.summary = catalog.Summary{CleanPoint: 10, PurgePoint: 10}
		s.position = 20
		s.objects[object].counts.Tombstones = 1
		_, record := s.fullyCompactedOffsetToRecord()
		require.Equal(t, frees, record, "object %d", object)
	}
}

func TestThePurgePointWaitsForBothDelays(t *testing.T) {
	moves := func(nowMs int64, deleteRetention time.Duration) bool {
		s := planner{now: time.UnixMilli(nowMs), deleteDelay: time.Second, summary: catalog.Summary{CleanPoint: 10}}
		s.settings.DeleteRetention = deleteRetention
		_, record := s.fullyCompactedOffsetToRecord()
		return record
	}
	require.False(t, moves(60_999, time.Minute))
	require.True(t, moves(61_000, time.Minute))
	require.False(t, moves(61_000, config.Forever), "the sum must not overflow")
}

func TestWithoutAMinimumLagTheUploadTimeDoesNotCount(t *testing.T) {
	s := planner{now: time.UnixMilli(1)}
	require.True(t, s.mayIndexOrRewrite(&liveObject{Segment: catalog.Segment{UploadedMs: 2}}))
}
