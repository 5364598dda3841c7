package fetcher

import (
	"context"
	"fmt"
	"time"

	"strandline/broker/mirror"
	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// rereadBytes is the size of each read of a comparison, from either log.
const rereadBytes = 1 << 20

// readCopied runs a read of our log that begins at offset, and verifies its batches.
func (c *copier) readCopied(
	offset cluster.Offset, read func(context.Context) ([]byte, error),
) (f mirror.Fetched, err error) {
	// A hanging object store must not use up the slots of the partitions that do not need it.
	slots := c.m.localReads
	if c.log.LogStartOffset() <= offset && offset < c.log.LocalLogStartOffset() {
		slots = c.m.remoteReads
	}
	if err := slots.Acquire(c.ctx, 1); err != nil {
		return f, err
	}
	defer slots.Release(1)
	ctx, cancel := context.WithTimeout(c.ctx, localTimeout)
	defer cancel()
	f.From = offset
	if f.Records, err = read(ctx); err == nil {
		err = f.Verify()
	}
	if err != nil {
		return mirror.Fetched{}, fmt.Errorf("cannot read a copied record: %w", err)
	}
	return f, nil
}

// fetchToCompare holds a join slot for one fetch only, so that a slow read of our log delays no other partition.
func (c *copier) fetchToCompare(l *fetchLoop, offset cluster.Offset, maxBytes int32) (answer, error) {
	l.joining.Add(1)
	defer func() { time.AfterFunc(joiningLinger, func() { l.joining.Add(-1) }) }()
	if l.joinSlots.Acquire(l.ctx, 1) != nil {
		return answer{}, context.Cause(l.ctx)
	}
	defer l.joinSlots.Release(1)
	return l.fetchBatches(c, offset, maxBytes)
}

// ourRecords reads our log from an offset to its end.
func (c *copier) ourRecords(from cluster.Offset) mirror.Records {
	return recordsFrom(from, func(at cluster.Offset) (mirror.Fetched, error) {
		return c.readCopied(at, func(ctx context.Context) ([]byte, error) {
			return c.log.ReadBatches(ctx, at, rereadBytes)
		})
	})
}

// sourceRecords reads the source from an offset to its high watermark, which must not lie below our log's end. It
// skips what the source has deleted.
func (c *copier) sourceRecords(l *fetchLoop, from cluster.Offset) mirror.Records {
	// Compaction never reaches the end of a log, so a response that ends there has shown each key's newest record.
	highWatermark := cluster.NoOffset
	return recordsFrom(from, func(at cluster.Offset) (mirror.Fetched, error) {
		for stalls := 0; highWatermark == cluster.NoOffset || at < max(highWatermark, c.log.LogEndOffset()); stalls++ {
			// A source answers without records while it reads its own object store. A smaller read may end in time.
			if stalls == maxStalls || !chans.Sleep(c.ctx, time.Duration(stalls)*minRetryPause) {
				return mirror.Fetched{}, errNoRecords
			}
			a, err := c.fetchToCompare(l, at, int32(max(rereadBytes>>stalls, minPartitionBytes)))
			if err != nil {
				return mirror.Fetched{}, err
			}
			if a.logStart > at {
				at = a.logStart
				continue
			}
			highWatermark = a.highWatermark
			if len(a.Records) > 0 {
				return a.Fetched, c.m.limiter.Take(int64(len(a.Records))).Wait(c.ctx)
			}
		}
		return mirror.Fetched{}, nil
	})
}

// recordsFrom yields the records of successive reads, until one returns no batch.
func recordsFrom(from cluster.Offset, read func(cluster.Offset) (mirror.Fetched, error)) mirror.Records {
	return func(yield func(mirror.Fingerprint, error) bool) {
		for at := cluster.NoOffset; at < from; {
			at = from
			f, err := read(at)
			if err != nil {
				yield(mirror.Fingerprint{}, err)
				return
			}
			for record := range f.Fingerprints {
				if !yield(record, nil) {
					return
				}
			}
			for b := range f.Batches {
				from = b.NextOffset()
			}
		}
	}
}
