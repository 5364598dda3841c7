package repair

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
	"strandline/tiering/remotelog"
)

func TestAMissingObjectReturnsUnderANewKey(t *testing.T) {
	for _, offsets := range [][]cluster.Offset{{0, 1, 2}, {0, 1, 2, 3}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, nil)
			b := w.newBroker(1)
			b.host(uploadedEpoch, offsets...)
			w.loseObject()
			b.suspectObject()
			b.repairAll()

			repaired := w.live()
			require.NotEqual(t, w.original.Key, repaired.Key)
			data, err := objstore.ReadAll(t.Context(), w.store, repaired.Key, 1<<20)
			require.NoError(t, err)
			require.Equal(t, w.uploadedBatches(), data[:repaired.Object.SegmentBytes])
			require.Empty(t, b.findings())
		})
	}
}

// M1
func TestAnIntactObjectIsNotReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		b := w.newBroker(1)
		b.host(uploadedEpoch, 0, 1, 2)
		b.suspectObject()
		time.Sleep(time.Millisecond) // a check clears only earlier findings
		b.repairAll()
		require.Equal(t, []string{w.original.Key}, w.storedSegments())
		require.Empty(t, b.findings())
	})
}

// M2
func TestOnlyTheSameRecordsRepairAnObject(t *testing.T) {
	producer := &recordbatch.Producer{ID: 1}
	for name, c := range map[string]struct {
		epoch    cluster.LeaderEpoch
		offsets  []cluster.Offset
		producer *recordbatch.Producer
		logStart cluster.Offset
		want     error
	}{
		"one record short":        {uploadedEpoch, []cluster.Offset{0, 1}, nil, 0, errCannotRepair},
		"a hole":                  {uploadedEpoch, []cluster.Offset{0, 2}, nil, 0, errCannotRepair},
		"a hole at the log start": {uploadedEpoch, []cluster.Offset{0, 2}, nil, 1, errCannotRepair},
		"no first record":         {uploadedEpoch, []cluster.Offset{1, 2}, nil, 0, errCannotRepair},
		"a deleted first record":  {uploadedEpoch, []cluster.Offset{1, 2}, nil, 1, nil},
		"another history":         {uploadedEpoch + 1, []cluster.Offset{0, 1, 2}, nil, 0, errCannotRepair},
		"an open transaction":     {uploadedEpoch, []cluster.Offset{0, 1, 2}, producer, 0, errCannotRepair},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, c.producer)
			trim := catalog.LogStartEvent{LeaderEpoch: currentEpoch, Offset: c.logStart}
			require.NoError(t, w.catalog.Apply(w.tp, trim))
			b := w.newBroker(1)
			b.host(c.epoch, c.offsets...)
			w.loseObject()
			b.suspectObject()
			require.ErrorIs(t, b.repair(b.replica, b.cfg.Remote.Repairable()[0], &task{}), c.want, name)
			require.Equal(t, c.want == nil, w.live().ID != w.original.ID, name)
		})
	}
}

// M3
func TestFindingsReachTheOtherReplicaAndSurviveARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		finder := w.newBroker(1)
		other := w.newBroker(2)
		w.loseObject()
		finder.suspectObject()
		finder.shareBadObjectsWithPeers()
		require.Len(t, other.findings(), 1)

		restarted := &Repairer{cfg: finder.cfg}
		restarted.cfg.Remote = remotelog.New(remotelog.Config{Catalog: w.catalog})
		restarted.loadFindings()
		require.Equal(t, other.findings(), restarted.findings())
	})
}

// M3, M4
func TestAStartingFollowerLearnsOfAnObjectAndLetsTheLeaderTryFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		w.loseObject()
		w.newBroker(1).suspectObject()
		follower := w.newBroker(2)
		follower.host(uploadedEpoch, 0, 1, 2)
		follower.repairAll()
		require.Empty(t, w.storedSegments())
		time.Sleep(followerRepairDelayStep)
		follower.repairAll()
		require.Equal(t, []string{w.live().Key}, w.storedSegments())
	})
}

// M5
func TestAnUnconfirmedUploadIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		b := w.newBroker(1)
		b.host(uploadedEpoch, 0, 1, 2)
		w.loseObject()
		b.suspectObject()
		w.catalog.Refuse = func(request.Request, bool) error { // after the check that precedes the upload
			b.witnesses = []location.Broker{{Endpoint: endpointOf(2)}}
			return nil
		}
		require.ErrorIs(t, b.repair(b.replica, b.cfg.Remote.Repairable()[0], &task{}), location.ErrUnconfirmed)
		require.Equal(t, w.original, w.live())
		require.Empty(t, w.storedSegments())
	})
}

func TestAnUploadStaysIfTheAnswerToItsSwapIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		b := w.newBroker(1)
		b.host(uploadedEpoch, 0, 1, 2)
		w.loseObject()
		b.suspectObject()
		w.catalog.Refuse = func(req request.Request, applied bool) error {
			if _, swaps := req.(request.SwapSegments); swaps && applied {
				return context.DeadlineExceeded
			}
			return nil
		}
		b.repairAll()
		require.Equal(t, []string{w.live().Key}, w.storedSegments())
	})
}
