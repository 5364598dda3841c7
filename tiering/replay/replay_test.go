package replay

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/request"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/inventory"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/journalobject"
	"strandline/tiering/journalobject/journaltest"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/rangecache"
	"strandline/tiering/segmentobject"
)

const none = cluster.NoLeaderEpoch

// store is that of a lost cluster with the topic "t".
type store struct {
	*inventorytest.Source
	t      *testing.T
	faults *faultstore.Store
	// series is that of the next object of the journal, and saved that of the snapshot.
	series, saved journalobject.Series
	nowMs         int64
	room          int64
}

func newStore(t *testing.T) *store {
	s := &store{Source: inventorytest.NewSource(t), t: t, nowMs: 1000, room: math.MaxInt64}
	s.faults = faultstore.New(s.Writer.Store, 1)
	return s
}

func (s *store) journal(pieces ...journaltest.Piece) journalobject.Object {
	s.nowMs += 10
	return journaltest.Put(s.t, s.Writer, journalobject.Name{Series: s.series, CutMs: s.nowMs, Broker: 1}, pieces...)
}

func (s *store) records(before, epoch cluster.LeaderEpoch, base, end cluster.Offset) journaltest.Piece {
	return journaltest.Records(s.TP, before, epoch, base, end)
}

// segment uploads a log's first batches.
func (s *store) segment(p journaltest.Piece, aborted ...producerstate.AbortedTxn) string {
	s.nowMs += 10
	producers := producerstate.New(producerstate.Config{})
	for b, rest, err := recordbatch.First(p.Data); err == nil; b, rest, err = recordbatch.First(rest) {
		_, _, err := producers.Update(b, time.Time{})
		require.NoError(s.t, err)
	}
	id := cluster.NewSegmentID()
	object, err := segmentobject.Build(s.t.Context(), segmentobject.Source{
		TopicName: "t", Topic: s.TP.Topic, Segment: id, Base: p.Base, End: p.End, LeaderEpoch: p.Epoch,
		Batches: bytes.NewReader(p.Data), Bytes: int64(len(p.Data)), Created: time.UnixMilli(s.nowMs),
		Epochs: []leaderepoch.Entry{{Epoch: p.Epoch}}, ProducerSnapshot: producers.Snapshot(), Aborted: aborted,
	})
	require.NoError(s.t, err)
	key := s.Writer.Layout.SegmentKey(s.TP, p.Base, id)
	_, err = s.Writer.Store.Put(s.t.Context(), key, object, object.PutOptions())
	require.NoError(s.t, err)
	return key
}

func (s *store) manifest(start, end cluster.Offset) {
	s.Write(&manifest.Manifest{
		TopicName: "t", Partition: s.TP, PartitionCount: 1, Version: manifest.Version{Sequence: 1},
		LogStart: start, LiveStart: end, RemoteEnd: end,
	})
}

func (s *store) scan() *inventory.ScannedPartition {
	p, err := inventory.ListPartition(s.t.Context(), s.Writer, s.TP)
	require.NoError(s.t, err)
	require.NoError(s.t, p.ReadManifests(s.t.Context(), s.Writer))
	require.NoError(s.t, p.ReadObjects(s.t.Context(), s.Writer, tiertest.NewCatalog(), 0))
	return p.Condense()
}

func (s *store) survey() *Survey {
	listed, err := journalobject.List(s.t.Context(), s.Writer.Store, s.Writer.Layout)
	require.NoError(s.t, err)
	topic := Topic{Name: "t", Series: s.saved, Scanned: map[int32]*inventory.ScannedPartition{0: s.scan()}}
	survey, err := Read(s.t.Context(), s.Writer.Store, listed, map[cluster.TopicID]Topic{s.TP.Topic: topic})
	require.NoError(s.t, err)
	return survey
}

func (s *store) tryRebuild(survey *Survey) error {
	fs := disktest.NewCrash(1)
	require.NoError(s.t, fs.MkdirAll("/cache"))
	return Rebuilder{
		Writer:      manifest.Writer{Store: s.faults, Layout: s.Writer.Layout},
		Scratch:     rangecache.Scratch{FS: fs, Dir: "/cache"}.Create,
		ScratchRoom: func() int64 { return s.room },
		OnProgress:  func() {},
		AcceptLoss:  true,
	}.Rebuild(s.t.Context(), survey)
}

