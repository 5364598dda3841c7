package replication

import (
	"strandline/broker/partition"
)

// The leader holds a follower's position until it has records, an error or a divergence for it (R2). Until then,
// records can be on their way at any moment. The rules in this file let the follower take those records, whatever else
// it is doing (R9). Only the fetch loop runs them.

// heldPosition is a position that the leader holds, as far as the follower knows. The zero value means none.
type heldPosition struct {
	partition.FetchPosition
	sentIn int64 // the number of the connection's request, from 1, that first carried the offset
}

func (h *heldPosition) exists() bool { return h.sentIn > 0 }

// isAnsweredBy reports whether the connection's nth response answers this position (R7). If not, the follower has sent
// a later position or will send one, and the leader answers that.
func (h *heldPosition) isAnsweredBy(n int64) bool { return h.exists() && h.sentIn <= n }

// leaderIsUpToDate reports whether the leader holds the follower's position, and needs no renewal of it.
func (fo *follower) leaderIsUpToDate() bool {
	return fo.held.exists() && !fo.renewalDue &&
		fo.held.Offset == fo.position.Offset && fo.held.LogStartOffset == fo.position.LogStartOffset
}

// takeAnswer turns the answer to a held position into a job. If the follower is busy, the job waits for it.
func (f *fetcher) takeAnswer(p *follower, answer partitionResponse) {
	if answer.needsNewPosition() || answer.referenced {
		p.held = heldPosition{}
	}
	j := applyJob{follower: p, answer: answer}
	switch {
	case p.state != stateBusy:
		p.state = stateBusy
		f.jobs = append(f.jobs, j)
	case len(answer.Records) == 0 || f.hasRoomBelow(backgroundBytesMax+waitingBytesExtra):
		f.dropWaitingJob(p) // it has only offsets, and this answer has later ones
		p.waiting = new(f.copyRecords(j))
	}
}

func (f *fetcher) dropWaitingJob(p *follower) {
	if p.waiting != nil {
		f.release(p.waiting.records)
		p.waiting = nil
	}
}

// takeBack continues with a follower that is new, or whose work in the background has ended.
func (f *fetcher) takeBack(p *follower) {
	if p.waiting != nil && p.waiting.answer.Offset != p.position.Offset {
		f.dropWaitingJob(p) // R7
	}
	switch {
	case p.waiting != nil:
		f.runInBackground(*p.waiting)
		p.waiting = nil
	case p.leaderIsUpToDate():
		p.state = stateRequested
	default:
		f.queueForFetch(p)
	}
}

// queueForFetch puts a follower's position into the next request. With an unchanged offset, that is a renewal.
func (f *fetcher) queueForFetch(p *follower) {
	if p.held.Offset != p.position.Offset {
		p.held = heldPosition{}
	}
	p.state = stateFetchDue
	f.due = append(f.due, p)
}

// renewRequestedPosition sends a position again that the leader holds. A busy follower does that after its work. If
// that position has an old log start offset, the leader answers at once, and the next position has the new one.
func (f *fetcher) renewRequestedPosition(p *follower) {
	if f.parts[p.tp] != p {
		return
	}
	p.renewalDue = true
	if p.state != stateRequested {
		return
	}
	if err := p.refreshPosition(); err != nil || p.position.Unsynced {
		p.state = stateBusy
		f.m.wg.Go(func() { p.returnToFetchLoop(err) })
		return
	}
	f.queueForFetch(p)
}

// addPosition adds a follower's position to the request that is being encoded.
func (f *fetcher) addPosition(p *follower) {
	added := addFetchPosition(&f.req, p.tp, p.positionToSend(), int32(p.maxBytes), p.acceptsBundleReferences())
	if p.held.exists() {
		markRenewal(added)
	} else {
		p.held.sentIn = f.sent
	}
	p.held.FetchPosition = p.position
	p.state = stateRequested
	p.renewalDue = false
}
