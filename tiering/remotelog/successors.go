package remotelog

import (
	"context"
	"slices"

	"strandline/broker/partition"
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/rangecache"
)

// A read covers at most objectsPerReadMax objects. At most filesPerReadMax of the further ones
// come from files, because each holds a descriptor until the response is sent.
const (
	objectsPerReadMax = 64
	filesPerReadMax   = 4
)

// readResult is what a read has found in consecutive objects.
type readResult struct {
	slice   partition.RemoteSlice
	last    *objectRead // the read of the last object
	objects int
}

// readCachedSuccessors extends a read that has reached the end of an object with the following objects, as far as
// they are cached. Otherwise a reader of small objects would get one object for each round trip to the broker.
func (l *Log) readCachedSuccessors(
	ctx context.Context, reader *reader, rd partition.RemoteRead, got readResult,
) readResult {
	maxBytes, files := rd.MaxBytes, 0
	rd.MinOneBatch = false
	for got.objects < objectsPerReadMax && files < filesPerReadMax && got.slice.Bytes < maxBytes && got.mayContinue() {
		next, ok := l.successor(reader.tp, got.last.seg, rd)
		if !ok {
			break
		}
		rd.Offset = next.Base
		rd.MaxBytes = maxBytes - got.slice.Bytes
		found := l.presenceOfStart(next, int64(rd.MaxBytes))
		if !found.Cached() {
			break
		}
		if found == rangecache.InFile {
			files++
		}
		r, more, err := l.readSegment(ctx, reader, next, rd, false)
		if err != nil || more.Bytes == 0 {
			break // the next read starts here, and deals with the cause
		}
		got.add(r, more)
	}
	return got
}

// mayContinue reports whether the read has reached the end of its last object, with the
// markers of all its aborted transactions (R9).
func (rr *readResult) mayContinue() bool {
	end := rr.last.seg.End
	endsLater := func(txn producerstate.AbortedTxn) bool { return txn.Last >= end }
	return rr.slice.NextOffset == end && !slices.ContainsFunc(rr.slice.Aborted, endsLater)
}

func (rr *readResult) add(r *objectRead, more partition.RemoteSlice) {
	rr.slice.Regions = append(rr.slice.Regions, more.Regions...)
	rr.slice.Aborted = slices.Concat(rr.slice.Aborted, more.Aborted)
	rr.slice.Bytes += more.Bytes
	rr.slice.NextOffset = more.NextOffset
	rr.last = r
	rr.objects++
}

// successor returns the readable object that starts where seg ends, unless the local log serves its offsets (R11).
func (l *Log) successor(
	tp cluster.TopicPartition, seg catalog.Segment, rd partition.RemoteRead,
) (catalog.Segment, bool) {
	next, ok, err := l.cfg.Catalog.FindOffset(tp, seg.End)
	if err != nil || !ok || next.Base != seg.End {
		return catalog.Segment{}, false
	}
	if (rd.LocalFrom > 0 && next.Base >= rd.LocalFrom) || l.checkReadable(next) != nil {
		return catalog.Segment{}, false
	}
	l.cached.recordUse(tp, next.ID)
	return next, true
}

// presenceOfStart says where an object's index and the first n bytes of its batches are.
func (l *Log) presenceOfStart(seg catalog.Segment, n int64) rangecache.Presence {
	keys := l.chunkKeys(seg, 0, min(n, sequentialReadChunks*l.cfg.ChunkBytes))
	_, whole := l.wholeObjectKey(seg)
	if !whole && l.indexes.get(seg.ID) == nil {
		keys = append(keys, indexKey(seg))
	}
	return l.cfg.Cache.Presence(keys)
}
