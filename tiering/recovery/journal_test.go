package recovery

import (
	"context"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/internal/finding"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/inventory"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/journalobject"
	"strandline/tiering/journalobject/journaltest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/rangecache"
	"strandline/tiering/replay"
)

// journalStore is the store of a lost cluster whose topic "t" has records only in the journal.
type journalStore struct {
	*inventorytest.Source
	t      *testing.T
	lost   *world
	faults *faultstore.Store
	tail   LogTail // of every log
}

func newJournalStore(t *testing.T) *journalStore {
	s := &journalStore{Source: inventorytest.NewSource(t), t: t, lost: newWorld(t, "lost", 1, nil)}
	s.faults = faultstore.New(s.Writer.Store, 1)
	s.lost.create("t", 1, nil)
	s.write(1, 10_000, "t", 0, 0, 3)
	return s
}

func (s *journalStore) write(broker cluster.BrokerID, ms int64, topic string, n int32, base, end cluster.Offset) {
	name := journalobject.Name{Series: journalobject.Series{Generation: 1}, CutMs: ms, Broker: broker}
	journaltest.Put(s.t, s.Writer, name, journaltest.Records(s.At(topic, n).TP, cluster.NoLeaderEpoch, 0, base, end))
}

func (s *journalStore) tryPlan(w *world, r Request, final bool) (*planner, error) {
	fs := disktest.NewCrash(1)
	require.NoError(s.t, fs.MkdirAll("/cache"))
	service := NewService(ServiceConfig{
		Broker:      w.broker,
		Store:       s.faults,
		Scratch:     rangecache.Scratch{FS: fs, Dir: "/cache"}.Create,
		ScratchRoom: func() int64 { return math.MaxInt64 },
		LogTail:     func(context.Context, TailQuery) (LogTail, error) { return s.tail, nil },
	})
	v := w.survey(s.lost)
	v.owner.LocationID = s.Writer.Layout.Location
	return service.planWithJournal(s.t.Context(), &job{Request: r}, v, final)
}

func (s *journalStore) plan(w *world, r Request, final bool) *planner {
	p, err := s.tryPlan(w, r, final)
	require.NoError(s.t, err)
	return p
}

func (s *journalStore) segmentObjects() int {
	sizes := s.Sizes()
	return sizes.Len()
}

func (p *planner) findingCodes() (codes []finding.Code) {
	for _, f := range p.plan.Findings {
		codes = append(codes, f.Code)
	}
	return codes
}

func TestOnlyAPlanThatIsCarriedOutUploadsTheJournal(t *testing.T) {
	s, next := newJournalStore(t), newWorld(t, "next", 1, nil)
	s.lost.groups = []backup.Group{{ID: "g", Offsets: []backup.Offset{{Topic: backup.TopicID(s.TP.Topic), Offset: 9}}}}
	require.Error(t, s.plan(next, Request{Names: []string{"t", "other"}}, true).refusalError())
	for _, final := range []bool{false, true} {
		require.Zero(t, s.segmentObjects())
		p := s.plan(next, Request{}, final)
		require.EqualValues(t, 10_000, p.plan.JournalMs)
		require.EqualValues(t, 3, p.plan.Topics[0].Partitions[0].End)
		require.EqualValues(t, 1, p.plan.Topics[0].Partitions[0].Objects)
		require.EqualValues(t, 3, p.offsets["g"][0].Offset)
		require.Empty(t, p.findingCodes())
	}
	require.Equal(t, 1, s.segmentObjects())
}

func TestTheJournalContinuesOnlyTieredTopicsThatStillExisted(t *testing.T) {
	s := newJournalStore(t)
	s.lost.create("local", 1, map[string]string{image.RemoteStorageEnableKey: "false"})
	s.lost.create("gone", 1, nil)
	s.lost.delete("gone", false)
	for i, name := range []string{"local", "gone", "unknown"} {
		s.write(1, int64(i), name, 0, 0, 3)
	}
	s.write(1, 5, "t", 1, 0, 2) // the snapshot lacks this partition
	for _, names := range [][]string{nil, {"gone", "local", "t"}} {
		ends := map[string][]cluster.Offset{}
		for _, topic := range s.plan(newWorld(t, "next", 1, nil), Request{Names: names}, false).plan.Topics {
			for _, part := range topic.Partitions {
				if part.End > 0 {
					ends[topic.Name] = append(ends[topic.Name], part.End)
				}
			}
		}
		require.Equal(t, map[string][]cluster.Offset{"t": {3, 2}}, ends)
	}
}

func TestThePlanSaysWhereTheJournalEndsEarly(t *testing.T) {
	s := newJournalStore(t)
	s.write(2, 60_000, "t", 1, 0, 2)
	s.write(2, 70_000, "t", 1, 4, 6)
	for _, generation := range []uint64{0, 1} { // no topic uses the first
		name := journalobject.Name{Series: journalobject.Series{Generation: generation}, CutMs: 80_000, Pieces: 1}
		journaltest.PutBytes(t, s.Writer, name, []byte("short"))
	}
	next := newWorld(t, "next", 1, nil)
	p := s.plan(next, Request{}, true)
	require.EqualValues(t, 70_000, p.plan.JournalMs)
	require.Equal(t, []finding.Code{"journal-ends-early"}, p.findingCodes())
	require.Contains(t, p.plan.Warnings[0], "broker 1 last wrote to the journal at 1970-01-01T00:00:10Z")
	require.Len(t, p.plan.Lost, 2)
	require.EqualValues(t, "journal-is-damaged", p.plan.Lost[0].Code)
	require.NotContains(t, p.plan.Lost[0].Text, "00000000000000000000-")
	require.Equal(t, &LostRecords{"t", 1, 2, 6}, p.plan.Lost[1].Records)
	require.ErrorIs(t, p.refusalError(), errDataLossNotAccepted)
	require.Zero(t, s.segmentObjects())

	require.NoError(t, s.plan(next, Request{AcceptLoss: true}, true).refusalError())
	require.Equal(t, 1, s.segmentObjects())
}