// recover returns the first partition's records and markers. A later scan must find the same.
func (s *store) recover() (log string, _ *Survey) {
	survey := s.survey()
	require.NoError(s.t, s.tryRebuild(survey))
	log = s.read(s.scan())
	if len(survey.Tails) > 0 {
		require.Equal(s.t, log, s.read(survey.Tails[0].Partition))
	}
	return log, survey
}

// read describes a partition's batches. It puts an aborted one in brackets.
func (s *store) read(p *inventory.ScannedPartition) string {
	var words []string
	ctx := s.t.Context()
	require.NoError(s.t, p.Chain.Replay(ctx, s.Writer, func(seg request.RestoredSegment) error {
		x, err := segmentobject.Verify(ctx, s.Writer.Store, seg.Key, -1)
		require.NoError(s.t, err)
		for b, err := range x.Batches(ctx, s.Writer.Store) {
			require.NoError(s.t, err)
			word := fmt.Sprintf("%d@%d", b.BaseOffset(), b.PartitionLeaderEpoch())
			if m, isMarker, _ := b.Marker(); isMarker {
				word += map[bool]string{true: ":commit", false: ":abort"}[m.Type == recordbatch.ControlCommit]
			} else if x.IsAborted(b) {
				word = "(" + word + ")"
			}
			words = append(words, word)
		}
		return nil
	}))
	return strings.Join(words, " ")
}

func TestSegmentsWinOverPiecesAndLaterEpochsOverEarlierOnes(t *testing.T) {
	s := newStore(t)
	s.journal(s.records(none, 1, 0, 3))
	s.segment(s.records(none, 1, 0, 2))
	s.journal(s.records(1, 1, 3, 6))
	last := s.journal(s.records(1, 1, 2, 4), s.records(1, 2, 4, 5))
	tail := s.survey().Tails[0]
	require.EqualValues(t, 5, tail.End)
	require.Equal(t, last.Name, tail.Newest)

	log, survey := s.recover()
	require.Equal(t, "0@1 1@1 2@1 3@1 4@2", log)
	require.Zero(t, survey.Tails[0].BrokenAt)
	require.Equal(t, []leaderepoch.Entry{{Epoch: 1}, {Epoch: 2, Start: 4}}, s.scan().Epochs)
	again, _ := s.recover()
	require.Equal(t, log, again)
}

func TestTrimmedRecordsStayDeleted(t *testing.T) {
	s := newStore(t)
	long := journaltest.Batch(recordbatch.Options{BaseOffset: 3}, 4)
	s.journal(s.records(none, 0, 0, 3), journaltest.PieceOf(s.TP, 0, long), s.records(0, 0, 7, 8))
	s.manifest(5, 3)
	log, survey := s.recover()
	require.Equal(t, "3@0 7@0", log)
	var requests []request.Request
	p := survey.Tails[0].Partition
	segments := func(add func(request.RestoredSegment) error) error { return p.Chain.Replay(t.Context(), s.Writer, add) }
	require.NoError(t, p.Restoration.Run(9, segments, func(r request.Request) error {
		requests = append(requests, r)
		return nil
	}))
	require.Equal(t, request.AdvanceLogStart{Partition: s.TP, LeaderEpoch: 9, Offset: 5, BatchBase: 3}, requests[0])
}

func TestCompactedPiecesKeepTheirGaps(t *testing.T) {
	s := newStore(t)
	p := s.records(none, 0, 2, 3)
	p.Base = 0
	s.journal(p, s.records(0, 0, 3, 4))
	log, _ := s.recover()
	require.Equal(t, "2@0 3@0", log)
}

