package fetcher

import (
	"context"
	"fmt"
	"slices"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// storeSkippedInterval is how often a leader tries to store the skipped offsets that it has only in memory.
const storeSkippedInterval = 2 * time.Second

// noteEmptySource tells later leaders that the copy has begun, which an empty log does not show.
func (c *copier) noteEmptySource() {
	if c.served == nil {
		c.served = &request.SourceLeader{Broker: request.NoSourceLeader}
		c.m.leaderNotes.add(c.id, leaderNote{c.log, *c.served})
	}
}

// skipTo restarts the log at start, and records the offsets up to there as lost. It stores them first, because the
// restarted log no longer shows what it lacks. While a node's release prevents that, they stay in memory.
func (c *copier) skipTo(ctx context.Context, start cluster.Offset) error {
	lost := request.OffsetRange{From: c.log.LogEndOffset(), To: start}
	_, storable := c.m.host.skippedOffsets(c.id)
	if storable {
		if err := c.noteSkipped(c.log, []request.OffsetRange{lost}, cluster.NoOffset); err != nil {
			return err
		}
	}
	count, err := c.log.FollowLogStart(ctx, start)
	if err != nil {
		return err
	}
	c.m.logger.Warn("the source of a mirror deleted records before they were copied",
		"topic", c.topic, "partition", c.id.Partition, "offsets", count, "from", lost.From, "to", lost.To-1)
	if !storable {
		c.storeSkippedLater(lost)
	}
	return nil
}

// withdrawSkipped corrects the stored offsets once the source proves to have all from the log's end on. A leader may
// have stored them and then failed to restart its log, and a source can undo a deletion.
func (c *copier) withdrawSkipped() error {
	stored, _ := c.m.host.skippedOffsets(c.id)
	end := c.log.LogEndOffset()
	if stored.Below(end).Count() == stored.Count() {
		return nil
	}
	return c.noteSkipped(c.log, nil, end)
}

// storeSkippedLater adds to c.unstored. One goroutine runs for as long as that list is not empty.
func (c *copier) storeSkippedLater(lost request.OffsetRange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unstored = append(c.unstored, lost)
	if len(c.unstored) > 1 {
		return
	}
	c.m.wg.Go(func() {
		for chans.Sleep(c.ctx, storeSkippedInterval) {
			if c.storeUnstored() {
				return
			}
		}
	})
}

// storeUnstored makes one attempt, and reports whether c.unstored is empty afterwards.
func (c *copier) storeUnstored() bool {
	if _, storable := c.m.host.skippedOffsets(c.id); !storable {
		return false
	}
	c.mu.Lock()
	log := c.log
	ranges := slices.Clone(c.unstored)
	c.mu.Unlock()
	if c.noteSkipped(log, ranges, cluster.NoOffset) != nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unstored = c.unstored[len(ranges):]
	return len(c.unstored) == 0
}

func (c *copier) noteSkipped(log leaderLog, add []request.OffsetRange, withdrawFrom cluster.Offset) error {
	// The check follows the read of the epoch, so the epoch is that of this leadership.
	epoch, _ := log.Leading()
	if err := log.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, localTimeout)
	defer cancel()
	note := request.NoteSkippedOffsets{Partition: c.id, LeaderEpoch: epoch, Add: add, WithdrawFrom: withdrawFrom}
	if err := c.m.host.submit(ctx, note); err != nil {
		return fmt.Errorf("the controller has not recorded which offsets the source deleted too early: %w", err)
	}
	return nil
}
