package descriptors

import (
	"cmp"
	"log/slog"
	"math"
	"sync/atomic"
)

// What a node holds at rest besides logs and clients. The measured values were 25 files,
// and up to 55 sockets with two peers.
const (
	coreAlone   = 32
	corePerPeer = 24
)

// Budget shares out a number of descriptors. It is safe for concurrent use.
type Budget struct {
	total    int
	reserve  int
	internal int // replicas of the internal topics, if this broker gets them all
	override int // broker.replicas.max, or 0
	// lowestFree returns the number of the next descriptor that the process would get.
	lowestFree func() int

	replicas, clients, peers atomic.Int64
}

// New returns the budget of a process that may open total descriptors. internal is the number
// of partitions of the internal topics, and override is broker.replicas.max, or 0.
func New(total, internal, override int) *Budget {
	return &Budget{
		total: total, reserve: min(max(total/128, 32), 1024), lowestFree: lowestFree,
		internal: internal, override: override,
	}
}

// Unlimited returns a budget that refuses nothing.
func Unlimited() *Budget {
	return &Budget{total: math.MaxInt32, lowestFree: func() int { return 0 }}
}

// Total returns the number of descriptors of the process.
func (b *Budget) Total() int { return b.total }

// StatedLimit returns how many replicas of other than internal topics the broker takes.
func (b *Budget) StatedLimit() int {
	spare := min(max(64+b.total/32, 160), 8192)
	return cmp.Or(b.override, max(b.total-spare-b.internal, b.total/2))
}

// CurrentLimit is StatedLimit, or less while connections need more than it leaves them.
// New replicas thus do not push out the clients that the broker has.
func (b *Budget) CurrentLimit() int {
	clients := int(b.clients.Load())
	fit := b.shared() - b.reserve - min(b.internal, b.total/8) - clients - clients/7
	return cmp.Or(b.override, max(min(b.StatedLimit(), fit), 1))
}

// shared returns the descriptors for replicas, work and clients.
func (b *Budget) shared() int {
	return b.total - b.reserve - min(coreAlone+corePerPeer*int(b.peers.Load()), b.total/4)
}

// rest returns the descriptors for work and clients.
func (b *Budget) rest() int { return max(b.shared()-int(b.replicas.Load()), b.reserve) }

func (b *Budget) work() int { return min(max(b.rest()/8, b.reserve/2), 2048) }

// least is the number of sockets that each kind of listener may have even inside the reserve.
func (b *Budget) least() int { return b.reserve / 4 }

// exhausted reports whether only the reserve is left.
func (b *Budget) exhausted() bool { return b.lowestFree() >= b.total-b.reserve }

// SetPeers records the number of other nodes in the cluster.
func (b *Budget) SetPeers(n int) { b.peers.Store(int64(n)) }

// SetClients records the number of open client connections.
func (b *Budget) SetClients(n int) { b.clients.Store(int64(n)) }

// ReplicasLeft returns how many more replicas can be opened. That goes beyond the limits, as
// far as a few clients and new segments still have descriptors.
func (b *Budget) ReplicasLeft() int { return b.shared() - b.reserve - int(b.replicas.Load()) }

// WarnOfShortage logs what the operator should change. Call it before a replica is opened.
func (b *Budget) WarnOfShortage(logger *slog.Logger) {
	if b.total < Few {
		logger.Warn("few file descriptors (ulimit -n): replicas and connections share them",
			"limit", b.total, "replica_limit", b.StatedLimit())
	}
	if limit, room := b.StatedLimit(), b.ReplicasLeft(); limit > room {
		logger.Warn("the limit of replicas is above what the file descriptors allow, and those beyond stay offline; raise ulimit -n or lower broker.replicas.max",
			"replica_limit", limit, "room", room)
	}
}

// OpenReplica counts a replica as open, or returns ErrNone. An internal one always counts.
func (b *Budget) OpenReplica(internal bool) error {
	if int(b.replicas.Add(1)) > b.shared()-b.reserve && !internal {
		b.CloseReplica()
		return ErrNone
	}
	return nil
}

// CloseReplica undoes OpenReplica.
func (b *Budget) CloseReplica() { b.replicas.Add(-1) }

// Handles returns how many sealed segments may stay open between reads.
func (b *Budget) Handles() int { return b.work() / 2 }

// ClientsMax returns how many client connections the open replicas leave room for.
func (b *Budget) ClientsMax() int { return b.rest() - b.work() }

// AdmitsClient reports whether one more client may connect. A few always may, so that
// topics can be deleted.
func (b *Budget) AdmitsClient() bool {
	open := int(b.clients.Load())
	return open < b.least() || open < b.ClientsMax() && !b.exhausted()
}

// Arrivals returns how many connections a listener may hold that are not yet served as a
// client or a node.
func (b *Budget) Arrivals() int {
	if b.exhausted() {
		return b.least()
	}
	return max(b.ClientsMax()-int(b.clients.Load()), 2*b.least())
}

// AdminSockets returns how many connections the admin listener may hold.
func (b *Budget) AdminSockets() int {
	arrivals := b.Arrivals()
	return max(arrivals/4, min(arrivals, 2*b.least()))
}
