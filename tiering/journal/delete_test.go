package journal

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/journalobject"
	"strandline/tiering/journalobject/journaltest"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

func TestAnObjectStaysUntilSegmentsCoverAllItsPieces(t *testing.T) {
	bubble(t, interval, func(t *testing.T, w *world) {
		a, b := w.addTopic("a"), w.addTopic("b")
		a.write(1, 10)
		b.write(1, 10)
		w.pass(interval)
		a.upload()
		w.pass(passPause)
		gets := w.Calls(objstore.VerbGet)
		w.pass(10 * passPause)
		require.Len(t, w.objects(), 1)
		require.Equal(t, gets, w.Calls(objstore.VerbGet), "it is not read again")
		require.Equal(t, w.objects()[0].Bytes, w.service.Status().Bytes)

		b.upload()
		w.pass(passPause)
		require.Empty(t, w.objects())
		require.Zero(t, w.service.Status().Bytes)
	})
}

func TestATrimmedPieceStaysForOneMorePass(t *testing.T) {
	bubble(t, interval, func(t *testing.T, w *world) {
		l := w.addTopic("t")
		l.write(1, 10)
		w.pass(interval)
		l.change(func(s *partition.Status) { s.LogStartOffset, s.RemoteEndOffset = 1, 1 })
		w.pass(passPause)
		require.Len(t, w.objects(), 1)
		w.pass(passPause)
		require.Empty(t, w.objects())
	})
}

func TestAHurriedPassDeletesOnlyWhatIsNeedless(t *testing.T) {
	bubble(t, interval, func(t *testing.T, w *world) {
		uploaded, trimmed := w.addTopic("a"), w.addTopic("b")
		uploaded.write(1, 10)
		w.pass(interval)
		trimmed.write(1, 10)
		w.pass(interval)
		uploaded.upload()
		trimmed.change(func(s *partition.Status) { s.LogStartOffset, s.RemoteEndOffset = 1, 1 })
		for _, pause := range []time.Duration{0, 0, passPause - 2*interval, 0} { // the third has a regular pass
			w.service.HurryDeletion()
			w.pass(pause)
			require.Len(t, w.objects(), 1)
		}
	})
}

func TestNoObjectOutlivesTheRecoveryWindow(t *testing.T) {
	bubble(t, interval, func(t *testing.T, w *world) {
		w.set(config.RecoveryWindowKey, "10800000")
		w.addTopic("stuck").write(1, 10)
		w.pass(3*time.Hour - passPause)
		require.Len(t, w.objects(), 1)
		w.pass(2 * passPause)
		require.Empty(t, w.objects())
	})
}

func TestAJournalThatIsSwitchedOffIsDeletedAndThenCostsNothing(t *testing.T) {
	bubble(t, 0, func(t *testing.T, w *world) {
		l := w.addTopic("t")
		l.write(1, 10)
		w.set(config.JournalKey, "10000")
		w.pass(interval)
		w.set(config.JournalKey, "0")
		l.write(1, 10)
		require.NoError(t, w.stop())
		w.start(0)
		w.pass(10 * passPause)
		require.Equal(t, []span{{0, 1, 1, -1}}, w.spans(l))

		l.upload()
		w.pass(3 * passPause)
		require.Empty(t, w.objects())
		require.Equal(t, request.JournalAbsent, w.state())
		calls := w.AllCalls()
		w.pass(time.Hour)
		require.Equal(t, calls, w.AllCalls())
	})
}

func TestAShortWindowErasesTheJournal(t *testing.T) {
	bubble(t, interval, func(t *testing.T, w *world) {
		l := w.addTopic("t")
		l.write(1, 10)
		w.pass(interval)
		require.False(t, w.service.IsErasing())
		w.SetOutage(true)
		w.set(config.RecoveryWindowKey, "7199999")
		require.True(t, w.service.IsErasing())
		require.Error(t, w.service.Status().Undeleted)
		require.Contains(t, w.service.Status().Unused, "under two hours")

		w.SetOutage(false)
		l.write(1, 10)
		w.pass(passPause + 3*erasePause)
		require.Empty(t, w.objects())
		require.False(t, w.service.IsErasing())

		w.set(config.RecoveryWindowKey, "7200000")
		w.pass(time.Second)
		require.Equal(t, []span{{0, 2, 1, -1}}, w.spans(l))
	})
}

