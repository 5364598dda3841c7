package copier

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"strandline/admin/client"
	"strandline/schema/serde"
	"strandline/table/columns"
	"strandline/table/rules"
	"strandline/table/warehouse"
)

// judgedEvent is a record of a Debezium table. If the table takes it, it accepts gaps and then has source.
type judgedEvent struct {
	columns.Event
	gaps   rules.Gaps
	source rules.Source
}

// judgeEvent reads a record, and compares it with what a table knows of its source. It returns the gaps as an error
// unless the operator accepts them.
func (s *session) judgeEvent(r bufferedRecord, source rules.Source) (e judgedEvent, err error) {
	e.Event = columns.Event{Operation: columns.Delete, Form: rules.Undecided}
	if r.Value != nil {
		e.Event, err = s.events.Open(r.reading, source.Events)
	}
	if errors.Is(err, columns.ErrNoRowSchema) {
		return e, rules.Stopf(
			"the event at offset %d of partition %d is JSON without a schema; give --schema with a JSON Schema of the source table's row, which is an envelope's field after",
			r.Offset,
			r.Partition,
		)
	}
	keyForm := ""
	if e.Row.Err == nil { // a stray record says nothing about the connector's keys
		if keyForm, err = s.keyForm(r.Key, source.KeyForms); err != nil {
			return e, err
		}
	}
	row := rowOf(r.Record)
	if e.Operation == columns.Truncate {
		e.source, e.gaps = source, rules.Gaps{rules.GapAt(rules.SourceTruncated, row)}
	} else {
		e.source, e.gaps = source.Admit(row, keyForm, e.Form)
	}
	if r.reading.Err != nil {
		gap := rules.GapAt(rules.UnknownSchema, row)
		gap.SchemaID = r.reading.SchemaID
		e.gaps = append(e.gaps, gap)
	}
	if e.gaps != nil && !s.AcceptGap {
		return e, e.gaps
	}
	return e, nil
}

// keyForm returns the form of a key for a table that knows some forms already. A binary number or UUID can begin like
// a schema id. The table's forms decide such a case, or the registry does for its first key.
func (s *session) keyForm(key []byte, known []string) (string, error) {
	const uuidBytes = 16
	if key == nil {
		return "", nil
	}
	id, _, framed := serde.Split(key)
	if !framed || id == 0 {
		return s.events.KeyForm(key), nil
	}
	ambiguous := len(key) == serde.Int64Bytes || len(key) == uuidBytes
	plain := ambiguous && slices.Contains(known, columns.PlainKey)
	if ambiguous && len(known) == 0 {
		err := s.retryStep(stepResolveSchema, func() error {
			_, _, err := s.Codec.Decode(s.signal, key)
			plain = err != nil
			if errors.As(err, new(*serde.UnavailableError)) && !errors.Is(err, client.ErrNoRegistry) {
				return err
			}
			return nil
		})
		if err != nil {
			return "", err
		}
	}
	if plain {
		return columns.PlainKey, nil
	}
	return "schema id " + strconv.Itoa(id), nil
}

// noteEvent replaces a record's value with the row in it, and adds what else it shows to the pending commit.
func (s *session) noteEvent(r *bufferedRecord) (columns.Operation, error) {
	p := &s.pending
	e, err := s.judgeEvent(*r, p.to.Source)
	if err != nil {
		return e.Operation, err
	}
	r.reading = e.Row
	p.to.Source = e.source
	if err := s.watchForPlaceholders(rowOf(r.Record), e.Event); err != nil {
		return e.Operation, err
	}
	for _, gap := range e.gaps {
		p.gaps = p.gaps.With(gap)
	}
	if e.Fields != nil {
		p.sightings[e.Fields] = sighting{max(p.sightings[e.Fields].ms, columns.TimestampMillis(r.Record)), r.Offset}
	}
	if e.source.WatchesMoves && e.source.Partitions > 1 && e.Row.Err == nil {
		p.changes.Watch(rowOf(r.Record))
	}
	return e.Operation, nil
}

// sighting has the greatest timestamp and the last offset of the records with the same fields.
type sighting struct{ ms, offset int64 }

// noteAlteredColumns compares the fields of the records since its last call with the earlier ones.
func (s *session) noteAlteredColumns() {
	p := &s.pending
	oldestFirst := slices.SortedFunc(maps.Keys(p.sightings), func(a, b *columns.Fields) int {
		x, y := p.sightings[a], p.sightings[b]
		return cmp.Or(cmp.Compare(x.ms, y.ms), cmp.Compare(x.offset, y.offset))
	})
	for _, fields := range oldestFirst {
		var news []rules.Alteration
		p.to.Source.Columns, news = p.to.Source.Columns.Observe(fields.Types, p.sightings[fields].ms)
		for _, alteration := range news {
			s.warnOnce(alteration.String())
		}
	}
	if len(p.sightings) > 0 {
		for _, split := range s.table.Layout().SplitFields() {
			s.warnOnce(split.String())
		}
	}
	clear(p.sightings)
}

// checkPartitions returns a Debezium table's gaps if its topic has this many partitions. A table that has read nothing,
// or is from release 0.11, adopts the number.
func (s *session) checkPartitions(partitions int) error {
	to := &s.pending.to
	if gaps := to.SourceGaps(partitions); gaps != nil {
		return gaps
	}
	if s.mode == rules.Debezium && partitions > to.Source.Partitions {
		to.Source.Partitions = partitions
		to.Revision++
	}
	return nil
}

// adoptColumns lets a table from release 0.11 compare its next record with the columns that it has. Those of a --schema
// say nothing about the source table.
func (s *session) adoptColumns(ctx context.Context) error {
	source := &s.pending.to.Source
	if s.mode != rules.Debezium || source.Partitions > 0 || s.plain.shape != nil {
		return nil
	}
	var summary warehouse.Summary
	err := s.retryStep(stepWrite, func() (err error) { summary, err = s.table.Summarize(ctx); return err })
	if err == nil && summary.Rows > 0 {
		source.Columns = rules.SourceColumns{Types: s.table.Layout().Fields().Types, NewestMs: summary.NewestMs}
	}
	return err
}
