package copier

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/table/rules"
	"strandline/table/source"
)

// handleGaps handles records that are missing between the table and its topic: it stops copying or, with AcceptGap,
// records the gaps in the table (table/rules T7). It first commits the records read so far, which reveals whether
// another writer has copied the missing ones.
func (s *session) handleGaps(ctx context.Context, gaps rules.Gaps) error {
	if err := s.commit(ctx); err != nil {
		return err
	}
	var log rules.TopicState
	if err := s.retryStep(stepRead, func() (err error) { log, err = s.topic.State(ctx); return err }); err != nil {
		return err
	}
	if err := gaps.Refusal(s.mode); err != nil {
		return err
	}
	for i, gap := range gaps {
		if gap.Cause == rules.Truncated && !s.mode.KeepsLatest() && int(gap.Partition) < len(log.Starts) {
			if _, err := s.findTruncation(ctx, &gaps[i], log); err != nil {
				return err
			}
		}
	}
	if err := s.storeEnds(ctx, gaps, log); err != nil {
		return err
	}
	if !s.AcceptGap {
		return gaps.Stop(s.mode)
	}
	p := &s.pending
	p.gaps = gaps
	if repair := p.to.Source.Repair; repair.TimeMs != 0 && gaps.Has(rules.Truncated) {
		offsets, err := s.offsetsAt(ctx, repair.TimeMs, log)
		if err != nil {
			return err
		}
		p.to.Source.Repair = repair.AfterCut(offsets)
	}
	if s.mode.KeepsLatest() {
		p.to = p.changes.AfterGaps(p.to, gaps, log, time.Now().UnixMilli())
	} else {
		p.to = p.to.AfterGaps(gaps, log)
	}
	if err := s.commit(ctx); err != nil {
		return err
	}
	return errNewSession
}

// acceptRollback records that the table may have been rolled back to an unknown position. A latest-value table also
// loses the rows that the log can replace.
func (s *session) acceptRollback(ctx context.Context, gaps rules.Gaps) error {
	position, changes := s.table.Position(), rules.NewChanges()
	if !s.table.Mode().KeepsLatest() {
		err := s.table.Append(ctx, nil, position, gaps)
		if err == nil {
			s.logAcceptedGaps(gaps, changes)
		}
		return err
	}
	if err := position.Gaps(s.first).Refusal(s.table.Mode()); err != nil {
		return err
	}
	position = changes.AfterGaps(position, gaps, s.first, time.Now().UnixMilli())
	overwrite := s.table.NewOverwrite(nil, changes, time.Now())
	for ready := false; !ready; {
		var err error
		if ready, err = overwrite.Advance(ctx); err != nil {
			return err
		}
	}
	err := overwrite.Commit(ctx, position, gaps)
	if err == nil {
		s.logAcceptedGaps(gaps, changes)
	}
	return err
}

// findTruncation lowers gap.Resume to the offset of the first log record that the table lacks, and reports whether the
// table has another record in the place of one. A missing row alone proves no cut, because a user may have deleted it.
// It compares records, because leader epochs can repeat after disks are restored. It does not suit a latest-value
// table, which lacks every record that a later one has replaced.
func (s *session) findTruncation(
	ctx context.Context, gap *rules.Gap, log rules.TopicState,
) (differs bool, err error) {
	i, reader := gap.Partition, s.topic.NewReader(s.pending.from)
	defer reader.Close()
	gap.Resume, err = rules.FindTruncation(log.Starts[i], min(gap.Resume, log.Ends[i]),
		func(from, to int64) (bool, error) {
			found := false
			err := s.retryStep(stepRead, func() error {
				record, err := reader.FirstRecord(ctx, i, from, to)
				if record != nil {
					found, err = s.table.HasRecord(ctx, record)
				}
				if record != nil && err == nil && !found && !differs {
					differs, err = s.table.HasOffset(ctx, i, record.Offset)
				}
				return err
			})
			return err == nil && found, err
		})
	return differs, err
}

// verifyLogContinuesTable looks for a cut before chunk. This replaces the checksum comparison when compaction has
// removed the last copied record.
func (s *session) verifyLogContinuesTable(ctx context.Context, chunk *source.Chunk) error {
	if !chunk.Uncompared || !s.watchesTombstones() {
		return nil
	}
	position, i := s.pending.to, chunk.Partition
	var newer *kgo.Record
	err := s.retryStep(stepRead, func() (err error) {
		newer, err = s.topic.FirstNewerRecord(ctx, position, i)
		return err
	})
	switch {
	case err != nil:
		return err
	case newer != nil:
		return rules.Gaps{{Cause: rules.Truncated, Partition: i, Offset: position.Offsets[i], Resume: newer.Offset}}
	case s.KeepHistory:
		return s.compareLastRows(ctx, chunk)
	}
	return s.compareWithLog(ctx, i)
}

