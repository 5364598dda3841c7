package remotelog_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/objstore"
	"strandline/tiering/remotelog"
)

func TestAGoodReadOnlyAsksForAnotherCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20)
		r := w.replica(0, 2, 2, 16)
		seg := w.live(r)[0]
		found := remotelog.Finding{Key: seg.Key, Partition: r.TopicPartition(), Segment: seg.ID, Problem: "damaged"}
		retired := remotelog.Finding{Key: "retired", Partition: r.TopicPartition(), Segment: cluster.SegmentID{1}}
		w.log.ApplyVerifyResult(remotelog.VerifyResult{Bad: []remotelog.Finding{found, retired}})
		require.Len(t, w.log.BadObjects(), 1)
		require.Empty(t, w.log.FindingsToRecheck())

		for range 2 {
			require.Equal(t, local(r, seg.Base), w.readAll(r, seg.Base, 1<<20))
			require.True(t, w.log.BadObjects()[0].IsPersistent())
			require.Equal(t, []remotelog.Finding{found}, w.log.FindingsToRecheck())
			w.readAll(r, seg.Base, 1<<20)
			require.Empty(t, w.log.FindingsToRecheck(), "checks keep their distance")
			time.Sleep(time.Minute) // on the fake clock
		}
		w.log.ApplyVerifyResult(remotelog.VerifyResult{Keys: []string{seg.Key}})
		require.Empty(t, w.log.BadObjects())
	})
}

func TestAVerdictEndsOnlyWhatItCovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20)
		r := w.replica(0, 2, 2, 16)
		seg := w.live(r)[0]
		var repaired atomic.Bool
		w.store.before = func(key string, _, _ int64) error {
			if key == seg.Key && !repaired.Load() {
				return &objstore.Error{Op: objstore.VerbGet, Key: key, Class: objstore.ErrRange}
			}
			return nil
		}
		_, err := w.read(r, seg.Base, 1<<20)
		require.Error(t, err)
		snapshot := remotelog.Finding{Key: "snapshot", Problem: "damaged"}
		w.log.ApplyVerifyResult(remotelog.VerifyResult{
			Bad: []remotelog.Finding{snapshot, {Key: seg.Key, Partition: r.TopicPartition(), Segment: seg.ID}},
		})
		require.Equal(t, []remotelog.Finding{snapshot}, w.log.FindingsToRecheck())

		time.Sleep(time.Second) // on the fake clock
		w.log.ApplyVerifyResult(remotelog.VerifyResult{WholeStore: true, Took: 2 * time.Second})
		w.log.ApplyVerifyResult(remotelog.VerifyResult{Topics: []cluster.TopicID{{0xff}}})
		require.Len(t, w.log.BadObjects(), 2, "one verdict began earlier, and one is of another topic")

		repaired.Store(true)
		w.log.ApplyVerifyResult(remotelog.VerifyResult{Topics: []cluster.TopicID{r.TopicPartition().Topic}})
		require.Len(t, w.log.BadObjects(), 1)
		require.Equal(t, local(r, seg.Base), w.readAll(r, seg.Base, 1<<20), "the pause after the failed read has ended")
		w.log.ApplyVerifyResult(remotelog.VerifyResult{WholeStore: true})
		require.Empty(t, w.log.BadObjects())
	})
}

func TestAnUnconfirmedFindingIsCheckedUntilThereIsAResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20)
		r := w.replica(0, 2, 2, 16)
		seg := w.live(r)[0]
		w.log.ReportBadObject(r.TopicPartition(), seg, remotelog.ErrMissingObject)
		require.Len(t, w.log.FindingsToRecheck(), 1)
		w.log.RecheckLater(seg.Key)
		require.Empty(t, w.log.FindingsToRecheck(), "checks keep their distance")
		for _, want := range []int{1, 0} {
			time.Sleep(time.Minute) // on the fake clock
			require.Len(t, w.log.FindingsToRecheck(), want)
		}
	})
}

func TestARefusedReadProvesNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20)
		w.log.RecordFinding(remotelog.Finding{Key: "denied", Withheld: true})
		w.log.RecordFinding(remotelog.Finding{Key: "snapshot"})
		proven := w.log.DamagedOrMissing()
		require.Len(t, proven, 1)
		require.Equal(t, "snapshot", proven[0].Key)
		require.Empty(t, w.log.Repairable())
	})
}
