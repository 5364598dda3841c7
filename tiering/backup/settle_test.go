package backup

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// settling is a Journal that calls a function for Settle.
type settling func() error

func (settling) Interval() time.Duration         { return time.Second }
func (s settling) Settle(context.Context) error  { return s() }
func (settling) SettleNow(context.Context) error { return nil }

// hurrying is a Journal that calls a function for SettleNow.
type hurrying struct{ settling }

func (h hurrying) SettleNow(context.Context) error { return h.settling() }

// tick runs the periodic save with a journal, and returns the stored offsets in the topic "orders".
func (w *healingWorld) tick(settle settling) []cluster.Offset {
	w.writer.cfg.Journal = settle
	w.writer.saveAll(w.t.Context())
	return w.storedInOrders()
}

func (w *healingWorld) storedInOrders() []cluster.Offset {
	var newest ObjectName
	found := false
	for info, err := range w.store.List(w.t.Context(), Prefix(w.layout), "") {
		require.NoError(w.t, err)
		if n, ok := ParseKey(w.layout, info.Key); ok && n.Series == 0 {
			newest, found = n, true
		}
	}
	if !found {
		return nil
	}
	o, _, err := readNewestIntactObject[Offsets](
		w.t.Context(),
		&reader{store: w.store, layout: w.layout},
		[]ObjectName{newest},
	)
	require.NoError(w.t, err)
	return offsetsInOrders(o)
}

func TestOffsetsAreSavedAsTheyWereBeforeTheJournalSettled(t *testing.T) {
	w := newHealingWorld(t)
	require.Equal(t, []cluster.Offset{10}, w.tick(func() error { w.committed = 20; return nil }))
	require.Equal(t, []cluster.Offset{20}, w.tick(func() error { return nil }))
	require.Equal(t, []cluster.Offset{20}, w.tick(func() error { panic("unchanged offsets wait for nothing") }))
}

func TestUrgentSavesKeepTheOffsetsFromBeforeTheJournalSettled(t *testing.T) {
	for _, trigger := range []saveTrigger{onTick, onChange, onFlush} {
		w := newHealingWorld(t)
		w.writer.cfg.Journal = hurrying{func() error { w.committed = 20; return nil }}
		w.save(trigger)
		require.EqualValues(t, 20, w.committed, "the journal was asked")
		require.Equal(t, []cluster.Offset{10}, w.storedInOrders())
	}
}

func TestAFlushSavesOffsetsWithoutAJournalThatIsStuck(t *testing.T) {
	w := newHealingWorld(t)
	w.writer.cfg.Journal = hurrying{func() error { return errors.New("stuck") }}
	w.save(onFlush)
	require.Equal(t, []cluster.Offset{10}, w.storedInOrders())
}

func TestHeldOffsetsDoNotFollowNewerOnes(t *testing.T) {
	w := newHealingWorld(t)
	require.Equal(t, []cluster.Offset{20}, w.tick(func() error {
		w.committed = 20
		w.save(onFlush)
		return nil
	}))
}

func TestOffsetsWaitAnHourForTheJournal(t *testing.T) {
	w, stuck := newHealingWorld(t), errors.New("stuck")
	for range 2 {
		require.Empty(t, w.tick(func() error { return stuck }))
		_, err := w.writer.FailingFor()
		require.ErrorIs(t, err, stuck)
		w.now = w.now.Add(unsettledMax / 2)
	}
	require.Equal(t, []cluster.Offset{10}, w.tick(func() error { return stuck }))
}

func TestANewTopicIsSavedAtOnceOnlyWithAJournal(t *testing.T) {
	for state, want := range map[request.JournalState]int{request.JournalAbsent: 0, request.JournalOpen: 1} {
		b := images.New(t)
		b.Apply(image.JournalStateRecords(state)...)
		w := newHealingWorld(t).writer
		created := image.TopicChange{New: &image.Topic{Name: "t"}}
		w.MetadataChanged(nil, &image.Delta{From: b.Image(), To: b.Image(), Topics: []image.TopicChange{created}})
		require.Len(t, w.snapshotDue, want)
	}
}
