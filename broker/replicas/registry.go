package replicas

import (
	"fmt"
	"iter"
	"sync"
	"sync/atomic"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/disk"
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
}

func (g *registry) put(r *replica) { g.byPartition.Store(r.TopicPartition(), r) }

func (g *registry) remove(tp cluster.TopicPartition) { g.byPartition.Delete(tp) }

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
