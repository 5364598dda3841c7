package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/state"
	"strandline/metadata/store"
)

func TestUnknownLevelStops(t *testing.T) {
	const next = command.Level + 1
	for name, meet := range map[string]func(*testing.T, disk.FS, *state.State, *author){
		"command": func(t *testing.T, _ disk.FS, s *state.State, a *author) {
			c := a.command(newTopic(1, 1)...)
			c.Level = next
			s.Apply(a.entry(), uint64(a.epoch), encode(t, c))
		},
		"feature": func(t *testing.T, _ disk.FS, s *state.State, a *author) {
			s.Apply(a.entry(), uint64(a.epoch),
				encode(t, a.command(command.FeatureSet{Name: image.VersionFeature, Level: next})))
		},
		"snapshot": func(t *testing.T, fs disk.FS, s *state.State, _ *author) {
			db, err := store.Open(store.Config{FS: fs, Dir: "/m/newer"})
			require.NoError(t, err)
			b := db.NewBatch()
			b.Set(store.AppliedIndexKey(), []byte{byte(next), 0, 0, 0, 0, 0, 0, 0, 99})
			require.NoError(t, b.Commit(store.Sync))
			require.NoError(t, b.Close())
			require.NoError(t, db.Close())
			require.Error(t, s.Restore("/m/newer"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			fs := disktest.NewCrash(1)
			var fatal error
			s, err := state.Open(state.Config{FS: fs, Dir: "/m/state", Fatal: func(err error) { fatal = err }})
			require.NoError(t, err)
			a := begin(t, s)
			before := s.Applied()
			meet(t, fs, s, a)
			require.ErrorContains(t, fatal, "needs a version that supports level 12")
			require.ErrorIs(t, s.Apply(a.entry(), uint64(a.epoch), encode(t, a.command())).(error), state.ErrStopped)
			require.NoError(t, s.Close())
			s = open(t, fs)
			require.Equal(t, before, s.Applied())
			require.NoError(t, s.Close())
		})
	}
}
