package copier

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/table/columns"
	"strandline/table/rules"
	"strandline/table/source"
)

// compareWithLog returns a gap if a partition's rows in a latest-value table are not what the log makes of them
// (table/rules U8). It reads the whole partition, because a lost tombstone leaves no trace near the position.
func (s *session) compareWithLog(ctx context.Context, partition int32) error {
	var log rules.TopicState
	err := s.retryStep(stepRead, func() (err error) { log, err = s.topic.State(ctx); return err })
	if err != nil || int(partition) >= len(log.Starts) {
		return err
	}
	position := s.pending.to
	from := max(position.Source.Repair.Starts(log)[partition], position.Newest[partition].From)
	if from >= position.Offsets[partition] {
		return nil
	}
	if err := s.commit(ctx); err != nil {
		return err
	}
	s.log.Info("compaction has removed the last copied record, so the writer compares the table with the log",
		"partition", partition)
	comparison := rules.NewComparison(rules.ComparisonScope{
		Partition: partition,
		From:      from,
		To:        position.Offsets[partition],
		Edited:    s.table.Edited(),
		KeysMax:   s.perTableLimit(int(s.Keys.Limit)),
	})
	for more := true; more; more = comparison.NextShare() {
		if err := s.retryStep(stepWrite, func() error { return s.compareRows(ctx, comparison) }); err != nil {
			return err
		}
		end, err := s.compareRecords(ctx, comparison)
		if err != nil {
			return err
		}
		if gaps := comparison.Gaps(end, position.HasEveryTombstone(s.firstCleanup, time.Now())); gaps != nil {
			return gaps
		}
	}
	return nil
}

func (s *session) compareRows(ctx context.Context, comparison *rules.Comparison) error {
	if err := s.table.Load(ctx); err != nil {
		return err
	}
	if !s.table.Position().Equal(s.pending.from) || s.table.Edited() != comparison.Edited {
		return errOtherWriterCommitted
	}
	comparison.Reset()
	return s.table.VisitContents(ctx, comparison.AddRow)
}

// compareRecords returns the offset up to which it has read. While a difference remains, that is the end which the last
// response names. With an earlier end, compaction could remove a row's record for one that is never read.
func (s *session) compareRecords(ctx context.Context, comparison *rules.Comparison) (next int64, _ error) {
	reader := s.topic.NewPartitionReader(s.first.TopicID, comparison.Partition, comparison.From)
	defer reader.Close()
	for next = comparison.From; !comparison.Settled(next); {
		if ends, _ := reader.Ends(); next >= max(comparison.To, ends[comparison.Partition]) {
			break
		}
		var chunk *source.Chunk
		if err := s.retryStep(stepRead, func() (err error) { chunk, err = s.awaitChunk(reader); return err }); err != nil {
			return 0, err
		}
		for _, record := range chunk.Records {
			if err := s.compareRecord(ctx, comparison, record); err != nil {
				return 0, err
			}
		}
		next = chunk.Next
	}
	return next, nil
}

func (s *session) compareRecord(ctx context.Context, comparison *rules.Comparison, record *kgo.Record) error {
	if record.Key == nil {
		operation, err := s.operationOf(ctx, record)
		if operation == columns.Truncate {
			comparison.Truncate()
		}
		return err
	}
	content := rules.Content{TimestampMs: columns.TimestampMillis(record), HasTimestamp: true, Value: record.Value}
	return comparison.AddRecord(rowOf(record), content, func() (bool, error) {
		operation, err := s.operationOf(ctx, record)
		return operation != columns.Replace, err
	})
}

// operationOf returns what a record does to the row of its key.
func (s *session) operationOf(ctx context.Context, record *kgo.Record) (columns.Operation, error) {
	switch {
	case record.Value == nil:
		return columns.Delete, nil
	case s.mode != rules.Debezium:
		return columns.Replace, nil
	}
	value, err := s.resolveSchema(ctx, record.Value)
	if err != nil {
		if value, err = s.awaitSchema(record.Value); err != nil {
			return columns.Replace, err
		}
	}
	if value.Err != nil {
		return columns.Delete, nil // it may have been one while its schema was known
	}
	event, _ := s.events.Open(value.EncodedValue, s.pending.to.Source.Events) // the operation needs no row's schema
	return event.Operation, nil
}
