package replicas

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/cleaner"
	"strandline/broker/storage/logdir"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/hold"
)

// testHolds is a DeletionGuard and a Config.TierHolds whose answers a test sets.
type testHolds struct{ records, segments, store atomic.Pointer[hold.Hold] }

func (h *testHolds) KeepsRecords(cluster.TopicID) *hold.Hold    { return h.records.Load() }
func (h *testHolds) DelaysLocalCompaction(cluster.TopicID) bool { return h.records.Load() != nil }
func (h *testHolds) KeepsLocalSegments() *hold.Hold             { return h.segments.Load() }

func (h *testHolds) ofTier(*partition.Partition) []*hold.Hold {
	return []*hold.Hold{h.records.Load(), h.store.Load()}
}

// fillableDisk reports no free space while full is set.
type fillableDisk struct {
	disk.FS
	full atomic.Bool
}

func (f *fillableDisk) Usage(string) (disk.Usage, error) {
	if f.full.Load() {
		return disk.Usage{TotalBytes: 1 << 40}, nil
	}
	return disk.Usage{FreeBytes: 1 << 39, TotalBytes: 1 << 40}, nil
}

func TestAFullDiskNamesItsHoldsAndEndsNone(t *testing.T) {
	store := &hold.Hold{Code: hold.StoreFails, Pauses: []hold.Work{hold.Uploads}, Remedy: "mend the store"}
	records := &hold.Hold{Code: "a-wait", Pauses: []hold.Work{hold.Retention}, Override: "or pay the price"}
	for _, limit := range []string{"retention.bytes", "retention.ms"} {
		synctest.Test(t, func(t *testing.T) {
			fs, ctl := &fillableDisk{FS: disktest.NewCrash(1)}, newController(t)
			n := startNode(t, fs, ctl, nil, "/data/logs")
			defer n.kill()
			n.holds.records.Store(records)
			n.holds.store.Store(store)
			n.activate()
			topic := ctl.create("t", 1, map[string]string{limit: "1"})
			synctest.Wait()
			p := n.get(topic, 0)
			for range 3 {
				n.produceAt(topic, time.Now())
				require.NoError(t, p.Roll())
			}
			require.Empty(t, n.m.Space.HoldsOnFullDisks())
			fs.full.Store(true)
			pass()
			require.Zero(t, p.LogStartOffset(), limit)
			require.Regexp(t, "ERROR.*is full.*mend the store.*or pay the price.*grow the volume", n.log.String())
			require.NotContains(t, n.log.String(), "retention.bytes")
			require.Equal(t, []*hold.Hold{store, records}, n.m.Space.HoldsOnFullDisks())

			n.holds.records.Store(nil)
			pass()
			require.Positive(t, p.LogStartOffset(), limit)
			require.Equal(t, []*hold.Hold{store}, n.m.Space.HoldsOnFullDisks())
			require.Equal(t, []*hold.Hold{store}, n.m.Holds(p.TopicPartition()))
		})
	}
}

// A disk can fill before the broker has noticed an outage, or because another broker cannot upload.
func TestAdviceForTieredReplicasBeginsWithTheStore(t *testing.T) {
	for _, s := range []partition.DiskShortage{
		partition.BelowReserve, partition.OverQuota, partition.NoInodes, partition.NoFreeBytes,
	} {
		require.Regexp(t, "^Check.*the store works.*untiered topics.*retention.bytes", diskShortageAdvice(s, nil, true))
		require.NotContains(t, diskShortageAdvice(s, nil, false), "tier")
		require.Regexp(
			t,
			"cancel moves to this broker.*move replicas off.*delete topics",
			diskShortageAdvice(s, nil, false),
		)
	}
}

func TestAReplicaSaysWhyItsUploadsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, ctl := disktest.NewCrash(1), newController(t)
		n := tieredNode(t, fs, ctl, &tier{})
		defer n.stop()
		off := ctl.create("off", 1, map[string]string{"remote.storage.enable": "true", "remote.log.copy.disable": "true"})
		topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "true"})
		synctest.Wait()
		require.Equal(t, []*hold.Hold{holdCopyDisabled}, n.m.Holds(cluster.TopicPartition{Topic: off}))

		p := n.get(topic, 0)
		tp := p.TopicPartition()
		put := func(batch recordbatch.Batch) {
			guard, err := p.BeginVerification(producerstate.TxnWrite{ProducerID: batch.ProducerID()})
			require.NoError(t, err)
			_, _, err = p.Append(partition.AppendRequest{
				Records:            batch,
				Guard:              guard,
				CurrentLeaderEpoch: cluster.NoLeaderEpoch,
				Origin:             partition.FromCoordinator,
			})
			require.NoError(t, err)
			synctest.Wait()
		}
		txn := recordbatch.Options{Producer: &recordbatch.Producer{ID: 7}, Transactional: true}
		b := recordbatch.NewBuilder(txn)
		b.Add(time.Now().UnixMilli(), nil, []byte("value"))
		put(b.Build())
		require.Empty(t, n.m.Holds(tp), "no sealed segment waits")
		require.NoError(t, p.Roll())
		require.Equal(t, []*hold.Hold{holdOpenTransaction}, n.m.Holds(tp))
		put(recordbatch.NewMarkerBatch(txn, time.Now().UnixMilli(), recordbatch.Marker{Type: recordbatch.ControlAbort}))
		require.Empty(t, n.m.Holds(tp))

		f, err := fs.Open("/data/logs/t-0/00000000000000000000.log")
		require.NoError(t, err)
		_, err = f.WriteAt(make([]byte, recordbatch.HeaderBytes), 0)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		_, err = n.m.CheckCopy(tp, partition.CopyCheck{Verify: true})
		require.ErrorAs(t, err, new(partition.Damage))
		require.Len(t, n.m.Holds(tp), 1)
		require.EqualValues(t, "segment-is-damaged", n.m.Holds(tp)[0].Code)
		_, err = p.AdvanceLogStart(t.Context(), 1)
		require.NoError(t, err)
		require.Empty(t, n.m.Holds(tp))
	})
}

func TestAFullDiskAboveItsReserveSaysWhenWritesResume(t *testing.T) {
	s := &Space{dirs: []*dir{{Dir: &logdir.Dir{}}}, reserve: 800}
	s.dirs[0].room.full.Store(true)
	s.dirs[0].freeBytes.Store(850)
	_, reasons := s.Writable()
	require.Contains(t, reasons[0], "must reach 900 bytes (850 bytes free, 800 reserved)")
}

func TestAHoldKeepsUploadedSegmentsOnTheDisk(t *testing.T) {
	for reason, configs := range map[string]map[string]string{
		"local retention": {"remote.storage.enable": "true", "local.retention.ms": "1"},
		"small segments":  {"remote.storage.enable": "true"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctl, remote, holds := newController(t), &tier{}, &testHolds{}
			holds.segments.Store(&hold.Hold{Code: "a-wait", Pauses: []hold.Work{hold.Eviction}})
			n := tieredNode(t, disktest.NewCrash(1), ctl, remote, func(c *Config) { c.Deletions = holds })
			defer n.stop()
			topic := ctl.create("t", 1, configs)
			n.sealSegments(topic, cleaner.SmallSegmentsMax+1)
			p := n.get(topic, 0)
			remote.set(p.LogEndOffset())
			pass()
			require.Zero(t, p.LocalLogStartOffset(), reason)
			holds.segments.Store(nil)
			pass()
			require.Positive(t, p.LocalLogStartOffset(), reason)
		})
	}
}

func TestABackfillWithoutRoomNamesDeletionLast(t *testing.T) {
	require.Regexp(
		t,
		"can spare 0: add room.*remote.storage.enable=true.*otherwise delete",
		noRoomForBackfill(9, -1).Error(),
	)
}
