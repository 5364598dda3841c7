package rules

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/hold"
)

type events []func(*State)

func (e events) state() (s State) {
	for _, event := range e {
		event(&s)
	}
	return s
}

var errDown = errors.New("down")

func respond(s *State)  { s.Respond(Claim{}) }
func empty(s *State)    { s.FindUnmounted(&hold.Hold{}) }
func fail(s *State)     { s.Fail(errDown) }
func current(s *State)  { s.Answer(Finding{}) }
func restored(s *State) { s.Answer(Finding{Number: 1}) }
func settle(s *State)   { s.Settle() }
func waive(s *State)    { s.Waive() }

func TestWhatDeletionsWaitFor(t *testing.T) {
	type waits struct{ tiered, untiered, untieredLater Wait }
	store := waits{ForStore, BrieflyForStore, NoWait}
	controller := waits{ForController, ForController, ForController}
	for name, c := range map[string]struct {
		events     events
		want       waits
		keepsLocal bool
	}{
		"at the start":          {nil, store, true},
		"after failures":        {events{empty, fail, respond, fail}, store, true},
		"answered":              {events{current}, store, true},
		"settled":               {events{current, settle}, waits{}, false},
		"settled too early":     {events{settle}, store, true},
		"restored":              {events{restored}, controller, true},
		"restored and resumed":  {events{restored, settle}, waits{}, false},
		"waived":                {events{fail, waive}, waits{}, false},
		"waived, then restored": {events{waive, restored}, controller, false},
		"restored, then waived": {events{restored, waive}, controller, true},
	} {
		const early, late = LocalDeletionWaitMax - 1, LocalDeletionWaitMax
		s := c.events.state()
		got := waits{s.RecordsWait(Topic{Tiered: true}, late), s.RecordsWait(Topic{}, early), s.RecordsWait(Topic{}, late)}
		require.Equal(t, c.want, got, name)
		require.Equal(t, c.keepsLocal, s.KeepsLocalSegments(early), name)
		require.False(t, s.KeepsLocalSegments(late), name)
		require.Equal(t, ForResume, s.RecordsWait(Topic{AwaitsResume: true}, late), name)
		require.Equal(t, NoWait, s.RecordsWait(Topic{Coordinator: true, AwaitsResume: true}, early), name)
	}
}

func TestWhatIsKnownOfTheStore(t *testing.T) {
	for name, c := range map[string]struct {
		events    events
		unmounted bool
		late      error
	}{
		"down":                           {events{fail}, false, nil},
		"fails after responding":         {events{respond, fail}, false, errDown},
		"empty":                          {events{empty, fail, waive}, true, nil},
		"empty, with an earlier finding": {events{empty, restored, settle}, true, nil},
		"mounted later":                  {events{empty, fail, respond}, false, nil},
	} {
		s := c.events.state()
		require.Equal(t, c.unmounted, s.Unmounted != nil, name)
		require.Equal(t, c.late, s.LateFailure, name)
	}
}

func TestOnlyAStoreThatWasEmptyReturns(t *testing.T) {
	require.False(t, events{empty, fail}.state().Returned)
	require.False(t, events{fail, respond}.state().Returned)
	require.True(t, events{empty, fail, respond}.state().Returned)
}
