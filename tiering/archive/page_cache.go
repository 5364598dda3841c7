package archive

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"strandline/tiering/pace"
)

const (
	// memoryToUploadsRatio leaves most of the memory to the process, and to the pages of producers and consumers.
	memoryToUploadsRatio = 4
	// pageCacheShareTimeMax is how long an upload can keep others waiting (A5). One that takes longer has a slow link or
	// is stuck, so the disk's throughput is not what it lacks.
	pageCacheShareTimeMax = time.Minute
)

// pageCacheShares limits the bytes of the segments that are uploaded at once (A16). An upload reads its segment to
// verify it, and again to send it. If too many did so together, the page cache would lose each segment in between.
type pageCacheShares struct {
	bytes int64 // 0: no limit
	free  *semaphore.Weighted
}

func newPageCacheShares(memoryBytes int64) pageCacheShares {
	bytes := memoryBytes / memoryToUploadsRatio
	return pageCacheShares{bytes, semaphore.NewWeighted(bytes)}
}

// take waits for a segment's share, in the order of the calls. Any two segments fit, so that one can be sent while the
// other is verified.
func (s pageCacheShares) take(ctx context.Context, segmentBytes int64) (giveBack func(), _ error) {
	share := min(segmentBytes, s.bytes/2)
	if err := s.free.Acquire(ctx, share); err != nil {
		return nil, err
	}
	release := sync.OnceFunc(func() { s.free.Release(share) })
	expiry := time.AfterFunc(pageCacheShareTimeMax, release)
	return func() {
		expiry.Stop()
		release()
	}, nil
}

// awaitPageCache waits until the page cache can keep an upload's segment. Call it before the upload's deadline starts.
func (a *Archiver) awaitPageCache(ctx context.Context, r Replica, attempt *uploadAttempt) (giveBack func(), _ error) {
	small := attempt.segment.Bytes <= pace.SmallBytes
	paced := attempt.pace != nil && !a.pacer.Lifted() // the pacer begins those one after another (pace U2)
	mayAwaitEncoder := r.Settings().TierCompressed
	if small || paced || mayAwaitEncoder {
		return func() {}, nil
	}
	return a.pageCache.take(ctx, attempt.segment.Bytes)
}
