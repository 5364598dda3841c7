package copier

import (
	"context"
	"errors"
	"time"

	"strandline/table/rules"
	"strandline/table/warehouse"
)

// optionalRequestTimeout bounds requests to the cluster whose failure does not prevent a table commit.
const optionalRequestTimeout = 5 * time.Second

// commit commits all records read so far to the table. If there are none, it usually only reloads the table.
func (s *session) commit(ctx context.Context) error {
	p, began := &s.pending, time.Now()
	if (p.rows > 0 || s.watchesTombstones()) && s.waits[stepRead] == nil {
		side, cancel := context.WithTimeout(ctx, optionalRequestTimeout)
		defer cancel()
		if err := s.attemptWithTimeout(stepRead, func() error { return s.checkCleanupPolicy(side) }); errors.As(err,
			new(*rules.StopError)) || errors.Is(err, errStepTimedOut) {
			return err
		}
	}
	if err := s.warnIfFallingBehind(ctx); err != nil {
		return err
	}
	if err := s.flush(ctx); err != nil {
		return err
	}
	if err := s.closeFiles(ctx, 0, 0); err != nil {
		return err
	}
	if err := s.commitFiles(ctx, began); err != nil {
		return err
	}
	s.committed = time.Now()
	if !p.to.Equal(p.from) {
		s.Stats.recordCost(s.costOfCommit(began))
		s.Stats.recordCommit(p.rows, p.bad)
		if first := p.firstBad; first != nil && p.bad > 0 {
			s.log.Warn("some records are bad; the column _error of their rows says why", "records", p.bad,
				"first_partition", first.partition, "first_offset", first.offset, "first_cause", first.cause)
		}
		s.log.Debug("committed", "rows", p.rows, "files", len(p.uploaded))
	}
	s.logAcceptedGaps(p.gaps, p.changes)
	s.warnOfMixedKeySchemas()
	p.to.Source = s.table.Position().Source // another writer may have committed the same records, and found a moved key
	s.pending = newPendingCommit(p.to)
	s.holdKeys(0)
	return s.publishPosition(ctx)
}

// costOfCommit describes the commit that has just ended. A latest-value table stores that, for `table status`.
func (s *session) costOfCommit(began time.Time) warehouse.CommitCost {
	if s.mode.KeepsLatest() {
		return s.table.LastCommitCost()
	}
	return warehouse.CommitCost{DurationMs: time.Since(began).Milliseconds()}
}

// commitFiles brings the table to the pending position with the uploaded files.
func (s *session) commitFiles(ctx context.Context, began time.Time) error {
	p := &s.pending
	if !s.mode.KeepsLatest() {
		return s.advanceUntilCommitted(ctx, func() error { return s.table.Append(ctx, p.uploaded, p.to, p.gaps) })
	}
	overwrite := s.table.NewOverwrite(p.uploaded, p.changes, began)
	keySchemas := s.keySchemas // an abandoned step must not write to the next session's
	keySchemas.Framed = s.usesRegistry
	overwrite.SawRow = func(row rules.Row) {
		source := &p.to.Source
		if s.mode == rules.Latest {
			keySchemas.Add(row.Key)
		} else if source.Moved == nil && !source.Repair.Drops(row) && p.changes.Moved(row) {
			source.Moved = new(rules.GapAt(rules.MovedKey, row))
		}
	}
	err := s.advanceUntilCommitted(ctx, func() error {
		if p.since == 0 {
			p.since = time.Now().Unix()
		}
		if ready, err := overwrite.Advance(ctx); !ready {
			return err
		}
		return overwrite.Commit(ctx, p.to, p.gaps)
	})
	// While the table is at the old position, an attempt without an answer may still take effect.
	if err != nil && (!errors.Is(err, errOtherWriterCommitted) || s.table.Position().Equal(p.from)) {
		return err
	}
	s.keySchemas = keySchemas
	rows, bad := overwrite.Superseded()
	p.rows -= rows
	p.bad -= bad
	if timedOut := s.optionally(ctx, stepMaintain, s.Flags.Timeout, overwrite.DeleteLeftovers); timedOut != nil {
		return timedOut
	}
	return err
}

// advanceUntilCommitted calls advance until the table has the pending position. Each call is a step of its own, and
// follows a load of the table (table/rules T3).
func (s *session) advanceUntilCommitted(ctx context.Context, advance func() error) error {
	p := &s.pending
	for committed := false; !committed; {
		err := s.retryStep(stepWrite, func() error {
			if err := s.table.Load(ctx); err != nil {
				return err
			}
			switch verdict := rules.DecideCommit(s.table.Position(), p.from, p.to); {
			case verdict == rules.Committed && (!p.to.Equal(p.from) || !p.to.NeedsRenewal(s.table.Position())):
				committed = true
				return nil
			case verdict == rules.Overtaken,
				p.since != 0 && time.Now().Unix()-p.since > int64(rules.UncommittedFileMaxAge.Seconds()):
				return errOtherWriterCommitted
			case s.Plain.shape == nil && s.table.PlainSchema() != s.plain.stored: // another writer has a new --schema
				return errOtherWriterCommitted
			case s.Placeholder == "" && s.table.Placeholder() != s.placeholder: // or a new --placeholder
				return errOtherWriterCommitted
			}
			return advance()
		})
		if err != nil {
			return err
		}
	}
	return nil
}