func TestAFullStoreEndsTheJournalUntilAnOperatorStartsIt(t *testing.T) {
	refusePuts := func(w *world) { w.Add(faultstore.Rule{Verb: objstore.VerbPut, Class: objstore.ErrFull}) }
	for name, fill := range map[string]func(*world){
		"a segment is refused":  func(w *world) { w.full.Store(true) },
		"the claim is refused":  func(w *world) { w.claimRefused.Store(true) },
		"its object is refused": refusePuts,
	} {
		bubble(t, interval, func(t *testing.T, w *world) {
			l := w.addTopic("t")
			l.write(1, 10)
			w.pass(interval)
			fill(w)
			l.write(1, 10)
			w.pass(interval)
			require.Empty(t, w.objects(), name)

			w.full.Store(false)
			w.claimRefused.Store(false)
			w.Clear()
			require.Error(t, w.stop(), "the disks have records that the store lacks")
			w.start(interval)
			w.pass(time.Hour)
			require.Empty(t, w.objects(), name)
			require.Contains(t, w.service.Status().Unused, "the store became full")
			require.Equal(t, time.Hour, w.service.Status().Lag)

			w.apply(image.JournalStateRecords(request.JournalDropped)...) // as the controller does for the key
			w.pass(2 * passPause)
			require.Equal(t, []span{{0, 2, 1, -1}}, w.spans(l), name)
		})
	}
}

func TestAJournalThatIsSwitchedOffMakesRoomToo(t *testing.T) {
	bubble(t, interval, func(t *testing.T, w *world) {
		w.addTopic("t").write(1, 10)
		w.pass(interval)
		w.set(config.JournalKey, "0")
		w.claimRefused.Store(true)
		w.pass(passPause)
		require.Empty(t, w.objects())
	})
}

func TestAFullStoreKeepsTheJournalThatRestoredDisksLack(t *testing.T) {
	bubble(t, interval, func(t *testing.T, w *world) {
		w.addTopic("t").write(1, 10)
		w.pass(interval)
		w.apply(image.RestoreRecords(1, request.RestoreNoticed)...)
		w.claimRefused.Store(true)
		w.pass(time.Hour)
		require.Len(t, w.objects(), 1)
	})
}

func TestAnIdleJournalSendsNoRequest(t *testing.T) {
	bubble(t, interval, func(t *testing.T, w *world) {
		l := w.addTopic("t")
		requireSilence := func() {
			t.Helper()
			w.pass(2 * passPause)
			calls := w.AllCalls()
			w.pass(30 * time.Minute)
			require.Equal(t, calls, w.AllCalls())
		}
		requireSilence()
		l.write(1, 10)
		requireSilence()
		require.Len(t, w.objects(), 1)
		l.upload()
		requireSilence()
		require.Empty(t, w.objects())
	})
}

func TestTheLateObjectOfAFailedPutIsFound(t *testing.T) {
	bubble(t, interval, func(t *testing.T, w *world) {
		l := w.addTopic("t")
		l.write(1, 10)
		w.Add(faultstore.Rule{Verb: objstore.VerbPut, Class: objstore.ErrUnavailable})
		w.pass(interval)
		l.upload()
		w.pass(passPause)
		name := journalobject.Name{Series: journalobject.Series{Generation: w.Generation()}, Broker: 1}
		store := manifest.Writer{Store: w.inner, Layout: w.layout()}
		journaltest.Put(t, store, name, journaltest.Records(l.status.Partition, cluster.NoLeaderEpoch, 1, 0, 1))
		w.pass(passPause)
		require.Empty(t, w.objects())
	})
}

func TestALostClustersObjectsStayUntilItsRecoveryHasEnded(t *testing.T) {
	bubble(t, interval, func(t *testing.T, w *world) {
		w.addTopic("t").write(1, 10)
		require.NoError(t, w.stop())
		w.images.Apply(command.RecoveryMarked{Running: true})
		w.generation.Add(1)
		w.start(0)
		w.set(config.RecoveryWindowKey, "0")
		w.pass(2 * keepMax)
		require.Len(t, w.objects(), 1)
		require.False(t, w.service.IsErasing(), "a deletion does not wait for the recovery")

		w.apply(command.RecoveryMarked{})
		w.pass(2 * passPause)
		require.Empty(t, w.objects())
		require.Equal(t, request.JournalAbsent, w.state())
	})
}
