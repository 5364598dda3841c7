package mirrorcoord

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"strandline/broker/mirror"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/finding"
)

// comparisonLifetime is how long a finished comparison waits for the next attempt to promote. A later attempt needs its
// own, because either registry may have changed.
const comparisonLifetime = checksTimeout

// schemaComparison is a round of schemas for a promotion, which also checks what earlier rounds have copied. It needs
// several requests for each subject, so it can outlast many attempts to promote.
type schemaComparison struct {
	ends  map[mirror.Partition]cluster.Offset // of the source, before the round began
	runs  []string                            // the runs of the command that had begun before the round
	steps atomic.Int64
	done  chan struct{} // closed once the fields below are set

	problems []finding.Finding
	endedAt  time.Time
}

// newComparison returns the comparison that replaces previous, which may be nil. It serves the runs of previous too.
// Otherwise two commands would keep restarting each other's.
func newComparison(previous *schemaComparison, run string, ends map[mirror.Partition]cluster.Offset) *schemaComparison {
	s := &schemaComparison{ends: ends, done: make(chan struct{})}
	s.steps.Store(1) // its start
	if previous != nil {
		s.runs = previous.runs
	}
	if run != "" && !slices.Contains(s.runs, run) {
		s.runs = append(s.runs, run)
	}
	return s
}

// covers reports whether a run that has observed these ends may rely on the comparison.
func (s *schemaComparison) covers(run string, ends map[mirror.Partition]cluster.Offset, now time.Time) bool {
	if !slices.Contains(s.runs, run) {
		return false // the round may have missed a schema that was registered before the user started the command
	}
	if !maps.Equal(s.ends, ends) {
		return false // a later record may use a schema that was registered after the round had read its subject
	}
	select {
	case <-s.done:
		return now.Sub(s.endedAt) <= comparisonLifetime
	default:
		return true
	}
}

// compareSchemas returns the obstacles among the schemas, once all records up to ends are copied. If the comparison
// outlasts the standstill, it goes on for the run's next attempt, and steps says how far it is. An attempt without a
// run waits for its end. The caller holds roundTurn.
func (w *worker) compareSchemas(
	ctx context.Context, run string, ends map[mirror.Partition]cluster.Offset,
) (obstacles []finding.Finding, steps int64, _ error) {
	if w.comparison == nil || !w.comparison.covers(run, ends, time.Now()) {
		fresh := newComparison(w.comparison, run, ends)
		select {
		case w.comparisons <- fresh:
			w.comparison = fresh
		case <-ctx.Done():
			return nil, 0, ctx.Err()
		}
	}
	comparison := w.comparison
	var standstillOver <-chan time.Time
	if run != "" {
		standstillOver = time.After(mirror.StandstillPeriod)
	}
	select {
	case <-comparison.done:
		w.comparison = nil
		return comparison.problems, 0, nil
	case <-standstillOver:
		steps = comparison.steps.Load()
		return []finding.Finding{mirror.Finding("schemas-are-being-compared",
			"the schemas are still being compared with the source's, after %d steps", steps)}, steps, nil
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}
}

// runSchemaRounds runs one round at a time. A promotion's comparison interrupts the current one, because producers are
// stopped while it waits.
func (w *worker) runSchemaRounds(ctx context.Context) {
	var comparison *schemaComparison
	for ctx.Err() == nil {
		round, interrupt := context.WithCancel(ctx)
		over := make(chan struct{})
		go func(comparison *schemaComparison) {
			defer close(over)
			w.runSchemaRound(round, comparison)
			chans.Sleep(round, fullRoundInterval)
		}(comparison)
		select {
		case comparison = <-w.comparisons:
		case <-over:
			comparison = nil
		}
		interrupt()
		<-over
	}
}

// runSchemaRound carries out a comparison, or with nil a regular round.
func (w *worker) runSchemaRound(ctx context.Context, comparison *schemaComparison) {
	if comparison == nil {
		w.copySchemas(ctx, false, func() {})
		return
	}
	comparison.problems = w.copySchemas(ctx, true, func() { comparison.steps.Add(1) })
	comparison.endedAt = time.Now()
	close(comparison.done)
}

// copySchemas returns the problems of one round. It sets no deadline: each round reads every subject, so the rounds of
// a large registry would never get to their writes.
func (w *worker) copySchemas(ctx context.Context, verify bool, progress func()) (problems []finding.Finding) {
	refused, err := w.cfg.Schemas.Copy(ctx, w.settings.Schemas, w.settings.Properties, verify, progress)
	for _, text := range refused {
		problems = append(problems, mirror.Finding("schema-is-refused", "%s", text))
	}
	if err != nil {
		problems = append(problems, mirror.Finding("schemas-are-not-copied", "not all schemas are copied: %v", err))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx.Err() == nil {
		w.logNew(w.schemaProblems, problems)
		w.schemaProblems = problems
	}
	return problems
}
