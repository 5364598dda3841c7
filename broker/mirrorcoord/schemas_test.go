package mirrorcoord

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/mirror"
	"strandline/internal/finding"
)

// manySubjects makes a round of schemas outlast every timeout of a promotion and of a round.
// inWorld runs these tests on synctest's clock, so their minutes take no time.
const manySubjects = 300

func comparisonsBegun(w *world) int {
	return strings.Count(strings.Join(w.recorded(), "\n"), verifySchemas)
}

func attemptToPromote(t *testing.T, w *world) mirror.Promotion {
	t.Helper()
	p, err := w.brokers[2].Promote(t.Context(), wholeMirror)
	require.NoError(t, err)
	return p
}

func TestALongComparisonOfSchemasSpansAttempts(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.set(func(f *facts) { f.subjects = manySubjects })
		time.Sleep(fullRoundInterval) // a regular round has begun, and must not delay the comparison
		began := time.Now()
		var steps int64
		p := attemptToPromote(t, w)
		for ; !p.Done; p = attemptToPromote(t, w) {
			require.Equal(t, []finding.Code{"schemas-are-being-compared"}, codesOf(p.Obstacles))
			require.Greater(t, p.SchemaSteps, steps)
			require.Empty(t, w.changes())
			steps = p.SchemaSteps
		}
		requireWholeMirrorPromoted(t, w, p)
		require.Equal(t, 1, comparisonsBegun(w))
		require.WithinDuration(t, began.Add(manySubjects*time.Second), time.Now(), mirror.StandstillPeriod)
	})
}

func TestAComparisonOfSchemasServesOnlyItsRecordsAndOnlySoon(t *testing.T) {
	for name, meanwhile := range map[string]func(*world){
		"a record is written": func(w *world) {
			time.Sleep(manySubjects * time.Second)
			w.set(func(f *facts) { f.sourceEnds["orders"], f.copiedEnds["orders"] = 11, 11 })
		},
		"the next attempt is late": func(*world) { time.Sleep(manySubjects*time.Second + comparisonLifetime) },
	} {
		inWorld(t, func(t *testing.T, w *world) {
			w.set(func(f *facts) { f.subjects = manySubjects })
			attemptToPromote(t, w)
			meanwhile(w)
			require.False(t, attemptToPromote(t, w).Done, name)
			require.Equal(t, 2, comparisonsBegun(w), name)
		})
	}
}

// An interrupted command leaves its comparison behind. It lacks the schemas that were registered before the next one.
func TestAnotherCommandGetsItsOwnComparisonOfSchemas(t *testing.T) {
	for name, pause := range map[string]time.Duration{"it runs": time.Second, "it has ended": manySubjects * time.Second} {
		inWorld(t, func(t *testing.T, w *world) {
			w.set(func(f *facts) { f.subjects = manySubjects })
			attemptToPromote(t, w)
			time.Sleep(pause)
			second := wholeMirror
			second.Run = "second"
			p, err := w.brokers[2].Promote(t.Context(), second)
			require.NoError(t, err)
			require.False(t, p.Done, name)
			require.Equal(t, 2, comparisonsBegun(w), name)

			attemptToPromote(t, w)
			require.Equal(t, 2, comparisonsBegun(w), "%s: the first command shares the later comparison", name)
		})
	}
}

func TestAnAttemptWithoutARunWaitsForItsOwnComparison(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.set(func(f *facts) { f.subjects = 15 })
		attemptToPromote(t, w)
		old := wholeMirror
		old.Run = ""
		p, err := w.brokers[2].Promote(t.Context(), old)
		require.NoError(t, err)
		requireWholeMirrorPromoted(t, w, p)
		require.Equal(t, 2, comparisonsBegun(w))
	})
}

func TestALongComparisonStillFindsRefusedSchemas(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.set(func(f *facts) { f.subjects, f.refusedSchemas = manySubjects, []string{"id 4 is another schema here"} })
		attemptToPromote(t, w)
		time.Sleep(manySubjects * time.Second)
		p := attemptToPromote(t, w)
		require.Equal(t, []finding.Code{"schema-is-refused"}, codesOf(p.Obstacles))
		requireUnchanged(t, w, p)
	})
}

func TestARegularRoundOfSchemasMayTakeMinutes(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.set(func(f *facts) { f.subjects = manySubjects })
		time.Sleep(2 * manySubjects * time.Second)
		require.Equal(t, map[string]int{oldMirror.Name: 0}, w.brokers[1].Problems())
	})
}
