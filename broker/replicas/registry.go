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
	p    *partition.Partition // nil: could not be opened
	err  error                // why not
	home *atomic.Pointer[dir] // folder.dir, for p, which outlives a move
	keep *disk.RWMutex        // held over writing a log start; a move holds it alone
	role *roleState           // set with p
}

// registry holds the hosted replicas. Reading it takes no lock.
type registry struct {
	byPartition sync.Map // cluster.TopicPartition -> *replica
	// changes gets every change of a replica, of its topic and of its entry in the catalog.
	changes due.Board
}

func (g *registry) put(r *replica) {
	g.byPartition.Store(r.TopicPartition(), r)
	g.changes.Touch(r.TopicPartition())
}

func (g *registry) remove(tp cluster.TopicPartition) {
	g.byPartition.Delete(tp)
	g.changes.Touch(tp)
}

// queue returns a periodic task's queue, in which every hosted replica is due.
func (g *registry) queue() *due.Queue {
	q := g.changes.Queue()
	for tp := range g.all() {
		q.Add(tp)
	}
	return q
}

// Queue returns a queue for a periodic task of another package. A partition becomes due
// when its replica is opened, changes or leaves, and when its topic or its entry in the
// catalog changes. The end of Config.Withheld is no such change.
func Queue(m *Manager) *due.Queue { return m.hosted.queue() }

// visit is Queue.Visit for the replicas with an open log, until ctx ends.
func (g *registry) visit(ctx context.Context, q *due.Queue, now time.Time, look func(*replica) time.Time) {
	q.Visit(now, func(tp cluster.TopicPartition) time.Time {
		if r := g.lookup(tp); r != nil && r.p != nil && ctx.Err() == nil {
			return look(r)
		}
		return due.Never
	})
}

// lookup returns nil for a partition that is not hosted.
func (g *registry) lookup(tp cluster.TopicPartition) *replica {
	v, _ := g.byPartition.Load(tp)
	r, _ := v.(*replica)
	return r
}

// open returns the partition's online replica, or ErrUnknownPartition or ErrOffline.
func (g *registry) open(tp cluster.TopicPartition) (*replica, error) {
	r := g.lookup(tp)
	if r == nil {
		return nil, fmt.Errorf("%s: %w", tp, ErrUnknownPartition)
	}
	if r.p == nil {
		return nil, fmt.Errorf("%s: %w: %w", r.Key, ErrOffline, r.err)
	}
	return r, nil
}

// noteSync lets a replica's flusher take up the outcome of a sync that its log ran by itself.
func (g *registry) noteSync(tp cluster.TopicPartition) {
	if r := g.lookup(tp); r != nil && r.p != nil {
		r.p.FlushSoon()
	}
}

// all iterates over everything hosted.
func (g *registry) all() iter.Seq2[cluster.TopicPartition, *replica] {
	return func(yield func(cluster.TopicPartition, *replica) bool) {
		g.byPartition.Range(func(k, v any) bool { return yield(k.(cluster.TopicPartition), v.(*replica)) })
	}
}

// openIn returns the replicas with an open log in a log directory.
func (g *registry) openIn(d *dir) (here []*replica) {
	for _, r := range g.all() {
		if r.dir == d && r.p != nil {
			here = append(here, r)
		}
	}
	return here
}
