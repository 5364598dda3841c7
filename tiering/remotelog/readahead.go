package remotelog

import (
	"slices"
	"time"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/rangecache"
	"strandline/tiering/segmentobject"
)

// readerProgress is a reader's position and the state of its read-ahead.
type readerProgress struct {
	// next is the offset that the reader should fetch next. segment and position locate its batch, and short is that
	// segment's index.
	next     cluster.Offset
	segment  cluster.SegmentID
	position int64
	short    *segmentobject.ShortIndex

	pace readRate
	// waited is set if the reader has had to wait for a download since its last read.
	waited bool
	plan   readAheadPlan
}

// readAheadPlan tracks what has been prefetched for a reader. objects lists consecutive objects, starting with the
// object being read.
type readAheadPlan struct {
	objects []catalog.Segment
	// unread is the byte position in the first object from which the reader still needs the chunks.
	unread int64
	// asked is the byte position in the last object up to which prefetching was requested.
	asked int64
}

// moveTo advances the plan to seg, whose byte range [unread, seen) is cached, and drops the earlier objects. If seg is
// not in the list, the listed objects were replaced or passed, and the list restarts at seg.
func (p *readAheadPlan) moveTo(seg catalog.Segment, unread, seen int64) {
	if i := p.indexOf(seg); i >= 0 {
		p.objects = p.objects[i:]
	} else {
		*p = readAheadPlan{objects: []catalog.Segment{seg}}
	}
	p.unread = unread
	if len(p.objects) == 1 {
		p.asked = max(p.asked, seen)
	}
}

// unreadBytes returns how many bytes have been prefetched and not yet read.
func (p *readAheadPlan) unreadBytes() int64 {
	n := p.asked - p.unread
	for i := range len(p.objects) - 1 {
		n += p.objects[i].Object.SegmentBytes + objectOverheadBytes
	}
	return n
}

// covers reports whether everything before a position in seg has been prefetched.
func (p *readAheadPlan) covers(seg catalog.Segment, to int64) bool {
	i := p.indexOf(seg)
	return i >= 0 && (i < len(p.objects)-1 || min(to, seg.Object.SegmentBytes) <= p.asked)
}

func (p *readAheadPlan) indexOf(seg catalog.Segment) int {
	return slices.IndexFunc(p.objects, func(s catalog.Segment) bool { return s.ID == seg.ID })
}

// recordCacheWait records whether a sequential reader must wait for the byte range [from, to) to be downloaded.
func (l *Log) recordCacheWait(rd *reader, seg catalog.Segment, from, to int64) {
	found := l.cfg.Cache.Presence(l.chunkKeys(seg, from, to))
	rd.waited = rd.waited || !found.Cached()
	if found == rangecache.Missing && rd.plan.covers(seg, to) {
		// The prefetch failed, or its data was evicted. Restart read-ahead with the smallest window.
		rd.plan, rd.pace.wanted = readAheadPlan{}, 0
	}
}

// advanceReader moves a reader past the batches that it got, and reads ahead unless this
// was its first read. It returns the reader's new share of the read-ahead budget.
func (l *Log) advanceReader(rd *reader, read partition.RemoteRead, got readResult) readAheadShare {
	now, r := time.Now(), got.last
	chunk, size := l.cfg.ChunkBytes, r.seg.Object.SegmentBytes
	finishedObjects := int64(got.objects - 1)
	unread := r.end / chunk * chunk
	if r.end == size {
		finishedObjects++
		unread = size
	}
	rd.pace = rd.pace.afterRead(now)
	if read.Offset > rd.from {
		rd.pace = rd.pace.afterSequentialRead(int64(got.slice.Bytes)+finishedObjects*objectOverheadBytes, rd.waited, chunk)
	}
	rd.waited = false
	rd.next = got.slice.NextOffset
	rd.segment = r.seg.ID
	rd.position = r.end
	rd.short = r.src.short

	// The rest of the chunks at hand is kept even after a first read. With many readers, it would
	// otherwise be evicted before the second.
	if unread < size {
		l.cfg.Cache.MarkUnread(l.chunkKeys(r.seg, unread, r.seen))
	}
	rd.plan.moveTo(r.seg, unread, min(r.seen, size))
	share := readAheadShare{
		from: read.Offset, to: max(rd.to, got.slice.NextOffset),
		demand: rd.pace.window(chunk), held: rd.plan.unreadBytes(),
	}
	if share.demand == 0 {
		return share
	}
	window := l.readers.grantBudget(rd, share.demand, l.cfg.Cache.ReadAheadRoomBytes(), now)
	more := l.extendReadAhead(rd, read, window)
	share.held = rd.plan.unreadBytes()
	switch {
	case !more:
		share.demand = min(share.demand, share.held)
	case window < share.demand/2:
		l.counts.aheadDenied.Add((int64(got.slice.Bytes) + chunk - 1) / chunk)
	}
	return share
}

// abandonReadAhead lets the cache evict and free what a plan has kept for its reader.
func (l *Log) abandonReadAhead(p readAheadPlan) {
	for i, seg := range p.objects {
		from, to := int64(0), seg.Object.SegmentBytes
		if i == 0 {
			from = p.unread
		}
		if i == len(p.objects)-1 {
			to = p.asked
		}
		if from < to {
			l.cfg.Cache.Abandon(l.chunkKeys(seg, from, to))
		}
	}
}

// extendReadAhead starts prefetches until the read-ahead window is full. It returns false
// if there is no more remote data to prefetch.
func (l *Log) extendReadAhead(rd *reader, read partition.RemoteRead, window int64) (more bool) {
	p, get := &rd.plan, bytesPerGet(window, l.cfg.ChunkBytes)
	prefetchedBytes := p.unreadBytes()
	for prefetchedBytes < window {
		seg := p.objects[len(p.objects)-1]
		need := l.objectBytesBeforeLocalLog(seg, read, get)
		if p.asked >= need {
			next, ok := l.successor(rd.tp, seg, read)
			if !ok {
				return false
			}
			prefetchedBytes += seg.Object.SegmentBytes - p.asked + objectOverheadBytes
			p.objects, p.asked = append(p.objects, next), 0
			continue
		}
		keys := l.chunkKeys(seg, p.asked, min(p.asked+get, need))
		to := min(keys[len(keys)-1].End(), seg.Object.SegmentBytes)
		prefetchedBytes += to - p.asked
		if prefetchedBytes > window {
			break
		}
		src := &objectSource{log: l, seg: seg}
		if seg.ID == rd.segment {
			src.short = rd.short
		}
		l.counts.aheadChunks.Add(int64(l.cfg.Cache.Prefetch(keys, src)))
		p.asked = to
	}
	return true
}

// objectBytesBeforeLocalLog returns how many bytes of an object the reader needs before it reaches the local log. If
// the local log starts inside the object, the answer requires the object's index, which the first GET loads.
func (l *Log) objectBytesBeforeLocalLog(seg catalog.Segment, read partition.RemoteRead, getBytes int64) int64 {
	size := seg.Object.SegmentBytes
	if skipsEmptiedObject(seg, read) {
		return 0
	}
	if read.LocalFrom <= 0 || read.LocalFrom >= seg.End {
		return size
	}
	x := l.indexes.get(seg.ID)
	if x == nil {
		return min(getBytes, size)
	}
	where, _ := x.Find(read.LocalFrom)
	return where.End
}
