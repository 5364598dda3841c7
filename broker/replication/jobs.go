package replication

import (
	"sync/atomic"
	"time"

	"strandline/broker/wire"
	"strandline/internal/chans"
)

// The fetch loop appends straight from the receive buffer, which is cheapest. The rules
// in this file move work to the background when it would delay other partitions.
const (
	// slowAppendThreshold is the duration above which a partition's next append runs in the background.
	slowAppendThreshold = 5 * time.Millisecond
	// stuckAppendThreshold is how long an append may block before a new goroutine takes over the fetch loop.
	stuckAppendThreshold = 50 * time.Millisecond
	// backgroundAfterStall is how long all appends run in the background after one was stuck. Other
	// partitions probably share its disk.
	backgroundAfterStall = time.Second
	// backgroundBytesMax bounds the bytes of one leader's records that background appends hold. At the limit, its
	// fetch loops append synchronously instead.
	backgroundBytesMax = 128 << 20
	// waitingBytesExtra is by how much the answers for busy followers may exceed that limit. They cannot be appended
	// synchronously. Beyond it they are dropped, and fetched again.
	waitingBytesExtra = 32 << 20
)

// applyJob is a partition's fetch response that has yet to be applied.
type applyJob struct {
	follower *follower
	answer   partitionResponse
	records  *wire.Buffer // holds answer.Records; nil while those are in the receive buffer
}

// stallGuard lets a new goroutine take over a fetch loop that is stuck in an append.
type stallGuard struct {
	// appendSeq is incremented before and after each inline append, so it is odd while an append runs. The appending
	// goroutine and watchForStall race to make it even again, and the winner continues the fetch loop.
	appendSeq atomic.Uint64
	busy      chan struct{} // signals that the fetch loop has jobs to watch
	// backgroundUntil is when appends may run inline again. Only the fetch loop uses it.
	backgroundUntil time.Time
}

// runJobs applies the last response. It returns false if another goroutine has taken over the fetch loop.
func (f *fetcher) runJobs() bool {
	wary := time.Now().Before(f.stall.backgroundUntil)
	for f.done < len(f.jobs) {
		j := f.jobs[f.done]
		f.done++
		repair := j.answer.refusal != nil || j.answer.diverging != nil
		if repair || j.answer.referenced || ((wary || j.follower.slow) && f.hasRoomBelow(backgroundBytesMax)) {
			f.runInBackground(f.copyRecords(j))
		} else if !f.runInline(j) {
			return false
		}
	}
	clear(f.jobs)
	f.jobs, f.done = f.jobs[:0], 0
	return true
}

func (f *fetcher) hasRoomBelow(limit int64) bool {
	room := f.set.backgroundBytes.Load() < limit
	if !room {
		f.m.cfg.LimitHit(LimitPendingBytes)
	}
	return room
}

// copyRecords returns a job that does not need the receive buffer. Its records count as background bytes until release.
func (f *fetcher) copyRecords(j applyJob) applyJob {
	j.records = wire.GetBuffer(len(j.answer.Records))
	j.records.B = append(j.records.B, j.answer.Records...)
	j.answer.Records = j.records.B
	f.set.backgroundBytes.Add(int64(cap(j.records.B)))
	return j
}

// runInBackground applies a job that copyRecords has returned.
func (f *fetcher) runInBackground(j applyJob) {
	f.leftBackgroundWork = true
	f.m.wg.Go(func() {
		err := j.follower.apply(&j.answer)
		f.release(j.records)
		j.follower.returnToFetchLoop(err)
	})
}

func (f *fetcher) release(b *wire.Buffer) {
	f.set.backgroundBytes.Add(-int64(cap(b.B)))
	b.Free()
}

// runInline applies a job in the fetch loop. It returns false if another goroutine has taken the loop over.
func (f *fetcher) runInline(j applyJob) bool {
	p := j.follower
	frameBytes := int64(cap(f.link.buf.B))
	turn := f.stall.appendSeq.Add(1)
	chans.Signal(f.stall.busy)
	err := p.apply(&j.answer)
	switch {
	case !f.stall.appendSeq.CompareAndSwap(turn, turn+1):
		f.set.backgroundBytes.Add(-frameBytes)
		p.returnToFetchLoop(err)
		return false
	case err != nil || p.position.Unsynced:
		f.leftBackgroundWork = true
		f.m.wg.Go(func() { p.returnToFetchLoop(err) })
	case p.leaderIsUpToDate():
		p.state = stateRequested
	case p.throttleAllowsFetch():
		f.queueForFetch(p)
	default:
		f.m.wg.Go(func() { p.returnToFetchLoop(nil) })
	}
	return true
}

// watchForStall restarts the fetch loop on a new goroutine if an inline append is stuck. The stuck goroutine finishes
// that append, and keeps the old receive buffer.
func (f *fetcher) watchForStall() {
	r := &f.stall
	for f.ctx.Err() == nil {
		if r.appendSeq.Load()%2 == 0 {
			select {
			case <-r.busy:
			case <-f.ctx.Done():
			}
		}
		turn := r.appendSeq.Load()
		if !chans.Sleep(f.ctx, stuckAppendThreshold) {
			return
		}
		if turn%2 == 1 && f.hasRoomBelow(backgroundBytesMax) && r.appendSeq.CompareAndSwap(turn, turn+1) {
			f.set.backgroundBytes.Add(int64(cap(f.link.replaceBuffer(0).B)))
			r.backgroundUntil = time.Now().Add(backgroundAfterStall)
			f.m.wg.Go(f.run)
		}
	}
}
