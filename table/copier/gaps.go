package copier

import (
	"context"
	"slices"
	"time"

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
	for i, gap := range gaps {
		if gap.Cause == rules.Truncated && int(gap.Partition) < len(log.Starts) {
			if _, err := s.findTruncation(ctx, &gaps[i], log); err != nil {
				return err
			}
		}
	}
	if !s.AcceptGap {
		return gaps
	}
	s.pending.to, s.pending.gaps = s.pending.to.AfterGaps(gaps, log), gaps
	if err := s.commit(ctx); err != nil {
		return err
	}
	return errNewSession
}

// findTruncation lowers gap.Resume to the offset of the first log record that the table lacks, and reports whether it
// found one. It compares records, because leader epochs can repeat after disks are restored.
func (s *session) findTruncation(
	ctx context.Context, gap *rules.Gap, log rules.TopicState,
) (tableLacksRecord bool, err error) {
	i, reader := gap.Partition, s.topic.NewReader(s.pending.from)
	defer reader.Close()
	gap.Resume, err = rules.FindTruncation(log.Starts[i], min(gap.Resume, log.Ends[i]),
		func(from, to int64) (bool, error) {
			found := false
			err := s.retryStep(stepRead, func() error {
				record, err := reader.FirstRecord(ctx, i, from, to)
				if record != nil {
					found, err = s.table.HasRecord(ctx, record)
					tableLacksRecord = tableLacksRecord || (err == nil && !found)
				}
				return err
			})
			return err == nil && found, err
		})
	return tableLacksRecord, err
}

// verifyLogContinuesTable verifies that the table contains the log's last records before chunk. This replaces the
// checksum comparison when compaction has removed the last copied record.
func (s *session) verifyLogContinuesTable(ctx context.Context, chunk *source.Chunk) error {
	if !chunk.Uncompared || !s.KeepHistory {
		return nil
	}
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
	if lacks, err := s.findTruncation(ctx, &gap, log); err != nil || !lacks {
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
	if p.cleanup == nil {
		err := s.retryStep(stepRead, func() error {
			cleanup, err := s.topic.Cleanup(ctx)
			p.cleanup = &cleanup
			if client.IsAuthorizationError(err) {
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
	switch harmless := p.to.HasEveryTombstone(*p.cleanup, time.Now()); {
	case harmless && firstCopy:
	case harmless || firstCopy:
		if !s.warnedOfHoles {
			s.log.Warn("the log has lost records before the table had them, as by compaction",
				"partition", i, "from", hole.Offset, "to", hole.Resume-1)
			s.warnedOfHoles = true
		}
	case !s.AcceptGap:
		return rules.Gaps{*hole}
	default:
		if n := slices.IndexFunc(p.gaps, func(g rules.Gap) bool { return g.Partition == hole.Partition }); n >= 0 {
			p.gaps[n].Resume = hole.Resume
		} else {
			p.gaps = append(p.gaps, *hole)
		}
	}
	return nil
}

func (s *session) logAcceptedGaps(gaps rules.Gaps) {
	for _, gap := range gaps {
		s.log.Warn("accepted a gap, and recorded it in the table", "gap", gap.String())
	}
}
