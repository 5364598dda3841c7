package remotelog

import (
	"container/list"
	"slices"
	"sync"
	"time"

	"strandline/internal/cluster"
)

const (
	// readersLimit bounds the number of tracked readers. Beyond it, the least recently active reader loses its read-ahead
	// state.
	readersLimit = 4096
	// budgetRebalanceInterval is how often the read-ahead budget is divided among the readers again.
	budgetRebalanceInterval = 100 * time.Millisecond
)

// reader is one consumer's progress through a partition. Fetches carry no identity, so
// a read belongs to the reader whose last response covers or ends at its offset.
type reader struct {
	tp   cluster.TopicPartition
	elem *list.Element
	// busy is set between acquire and release. The acquiring goroutine may then modify readerProgress and read
	// readAheadShare.
	busy bool
	readAheadShare
	readerProgress
}

// readAheadShare is a reader's offsets and its part of the read-ahead budget. readerRegistry.mu guards changes.
type readAheadShare struct {
	// from is the start offset of the last read, and to is the highest end offset of any read.
	from, to cluster.Offset
	// demand is the read-ahead size that the reader wants, and held is how much of the budget it uses, both in bytes.
	demand, held int64
}

// readerRegistry remembers the readers, and shares the broker's budget for reading ahead (R10).
type readerRegistry struct {
	budget int64
	// abandon gives up what was read ahead for a reader that has left. It is called with mu held.
	abandon func(readAheadPlan)

	mu          sync.Mutex
	byPartition map[cluster.TopicPartition][]*reader
	recent      list.List // of *reader, most recent first
	held        int64
	share       int64
	sharedAt    time.Time
}

// acquire returns the reader of an offset, or a new one. The caller must release it.
func (r *readerRegistry) acquire(tp cluster.TopicPartition, o cluster.Offset) *reader {
	r.mu.Lock()
	defer r.mu.Unlock()
	var found *reader
	for _, rd := range r.byPartition[tp] {
		if !rd.busy && rd.from <= o && o <= rd.to && (found == nil || rd.next == o) {
			found = rd
		}
	}
	if found == nil {
		found = &reader{tp: tp, readAheadShare: readAheadShare{from: o, to: o}}
		found.elem = r.recent.PushFront(found)
		r.byPartition[tp] = append(r.byPartition[tp], found)
	}
	found.busy = true
	r.recent.MoveToFront(found.elem)
	if oldest := r.recent.Back().Value.(*reader); r.recent.Len() > readersLimit && !oldest.busy {
		r.abandon(oldest.plan)
		r.removeLocked(oldest)
	}
	return found
}

// grantBudget returns how many of the demanded read-ahead bytes a reader may have now. room is the part of
// the budget that is available to all readers together.
func (r *readerRegistry) grantBudget(rd *reader, demand, room int64, now time.Time) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	rd.demand = demand
	if now.Sub(r.sharedAt) >= budgetRebalanceInterval {
		r.rebalanceLocked(now)
	}
	return min(demand, r.share, room-r.held+rd.held)
}

// rebalanceLocked reclaims the read-ahead budget of idle readers, and computes the fair share again.
func (r *readerRegistry) rebalanceLocked(now time.Time) {
	var demands []int64
	for e := r.recent.Front(); e != nil; e = e.Next() {
		rd := e.Value.(*reader)
		if !rd.busy && rd.pace.isIdle(now) {
			r.abandon(rd.plan)
			r.held -= rd.held
			rd.demand = 0
			rd.held = 0
			rd.plan = readAheadPlan{}
		}
		if rd.demand > 0 {
			demands = append(demands, rd.demand)
		}
	}
	r.share, r.sharedAt = fairShare(demands, r.budget), now
}

// release ends a read. If another reader has reached the same offset, only the reader with more prefetched data is
// kept.
func (r *readerRegistry) release(rd *reader, c readAheadShare) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.held += c.held - rd.held
	rd.readAheadShare, rd.busy = c, false
	for _, other := range r.byPartition[rd.tp] {
		if other != rd && !other.busy && other.to == rd.to {
			if other.held > rd.held {
				other = rd
			}
			r.removeLocked(other)
			return
		}
	}
}

func (r *readerRegistry) removeLocked(rd *reader) {
	r.held -= rd.held
	r.recent.Remove(rd.elem)
	r.byPartition[rd.tp] = slices.DeleteFunc(r.byPartition[rd.tp], func(other *reader) bool { return other == rd })
	if len(r.byPartition[rd.tp]) == 0 {
		delete(r.byPartition, rd.tp)
	}
}

// releaseIdle takes the read-ahead of idle readers back, also when no other reader asks for it.
func (r *readerRegistry) releaseIdle() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rebalanceLocked(time.Now())
}

// readAheadBytesInUse is how much of the read-ahead budget is in use.
func (r *readerRegistry) readAheadBytesInUse() int64 {
	r.releaseIdle()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.held
}