func TestPiecesOfAnotherHistoryAreNoLoss(t *testing.T) {
	tail := &replay.Tail{Topic: "t", Partition: &inventory.ScannedPartition{}, End: 2, BrokenAt: 6, Detached: true}
	p := &planner{}
	p.reportJournal(&replay.Survey{Tails: []*replay.Tail{tail}})
	require.Equal(t, []finding.Code{"journal-has-a-gap"}, p.findingCodes())
	require.Contains(t, p.plan.Warnings[0], "t-0 at offset 2 of 6")
	require.NoError(t, p.refusalError())
}

func TestADamagedPieceCanBePutBackUntilItsLossIsAccepted(t *testing.T) {
	s, next := newJournalStore(t), newWorld(t, "next", 1, nil)
	piece := journaltest.Records(s.TP, 0, 0, 3, 5)
	piece.Data[70]++
	name := journalobject.Name{Series: journalobject.Series{Generation: 1}, CutMs: 20_000, Broker: 1}
	damaged := journaltest.Put(t, s.Writer, name, piece)
	p := s.plan(next, Request{}, true)
	require.ErrorIs(t, p.refusalError(), errDataLossNotAccepted)
	require.Equal(t, &LostRecords{"t", 0, 3, 5}, p.plan.Lost[1].Records)
	require.Zero(t, s.segmentObjects())

	require.NoError(t, s.Writer.Store.Delete(t.Context(), damaged.Key))
	s.write(1, 20_000, "t", 0, 3, 5)
	p = s.plan(next, Request{}, true)
	require.NoError(t, p.refusalError())
	require.EqualValues(t, 5, p.plan.Topics[0].Partitions[0].End)
}

func TestThePlanNamesATransactionThatIsOpenAtTheJournalsEnd(t *testing.T) {
	s := newJournalStore(t)
	for i, want := range [][]finding.Code{{"journal-ends-in-a-transaction"}, nil} {
		piece := journaltest.Records(s.TP, 0, 0, cluster.Offset(3+i), cluster.Offset(4+i))
		piece.InTransaction = want != nil
		name := journalobject.Name{Series: journalobject.Series{Generation: 1}, CutMs: int64(11_000 + i), Broker: 1}
		journaltest.Put(t, s.Writer, name, piece)
		p := s.plan(newWorld(t, "next", 1, nil), Request{}, false)
		require.Equal(t, want, p.findingCodes())
		require.NoError(t, p.refusalError())
	}
}

func TestThePlanNamesTopicsThatAreYoungerThanTheSnapshot(t *testing.T) {
	s, next := newJournalStore(t), newWorld(t, "next", 1, nil)
	s.lost.create("local", 1, map[string]string{image.RemoteStorageEnableKey: "false"})
	savedMs := s.plan(next, Request{}, false).plan.SnapshotMs
	s.write(1, savedMs+1, "local", 0, 0, 1)
	s.write(1, savedMs, "deleted long ago", 0, 0, 1)
	require.NotContains(t, s.plan(next, Request{}, false).findingCodes(), finding.Code("journal-has-unknown-topics"))
	s.write(1, savedMs+2, "young", 0, 0, 1)
	require.Contains(t, s.plan(next, Request{}, false).findingCodes(), finding.Code("journal-has-unknown-topics"))
}

func TestRestoredDisksGiveUpTheJournalsRecordsOnlyWithConsent(t *testing.T) {
	s := newJournalStore(t)
	require.Empty(t, s.plan(s.lost, Request{}, true).findingCodes())
	s.lost.do(image.RestoreRecords(1, request.RestoreNoticed)...)
	requireLoss := func(text string) {
		t.Helper()
		p := s.plan(s.lost, Request{}, true)
		require.ErrorIs(t, p.refusalError(), errDataLossNotAccepted)
		require.Contains(t, p.plan.Lost[0].Text, text)
		require.NoError(t, s.plan(s.lost, Request{AcceptLoss: true}, true).refusalError())
		require.Zero(t, s.segmentObjects())
	}
	for _, s.tail = range []LogTail{{End: 2}, {End: 9, Epoch: new(cluster.LeaderEpoch(4))}} {
		requireLoss("in t-0. ")
	}
	s.tail = LogTail{End: 3, Epoch: new(cluster.LeaderEpoch(0))}
	require.NoError(t, s.plan(s.lost, Request{}, true).refusalError(), "the disks have all its records")

	s.write(1, 10_001, "created after the backup", 0, 0, 1)
	requireLoss("in the topic with id")
	s.faults.SetOutage(true)
	requireLoss("cannot be listed")
	_, err := s.tryPlan(newWorld(t, "next", 1, nil), Request{}, true)
	require.ErrorIs(t, err, objstore.ErrUnavailable, "an empty cluster must not go on without it")
}
