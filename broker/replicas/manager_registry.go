package replicas

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/due"
)

// replica is one hosted replica.
type replica struct {
	folder
	p          *partition.Partition // nil: could not be opened
	err        error                // why the log could not be opened
	from       openOptions          // how to reopen the log
	home       *atomic.Pointer[dir] // the current directory; shared with p, which outlives a move
	logStartMu *disk.RWMutex        // read-locked to checkpoint a log start offset; a move locks it exclusively
	role       *roleState           // set with p
	// verification is the running or unread check of the leader's copy, or nil. Only the applier uses it.
	verification *leaderVerification
	// tailReason is what last kept the replica from copying its head from the tier. It may be nil.
	tailReason atomic.Pointer[error]
}

// registry holds the hosted replicas. Reading it takes no lock.
type registry struct {
	blocks  sync.Map   // a block's first partition -> *replicaBlock
	writing sync.Mutex // serialises changes to blocks
	// changes is notified whenever a replica, its topic or its entry in the catalog of remote segments changes.
	changes due.ChangeFeed
}

// replicaBlock holds the replicas of consecutive partitions of a topic. They were opened together and lie close in
// memory, so iterating by block avoids the cache misses of visiting thousands of replicas in hash order.
type replicaBlock [replicaBlockSize]atomic.Pointer[replica]

const replicaBlockSize = 32

// blockAndSlot returns the first partition of tp's block, and tp's index in that block.
func blockAndSlot(tp cluster.TopicPartition) (first cluster.TopicPartition, slot int32) {
	slot = tp.Partition & (replicaBlockSize - 1)
	return cluster.TopicPartition{Topic: tp.Topic, Partition: tp.Partition - slot}, slot
}

func (r *replicaBlock) empty() bool {
	for i := range r {
		if r[i].Load() != nil {
			return false
		}
	}
	return true
}

func (re *registry) put(r *replica) { re.set(r.TopicPartition(), r) }

func (re *registry) remove(tp cluster.TopicPartition) { re.set(tp, nil) }

func (re *registry) set(tp cluster.TopicPartition, r *replica) {
	defer re.changes.Touch(tp)
	re.writing.Lock()
	defer re.writing.Unlock()
	first, slot := blockAndSlot(tp)
	v, ok := re.blocks.Load(first)
	if !ok {
		v = new(replicaBlock)
		re.blocks.Store(first, v)
	}
	s := v.(*replicaBlock)
	s[slot].Store(r)
	if s.empty() {
		re.blocks.Delete(first)
	}
}

// queue creates a work queue for a periodic task. Initially, every hosted replica is due.
func (re *registry) queue() *due.Queue {
	q := re.changes.NewQueue()
	for tp := range re.all() {
		q.Add(tp)
	}
	return q
}

// Queue returns a work queue for another package's periodic task. A partition becomes due when its replica is opened,
// changed or removed, or when its topic or catalog entry changes. It does not become due when Config.Withheld stops
// blocking writes.
func (m *Manager) Queue() *due.Queue { return m.hosted.queue() }

// visit calls look for each replica that is due in q and has an open log, until ctx ends. look returns its next due
// time.
func (re *registry) visit(ctx context.Context, q *due.Queue, now time.Time, look func(*replica) time.Time) {
	q.Visit(now, func(tp cluster.TopicPartition) time.Time {
		if r := re.lookup(tp); r != nil && r.p != nil && ctx.Err() == nil {
			return look(r)
		}
		return due.Never
	})
}

// lookup returns nil for a partition that is not hosted.
func (re *registry) lookup(tp cluster.TopicPartition) *replica {
	first, slot := blockAndSlot(tp)
	if v, ok := re.blocks.Load(first); ok {
		return v.(*replicaBlock)[slot].Load()
	}
	return nil
}

// open returns the partition's online replica, or ErrUnknownPartition or ErrOffline.
func (re *registry) open(tp cluster.TopicPartition) (*replica, error) {
	r := re.lookup(tp)
	if r == nil {
		return nil, fmt.Errorf("%s: %w", tp, ErrUnknownPartition)
	}
	if r.p == nil {
		return nil, fmt.Errorf("%s: %w: %w", r.Key, ErrOffline, r.err)
	}
	return r, nil
}

// onLogSynced notifies a replica's flusher of a background sync of its log, so that the flusher handles the result.
func (re *registry) onLogSynced(tp cluster.TopicPartition) {
	if r := re.lookup(tp); r != nil && r.p != nil {
		r.p.FlushSoon()
	}
}

// all iterates over everything hosted.
func (re *registry) all() iter.Seq2[cluster.TopicPartition, *replica] {
	return func(yield func(cluster.TopicPartition, *replica) bool) {
		for _, v := range re.blocks.Range {
			s := v.(*replicaBlock)
			for i := range s {
				if r := s[i].Load(); r != nil && !yield(r.TopicPartition(), r) {
					return
				}
			}
		}
	}
}

// openReplicasIn returns the replicas with an open log in a log directory.
func (re *registry) openReplicasIn(d *dir) (here []*replica) {
	for _, r := range re.all() {
		if r.dir == d && r.p != nil {
			here = append(here, r)
		}
	}
	return here
}