func TestNoTransactionStaysOpen(t *testing.T) {
	s := newStore(t)
	options := func(offset cluster.Offset, producer cluster.ProducerID) recordbatch.Options {
		return recordbatch.Options{BaseOffset: offset, Transactional: true, Producer: &recordbatch.Producer{ID: producer}}
	}
	write := func(offset cluster.Offset, producer cluster.ProducerID) recordbatch.Batch {
		return journaltest.Batch(options(offset, producer), 1)
	}
	end := func(offset cluster.Offset, producer cluster.ProducerID, how recordbatch.ControlType) recordbatch.Batch {
		return recordbatch.NewMarkerBatch(options(offset, producer), 1, recordbatch.Marker{Type: how})
	}
	// The segment knows that producer 1 has committed and 2 has aborted, after the journal's end. 3 commits, and goes on.
	s.segment(journaltest.PieceOf(s.TP, none, write(0, 1), write(1, 2), write(2, 3)),
		producerstate.AbortedTxn{ProducerID: 2, First: 1, Last: 20})
	s.journal(journaltest.PieceOf(s.TP, 0, write(3, 1), write(4, 2), end(5, 3, recordbatch.ControlCommit), write(6, 3),
		write(7, 4), end(8, 4, recordbatch.ControlAbort)))
	log, survey := s.recover()
	require.Equal(t, "0@0 (1@0) 2@0 3@0 (4@0) 5@0:commit (6@0) (7@0) 8@0:abort 9@1:commit 10@1:abort 11@1:abort", log)
	require.EqualValues(t, 4, survey.Tails[0].Partition.Producer)

	s.journal(s.records(0, 0, 9, 20)) // of a broker that was only cut off
	again, _ := s.recover()
	require.Equal(t, log, again)
}

func TestAMissingOrDamagedPieceEndsOnlyItsPartition(t *testing.T) {
	for name, c := range map[string]struct {
		harm    func(*journaltest.Piece)
		damaged int
	}{
		"missing":       {func(p *journaltest.Piece) { p.Partition.Topic[5]++ }, 0},
		"changed":       {func(p *journaltest.Piece) { p.Data[70]++ }, 1},
		"other history": {func(p *journaltest.Piece) { p.EpochBefore = 0 }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			other := s.At("t", 1).TP
			s.journal(s.records(none, 1, 0, 2))
			middle := s.records(1, 2, 2, 4)
			c.harm(&middle)
			s.journal(middle, journaltest.Records(other, none, 0, 0, 3))
			s.journal(s.records(middle.Epoch, 3, 4, 6))
			log, survey := s.recover()
			require.Equal(t, "0@1 1@1", log)
			require.Len(t, survey.Damaged, c.damaged)
			require.Equal(t, []cluster.Offset{2, 6}, []cluster.Offset{survey.Tails[0].End, survey.Tails[0].BrokenAt})
			require.Equal(t, "0@0 1@0 2@0", s.read(survey.Tails[1].Partition))
		})
	}
}

func TestABatchIsNeverCut(t *testing.T) {
	long := journaltest.Batch(recordbatch.Options{BaseOffset: 1}, 3)
	for segmentEnd, want := range map[cluster.Offset]string{1: "0@0", 2: "0@0 1@0"} {
		s := newStore(t)
		s.segment(s.records(none, 0, 0, segmentEnd))
		s.journal(journaltest.PieceOf(s.TP, 0, long))
		if segmentEnd == 1 {
			s.journal(s.records(0, 1, 2, 5))
		}
		log, survey := s.recover()
		require.Equal(t, want, log)
		require.Len(t, survey.Damaged, 1)
	}
}

func TestPiecesWaitForTheLostObjectsOfAManifest(t *testing.T) {
	s := newStore(t)
	s.journal(s.records(none, 0, 0, 6))
	s.manifest(0, 4)
	log, survey := s.recover()
	require.Empty(t, log)
	require.EqualValues(t, 6, survey.Tails[0].BrokenAt)
	require.True(t, survey.Tails[0].Detached)
}

