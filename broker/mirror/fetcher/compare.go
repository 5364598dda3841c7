package fetcher

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strandline/broker/mirror"
	"strandline/internal/cluster"
)

// maxComparisons bounds how many partitions of a mirror compare a range of offsets at once, and so their memory.
const maxComparisons = 4

func (c *copier) loadLastRecord() error {
	if c.last != nil {
		return nil
	}
	f, err := c.readCopied(c.log.LogEndOffset()-1, func(ctx context.Context) ([]byte, error) {
		return c.log.LastBatch(ctx)
	})
	if len(f.Records) > 0 {
		c.last = new(mirror.FingerprintLast(f.Records))
	}
	return err
}

// compare checks that the source's log continues ours (mirror M4). It returns the answer at our log end offset.
func (c *copier) compare(l *fetchLoop) (answer, error) {
	compared := true
	if c.last != nil {
		a, err := c.fetchToCompare(l, c.last.Offset, oneBatch)
		if err == nil && len(a.Records) > 0 {
			err = c.compareRecords(l, a)
		}
		if err != nil {
			return a, err
		}
		compared = len(a.Records) > 0 || a.logStart > c.last.Offset
	}
	// After an empty answer, this tells a source whose high watermark lags from one that has lost just our last record.
	a, err := c.fetchToCompare(l, c.log.LogEndOffset(), oneBatch)
	if err == nil && !compared {
		err = errNoRecords
	}
	if err != nil {
		return a, err
	}
	// Clear these only after the whole comparison has passed. After a failure, the next attempt must compare the same
	// range, and not only the last record.
	c.lostFrom = nil
	if c.fullComparisonIsDue() {
		c.setFullComparisonAt(0)
	}
	return a, nil
}

// compareRecords takes the source's answer at our last record, and compares earlier records if that one is not enough.
func (c *copier) compareRecords(l *fetchLoop, a answer) error {
	from := c.last.Offset
	// The first two cases come before the test of the last record. An equal last record does not show a tombstone that
	// was missed, nor earlier records that the source lost and replaced.
	switch {
	case c.fullComparisonIsDue():
		from = 0
	case c.lostFrom != nil:
		from = min(from, *c.lostFrom)
	case c.last.IsIn(a.Fetched):
		return nil
	}
	defer c.setState(false, c.reason)
	c.setState(false, "the copied records are being compared with the source")
	if err := c.m.comparisons.Acquire(c.ctx, 1); err != nil {
		return err
	}
	defer c.m.comparisons.Release(1)
	// Widen the range until it has a record that compaction has left in both logs. Each round reads its whole range
	// again, so the range grows 17-fold to keep the rounds few. The second term of min ends a step just below offset 0,
	// so that it cannot overflow. The range never reaches below start, where one of the logs has nothing to compare.
	for start := max(a.logStart, c.log.LogStartOffset()); ; from -= 16 * min(c.last.Offset+1-from, from/16+1) {
		if shared, err := c.compareFrom(l, max(from, start)); err != nil || shared || from <= start {
			return err
		}
	}
}

// compareFrom compares all records from an offset on, and reports whether both logs hold one of them.
func (c *copier) compareFrom(l *fetchLoop, from cluster.Offset) (shared bool, err error) {
	compacted, remedy := c.log.Settings().CleanupPolicy.Compact(), remedyCopyAgain
	if c.keepsTombstonesBriefly() {
		remedy = remedyRaiseRetention
	}
	result, err := mirror.CompareLogs(
		c.ourRecords(from), c.sourceRecords(l, from), c.log.LogEndOffset(), compacted, c.log.Floor)
	switch {
	case errors.Is(err, mirror.ErrTooManyDifferences):
		err = stopf(remedy, "partition %d cannot be compared with the source: %v", c.id.Partition, err)
	case result.Different != cluster.NoOffset:
		err = stopf(remedyCopyAgain,
			"the source has a different record at offset %d of partition %d, so it has lost or replaced records",
			result.Different, c.id.Partition)
	case result.Unmatched != cluster.NoOffset:
		err = c.confirmUnmatched(l, result.Unmatched, remedy)
	}
	return result.Shared, err
}

// confirmUnmatched returns a stopError if one log still holds the record that the other lacked.
func (c *copier) confirmUnmatched(l *fetchLoop, offset cluster.Offset, remedy string) error {
	// The two logs were read over some time, during which retention or compaction may have removed the record from both.
	// A stop is durable (mirror M5), so look again before asking for one.
	if start, err := l.listOffset(c, earliestTimestamp); err != nil || start > offset {
		return err
	}
	for _, records := range []mirror.Records{c.ourRecords(offset), c.sourceRecords(l, offset)} {
		for first, err := range records {
			if err != nil {
				return err
			}
			if first.Offset == offset {
				return stopf(
					remedy,
					"only one cluster has the record at offset %d of partition %d, so the source has lost records, or removed a tombstone before it was copied",
					offset,
					c.id.Partition,
				)
			}
			break
		}
	}
	return errors.New("a log was compacted while it was compared with the other")
}

// sourceIsShorter notes where the source's log ends, and returns the error to wait or stop with.
func (c *copier) sourceIsShorter(l *fetchLoop) error {
	if c.behindSince.IsZero() {
		c.behindSince = time.Now()
	}
	end, err := l.listOffset(c, latestTimestamp)
	if err != nil || end >= c.log.LogEndOffset() {
		end = 0 // unknown
	}
	// Keep the lowest end that was seen. The source may grow past our end again with other records, and the comparison
	// must then begin where the loss did.
	if c.lostFrom == nil || end < *c.lostFrom {
		c.lostFrom = &end
	}
	err = fmt.Errorf("partition %d ends below offset %d at the source, which has lost records that were copied",
		c.id.Partition, c.log.LogEndOffset())
	if time.Since(c.behindSince) >= shorterSourceTimeout {
		return stopf(remedyCopyAgain, "%v", err)
	}
	return err
}

// keepsTombstonesBriefly reports whether the source may remove a tombstone sooner than mirror.synced.ms could show.
func (c *copier) keepsTombstonesBriefly() bool {
	retention := c.log.Settings().DeleteRetention
	return c.log.Settings().CleanupPolicy.Compact() && retention < mirror.TombstoneWindow(retention)
}

func (c *copier) fullComparisonIsDue() bool {
	return c.fullComparisonAt > 0 && c.log.LogEndOffset() >= c.fullComparisonAt
}

func (c *copier) setFullComparisonAt(end cluster.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fullComparisonAt = end
}
