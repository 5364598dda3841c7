package registry

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/schema/format"
)

func TestClonesAndReviewsOutliveChanges(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	some := func() Change {
		return Change{
			Op:        []Op{Register, Register, Register, DeleteVersion, DeleteSubject, SetConfig}[random.IntN(6)],
			Subject:   fmt.Sprint(random.IntN(2)),
			Permanent: random.IntN(2) == 0,
			Version:   random.IntN(2) * random.IntN(4),
			Schema:    Schema{Text: []string{`"int"`, `"long"`, `"double"`, `"string"`}[random.IntN(4)]},
			Settings:  Settings{Level: []Level{"NONE", "BACKWARD"}[random.IntN(2)]},
		}
	}
	shown := func(s *State) (out []any) {
		for i := range 5 {
			versions, _ := s.Versions(fmt.Sprint(i), true)
			out = append(out, versions, s.VersionsWithID(i, true), s.EffectiveSettings(fmt.Sprint(i)))
		}
		return out
	}
	w, stale := &world{t: t, state: New()}, 0
	for range 1000 {
		old, before, c := w.state, shown(w.state), some()
		reviewed, err := old.Review(c)
		require.NoError(t, err)
		w.state = old.Clone()
		_, _ = w.change(some())
		require.Equal(t, before, shown(old))

		want, wantErr := w.state.Decide(c, w.tier)
		got, err := w.state.WithBudget(new(format.NewBudget(0, 0, errors.New("it parsed")))).Decide(reviewed, w.tier)
		if errors.Is(err, ErrStaleReview) {
			stale++
			continue
		}
		require.Equal(t, wantErr, err)
		require.Equal(t, want, got)
	}
	require.InDelta(t, 100, stale, 90)
}

func TestRegisteredSchemaPastTheBudgetStaysUsable(t *testing.T) {
	s := New()
	costly := Schema{
		Type: format.JSON,
		Text: `{"` + strings.Repeat("a", 30_000) + `":[0` + strings.Repeat(",0", 1000) + `]}`,
	}
	register := Change{Op: Register, Subject: "a", Schema: costly}
	_, err := s.Decide(register, IDContext{})
	require.ErrorContains(t, err, "too large")

	record, _ := json.Marshal(Record{Kind: kindVersion, Subject: "a", Version: 1, ID: 7, Schema: costly})
	require.NoError(t, s.Apply(0, record))
	d, err := s.Decide(register, IDContext{})
	require.NoError(t, err)
	require.Equal(t, 7, d.ID)
	problems, err := s.CheckCompatibility("a", 0, Schema{Type: format.JSON, Text: `{}`}, false)
	require.NoError(t, err)
	require.Empty(t, problems)
}
