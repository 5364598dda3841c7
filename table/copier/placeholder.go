package copier

import (
	"cmp"
	"context"

	"strandline/table/columns"
	"strandline/table/rules"
)

// choosePlaceholder takes the setting of --placeholder. Without that flag, it takes the one that the table has stored.
func (s *session) choosePlaceholder(stored string) (err error) {
	s.placeholder = cmp.Or(s.Placeholder, stored)
	switch {
	case s.placeholder == "":
		return nil
	case s.mode != rules.Debezium:
		return rules.Stopf("--placeholder needs a table that was created with --debezium")
	}
	if s.events.Placeholder, err = columns.ParsePlaceholder(s.placeholder); err != nil {
		return rules.Stopf("the placeholder that the table remembers cannot be used: %w; give --placeholder", err)
	}
	return nil
}

// storePlaceholder chooses the placeholder, and makes the table remember it.
func (s *session) storePlaceholder(ctx context.Context) error {
	stored := s.table.Placeholder()
	if err := s.choosePlaceholder(stored); err != nil || s.placeholder == stored {
		return err
	}
	return s.retryStep(stepWrite, func() error { return s.table.SetPlaceholder(ctx, s.placeholder) })
}

// watchForPlaceholders stops a table at a value that may be an unknown placeholder (table/rules D4). It decodes a row
// only if the row can change the answer.
func (s *session) watchForPlaceholders(row rules.Row, e columns.Event) error {
	source := &s.pending.to.Source
	if s.placeholder != "" || e.Form != rules.Envelopes || e.HasOldRow {
		return nil
	}
	doubtful := e.Update && len(source.LargeColumns) > 0
	if !doubtful && len(e.Row.Payload) < rules.LargeValueBytes {
		return nil
	}
	sizes := s.events.ValueSizes(e.Row)
	*source = source.WithLargeValues(sizes)
	if doubtful {
		return source.CheckShortValues(row, sizes)
	}
	return nil
}
