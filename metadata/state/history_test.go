package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
	"strandline/metadata/command"
	"strandline/metadata/state"
	"strandline/metadata/store"
)

// elect begins the next controller epoch.
func (a *author) elect(t *testing.T, s *state.State) {
	a.epoch, a.sequence = a.epoch+1, 0
	a.apply(t, s, command.ControllerStarted{Node: 1})
}

func TestHistoriesDiffer(t *testing.T) {
	type step func(*testing.T, *author, *state.State)
	topic := func(t *testing.T, a *author, s *state.State) { a.apply(t, s, newTopic(int(a.index), 1)...) }
	elect := func(t *testing.T, a *author, s *state.State) { a.elect(t, s) }
	later := func(_ *testing.T, a *author, _ *state.State) { a.nowMs++ }
	idle := func(_ *testing.T, a *author, _ *state.State) { a.entry(); a.nowMs += 10 }
	refuse := func(t *testing.T, a *author, s *state.State) {
		require.NotNil(t,
			s.Apply(a.entry(), uint64(a.epoch), encode(t, a.command(command.ClusterCreated{ClusterID: "again"}))))
		a.sequence--
	}
	restless := func(t *testing.T, a *author, s *state.State) {
		for range 200 {
			a.elect(t, s)
		}
	}
	for name, c := range map[string]struct {
		one, other []step
		differ     bool
	}{
		"one lags":                        {[]step{topic}, []step{topic, elect, refuse, topic}, false},
		"one lags behind every mark":      {[]step{topic}, []step{topic, restless}, false},
		"both have dropped marks":         {[]step{restless}, []step{restless, elect, elect}, false},
		"both refuse":                     {[]step{refuse, topic}, []step{refuse, topic}, false},
		"one refuses":                     {[]step{refuse}, []step{topic}, true},
		"one is past the next leadership": {[]step{topic, topic}, []step{elect}, true},
		"one has a command in a gap":      {[]step{topic}, []step{idle, elect}, true},
		"both are past that gap":          {[]step{topic, elect}, []step{idle, elect}, true},
		"one epoch, two leaderships":      {[]step{elect}, []step{later, elect}, true},
		"both go on":                      {[]step{topic, elect, elect}, []step{elect, topic, elect}, true},
	} {
		t.Run(name, func(t *testing.T) {
			run := func(steps []step) state.History {
				fs := disktest.NewCrash(1)
				s := open(t, fs)
				a := begin(t, s)
				for _, step := range steps {
					step(t, a, s)
				}
				h := s.History()
				require.LessOrEqual(t, len(h.Marks), 128)
				require.NoError(t, s.Close())
				s = open(t, fs)
				require.Equal(t, h, s.History())
				require.NoError(t, s.Close())
				return h
			}
			one, other := run(c.one), run(c.other)
			require.Equal(t, c.differ, one.DivergesFrom(other))
			require.Equal(t, c.differ, other.DivergesFrom(one))
			require.False(t, one.DivergesFrom(state.History{}))
		})
	}
}

// An older release applies commands and leaves the stored marks as they are.
func TestHistoryAfterAnOlderRelease(t *testing.T) {
	fs := disktest.NewCrash(1)
	s := open(t, fs)
	a := begin(t, s)
	early := s.History()
	a.elect(t, s)
	a.apply(t, s, newTopic(1, 1)...)
	whole := s.History()
	require.NoError(t, s.Close())

	db, err := store.Open(store.Config{FS: fs, Dir: "/m/state/00000001"})
	require.NoError(t, err)
	b := db.NewBatch()
	b.Set(store.HistoryIndexKey(), []byte{7: byte(early.Applied)})
	b.Set(store.HistoryMarksKey(), []byte(`[{"index":0}]`))
	require.NoError(t, b.Commit(store.Sync))
	require.NoError(t, b.Close())
	require.NoError(t, db.Close())

	for i := range 2 {
		s = open(t, fs)
		h := s.History()
		require.False(t, h.DivergesFrom(early) || h.DivergesFrom(whole))
		require.True(t, h.DivergesFrom(state.History{
			Applied: 1,
			Marks:   []state.HistoryMark{{Index: 1, Epoch: a.epoch + 1}},
		}), "epochs never fall")
		require.False(t, h.IsAheadOfControllerLog(whole, h.Applied) || h.IsAheadOfControllerLog(early, early.Applied))
		require.True(t, h.IsAheadOfControllerLog(whole, h.Applied-1))
		a.apply(t, s, newTopic(2+i, 1)...)
		require.NoError(t, s.Close())
	}
}