// compareLastRows compares the log's last records before chunk with the table's rows. That finds a cut even if
// producers give their records old timestamps.
func (s *session) compareLastRows(ctx context.Context, chunk *source.Chunk) error {
	if err := s.commit(ctx); err != nil {
		return err
	}
	var log rules.TopicState
	if err := s.retryStep(stepRead, func() (err error) { log, err = s.topic.State(ctx); return err }); err != nil ||
		int(chunk.Partition) >= len(log.Starts) {
		return err
	}
	offset := s.pending.to.Offsets[chunk.Partition]
	gap := rules.Gap{Cause: rules.Truncated, Partition: chunk.Partition, Offset: offset, Resume: offset}
	if differs, err := s.findTruncation(ctx, &gap, log); err != nil || !differs {
		return err
	}
	return rules.Gaps{gap}
}

// checkMissingOffsets decides whether offsets without a record in a chunk are harmless, or a gap in the table.
func (s *session) checkMissingOffsets(ctx context.Context, chunk *source.Chunk) error {
	p, hole := &s.pending, chunk.Hole
	if hole == nil {
		return nil
	}
	// An archive is never compacted, so a compacted topic gets no new gaps. Its many holes need not each cost a request.
	var uncopied rules.Gaps
	if p.cleanup == nil || !p.cleanup.Compacted {
		err := s.retryStep(stepRead, func() (err error) { uncopied, err = s.topic.ArchiveGaps(ctx, *hole); return err })
		if err != nil {
			return err
		}
	}
	if p.cleanup == nil {
		err := s.retryStep(stepRead, func() error {
			cleanup, err := s.topic.Cleanup(ctx)
			p.cleanup = &cleanup
			if client.IsAuthorizationError(err) && !s.mode.KeepsLatest() {
				return nil // without the cleanup settings, every missing offset counts as a gap
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	i := int(hole.Partition)
	firstCopy := (i >= len(s.hadRead) || !s.hadRead[i]) && i < len(s.first.Ends) && hole.Offset < s.first.Ends[i]
	// A new table of all records gets all that the archive has, so it only records the gaps.
	if len(uncopied) > 0 && !s.AcceptGap && (!firstCopy || s.mode.KeepsLatest()) {
		return uncopied
	}
	p.gaps = append(p.gaps, uncopied...)
	switch harmless := p.to.HasEveryTombstone(*p.cleanup, time.Now()); {
	case uncopied.Cover(*hole), harmless && firstCopy:
	case s.mode.KeepsLatest():
		return s.judgeHoleForLatest(*hole, harmless, firstCopy)
	case harmless || firstCopy:
		if !s.warnedOfHoles {
			s.log.Warn("the log has lost records before the table had them, as by compaction or an erasure",
				"partition", i, "from", hole.Offset, "to", hole.Resume-1)
			s.warnedOfHoles = true
		}
	case !s.AcceptGap:
		return rules.Gaps{*hole}
	default:
		p.gaps = p.gaps.With(*hole)
	}
	return nil
}

// judgeHoleForLatest returns an error if a hole may have held the tombstone of a key that has a row. That can happen in
// a first copy too, between the reads of the key's value and of its tombstone.
func (s *session) judgeHoleForLatest(hole rules.Gap, hasEveryTombstone, firstCopy bool) error {
	p, i := &s.pending, int(hole.Partition)
	firstChunk := i >= len(p.to.Epochs) || p.to.Epochs[i] == rules.NoEpoch
	switch {
	case hasEveryTombstone, firstChunk:
		return nil
	case firstCopy && !p.cleanup.Compacted: // nothing removes tombstones any more
		return nil
	case firstCopy && !slices.Contains(s.hadRead, true): // reading the log again would end here again
		return rules.Stopf(
			"reading the topic from its start takes longer than its delete.retention.ms of %d, so the table may miss a tombstone; raise that setting, and run once with --accept-gap",
			p.cleanup.TombstoneMs,
		)
	}
	return rules.Gaps{hole}
}

func (s *session) logAcceptedGaps(gaps rules.Gaps, changes *rules.Changes) {
	for _, gap := range gaps {
		attributes := []any{"gap", gap.String()}
		if effect := gap.Effect(s.table.Mode()); effect != "" {
			attributes = append(attributes, "effect", effect)
		}
		s.log.Warn("accepted a gap, and recorded it in the table", attributes...)
	}
	if partitions := changes.Reread(); partitions != nil {
		s.log.Warn("removed the rows from the log's start on, and reads those records again", "partitions", partitions)
	}
}
