package sweep

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

// undeleted is a catalog after the deletion of its topic was undone.
type undeleted struct{ watch.Catalog }

func (undeleted) DeletedTopics() []catalog.DeletedTopic { return nil }

// What a broker can learn when it catches up with the controller. Each is a reason to delete nothing.
func undelete(s *stepped) error {
	s.cfg.Catalog = undeleted{s.catalog}
	return nil
}

func lengthenWindow(s *stepped) error {
	s.cfg.RecoveryWindow = time.Hour
	return nil
}

func depose(s *stepped) error {
	s.topic.Partitions[0].LeaderEpoch = 2
	return nil
}

func cutOff(*stepped) error { return errCutOff }

// The sweeper catches up before it looks at a deleted topic, and again before it deletes objects.
func TestADeletedTopicIsSweptOnlyWhileThatIsConfirmed(t *testing.T) {
	for name, news := range map[string]func(*stepped) error{
		"undeleted":     undelete,
		"longer window": lengthenWindow,
		"cut off":       cutOff,
	} {
		for call := 1; call <= 2; call++ {
			t.Run(fmt.Sprint(name, " at call ", call), func(t *testing.T) {
				inSteps(t, func(t *testing.T, s *stepped) {
					s.dropTopic()
					time.Sleep(time.Minute)
					before := s.stored("")
					s.onConfirm(call, func() error { return news(s) })
					s.sweep()
					require.Equal(t, before, s.stored(""))
					require.Len(t, s.catalog.DeletedTopics(), 1)
				})
			})
		}
	}
}

// No leader writes a manifest after the one that marks a deletion.
func TestAnUndeletedTopicKeepsNoMarkOfItsDeletion(t *testing.T) {
	for name, c := range map[string]struct {
		call   int
		news   func(*stepped) error
		marked bool
	}{
		"undeleted before the mark":  {1, undelete, false},
		"undeleted during the write": {2, undelete, false},
		"cut off before the mark":    {1, cutOff, false},
		"cut off during the write":   {2, cutOff, true},
		"still deleted":              {1, func(*stepped) error { return nil }, true},
	} {
		inSteps(t, func(t *testing.T, s *stepped) {
			puts := s.store.Calls(objstore.VerbPut)
			s.onConfirm(c.call, func() error { return c.news(s) })
			s.dropTopic()
			require.Equal(t, c.marked, s.latest().Deleted, name)
			require.Equal(t, c.marked || c.call == 2, s.store.Calls(objstore.VerbPut) > puts, name)
		})
	}
}

// A recovery would bring the topic back from its last manifest, without the objects.
func TestADeletedTopicStaysForTheWindowAfterItsMark(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		s.store.Add(faultstore.Rule{Verb: objstore.VerbPut, Class: objstore.ErrThrottled})
		s.dropTopic()
		time.Sleep(time.Hour)
		s.sweep()
		require.Len(t, s.objects(), 2)

		s.store.Clear()
		time.Sleep(backoffMax)
		s.sweep()
		time.Sleep(time.Minute - time.Millisecond)
		s.sweep()
		require.Len(t, s.objects(), 2)
		time.Sleep(time.Millisecond)
		s.sweep()
		require.Empty(t, s.stored(""))
	})
}

func TestAnExpiredObjectAndItsManifestGoOnlyWhileThatIsConfirmed(t *testing.T) {
	for name, news := range map[string]func(*stepped) error{
		"deposed":       depose,
		"longer window": lengthenWindow,
		"cut off":       cutOff,
	} {
		inSteps(t, func(t *testing.T, s *stepped) {
			s.expireFirst()
			before := s.stored("")
			s.onConfirm(1, func() error { return news(s) })
			s.sweep()
			require.Equal(t, before, s.stored(""), name)
		})
	}
}

func TestAHeldPartitionLosesNothing(t *testing.T) {
	for name, set := range map[string]func(s *stepped, held bool){
		"recovery": func(s *stepped, held bool) {
			s.topic.Hold = cluster.NoHold
			if held {
				s.topic.Hold = cluster.HoldDeletion
			}
		},
		"restored disks": func(s *stepped, held bool) {
			s.cfg.KeepsRecords = func(cluster.TopicID) *hold.Hold {
				if held {
					return &hold.Hold{}
				}
				return nil
			}
		},
		"follower": func(s *stepped, held bool) { s.r.SetLeader(1, !held) },
	} {
		inSteps(t, func(t *testing.T, s *stepped) {
			s.expireFirst()
			set(s, true)
			s.r.ChangeSettings(func(c *config.Topic) { c.RetentionTime = time.Second })
			before := s.stored("")
			s.sweep()
			require.Equal(t, before, s.stored(""), name)
			require.EqualValues(t, 10, s.r.LogStartOffset(), name)

			set(s, false)
			s.toSweep.Add(s.r.TP)
			s.sweep()
			require.Len(t, s.objects(), 1, name)
			require.EqualValues(t, 20, s.r.LogStartOffset(), name)
		})
	}
}

func TestAnOverdueUploadGoesOnlyOnceItCanNeverBecomeLive(t *testing.T) {
	for name, c := range map[string]struct {
		// abandon runs when the sweeper asks to abandon the upload, and may refuse that.
		abandon func(s *stepped, upload request.RestoredSegment) error
		objects int
	}{
		"abandoned": {func(*stepped, request.RestoredSegment) error { return nil }, 2},
		"no answer": {func(*stepped, request.RestoredSegment) error { return request.ErrOutcomeUnknown }, 3},
		"published first": {func(s *stepped, upload request.RestoredSegment) error {
			s.publish(upload)
			return nil
		}, 3},
		"refused, and still open": {
			func(*stepped, request.RestoredSegment) error { return request.ErrInvalidSegmentState }, 3,
		},
		"published and expired first": {func(s *stepped, upload request.RestoredSegment) error {
			s.publish(upload)
			_, err := s.r.AdvanceLogStart(s.t.Context(), upload.End)
			return err
		}, 3},
	} {
		inSteps(t, func(t *testing.T, s *stepped) {
			upload := s.begin(2)
			s.cfg.Now = func() time.Time { return time.Now().Add(time.Hour) }
			s.catalog.Refuse = func(req request.Request, done bool) error {
				if _, ok := req.(request.AbandonSegment); ok && !done {
					return c.abandon(s, upload)
				}
				return nil
			}
			s.sweep()
			require.Len(t, s.objects(), c.objects, name)
		})
	}
}

// After a move of the tier, the same key may name an object that is in use.
func TestAnObjectOfAnotherLocationIsNotDeleted(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		upload := s.find(s.begin(2).ID)
		upload.Location = "elsewhere"
		require.Error(t, s.deleteObjects(t.Context(), s.r.TP, 1, []catalog.Segment{upload}))
		require.Len(t, s.objects(), 3)
	})
}

func TestOnlyTheObjectsOfAnAbandonedImportSkipTheWindow(t *testing.T) {
	for name, c := range map[string]struct {
		state    catalog.State
		imported bool
		want     bool
	}{
		"imported and replaced": {catalog.Replaced, true, true},
		"imported and expired":  {catalog.Expired, true, false},
		"uploaded and replaced": {catalog.Replaced, false, false},
	} {
		seg := catalog.Segment{State: c.state}
		seg.Object.Imported = c.imported
		require.Equal(t, c.want, mayBeFromAbandonedImport(seg, time.UnixMilli(1)), name)
	}
}