func TestSeriesNeverMix(t *testing.T) {
	restored, recovered := journalobject.Series{Restores: 1}, journalobject.Series{Generation: 1}
	t.Run("the latest wins, although restored disks use its epochs again", func(t *testing.T) {
		s := newStore(t)
		s.journal(s.records(none, 0, 0, 2), s.records(0, 1, 2, 5), s.records(1, 2, 5, 6))
		s.series = restored
		s.journal(s.records(none, 0, 0, 1), s.records(0, 1, 1, 3))
		require.EqualValues(t, 3, s.survey().Tails[0].End)
		log, survey := s.recover()
		require.Equal(t, "0@0 1@1 2@1", log)
		require.Zero(t, survey.Tails[0].BrokenAt)
	})
	t.Run("one from before a restore continues its own segments", func(t *testing.T) {
		s := newStore(t)
		s.segment(s.records(none, 0, 0, 1))
		s.journal(s.records(0, 0, 1, 3))
		s.saved = restored
		log, _ := s.recover()
		require.Equal(t, "0@0 1@0 2@0", log)
	})
	t.Run("and later ones only if they end with its batch", func(t *testing.T) {
		same := journaltest.Batch(recordbatch.Options{}, 1)
		other := journaltest.Batch(recordbatch.Options{Producer: &recordbatch.Producer{ID: 1}}, 1)
		for _, c := range []struct {
			uploaded  recordbatch.Batch
			firstKept cluster.Offset
			want      string
		}{{same, 0, "0@0 1@0 2@0"}, {other, 0, "0@0"}, {same, 1, "0@0"}} {
			s := newStore(t)
			s.journal(s.records(0, 0, c.firstKept, 3))
			s.segment(journaltest.PieceOf(s.TP, none, c.uploaded))
			s.saved = restored
			log, _ := s.recover()
			require.Equal(t, c.want, log)
		}
	})
	t.Run("a topic that was recovered takes none of the cluster before", func(t *testing.T) {
		s := newStore(t)
		s.journal(s.records(none, 0, 0, 3))
		s.saved = recovered
		log, _ := s.recover()
		require.Empty(t, log)
	})
}

func TestRunsThatOverlapOrFailUploadOneObject(t *testing.T) {
	for _, verb := range []objstore.Verb{objstore.VerbGet, objstore.VerbPut} {
		for call := 0; ; call++ {
			s := newStore(t)
			s.segment(s.records(none, 0, 0, 1))
			s.journal(s.records(0, 0, 1, 2))
			s.journal(s.records(0, 0, 2, 3))
			first, second := s.survey(), s.survey()
			s.faults.Add(faultstore.Rule{Verb: verb, From: call, Class: objstore.ErrUnavailable, AfterEffect: true})
			err := s.tryRebuild(first)
			s.faults.Clear()
			require.NoError(t, s.tryRebuild(second))
			require.Equal(t, "0@0 1@0 2@0", s.read(second.Tails[0].Partition))
			sizes := s.Sizes()
			require.Equal(t, 2, sizes.Len())
			if err == nil {
				require.Positive(t, call)
				break
			}
			require.ErrorIs(t, err, objstore.ErrUnavailable)
		}
	}
}

func TestASurveyStaysSmallAndALittleRoomIsEnough(t *testing.T) {
	const partitions, rounds = 6, 50
	s := newStore(t)
	for round := range cluster.Offset(rounds) {
		var pieces []journaltest.Piece
		for n := range int32(partitions) {
			pieces = append(
				pieces,
				journaltest.Records(s.At("t", n).TP, cluster.LeaderEpoch(min(round, 1)-1), 0, round, round+1),
			)
		}
		s.journal(pieces...)
	}
	survey := s.survey()
	require.Equal(t, partitions, survey.spans)
	s.room = 5 * survey.Tails[0].Bytes
	require.Len(t, groupsOf(survey.Tails, s.room/2), partitions/2)
	require.NoError(t, s.tryRebuild(survey))
	for _, tail := range survey.Tails {
		require.Len(t, strings.Fields(s.read(tail.Partition)), rounds)
	}
	many := slices.Repeat([]*Tail{{Bytes: 1, pieces: groupPiecesMax / 2}}, 5)
	require.Len(t, groupsOf(many, groupBytesMax), 3)
}

func TestASurveyRefusesEndlessGaps(t *testing.T) {
	s := newStore(t)
	s.journal(s.records(none, 0, 0, 1))
	survey := s.survey()
	survey.spans = spansMax
	pieces := []journalobject.Piece{{Entry: s.records(0, 0, 5, 6).Entry}}
	require.ErrorContains(t, survey.addObject(journalobject.Object{}, pieces, nil), "separate ranges")
}
