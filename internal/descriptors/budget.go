package descriptors

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"

	"strandline/internal/disk"
)

// Descriptors that an idle node holds besides those of logs and clients. We measured 25 files,
// and up to 55 sockets with two peers.
const (
	idleNodeDescriptors    = 32
	idleDescriptorsPerPeer = 24
)

const (
	// replicasPerDescriptor is how many replicas a broker may host per file descriptor. At that limit, about one replica
	// in eleven can keep a file open for writing; the others must first sync and close another log's file.
	replicasPerDescriptor = 8
	// transientFiles is the descriptors set aside for briefly opened files, such as indexes and snapshots.
	transientFiles = 64
	// descriptorsPerFetcher is what each fetcher after the first adds for a peer: a connection to it, and probably one
	// from it.
	descriptorsPerFetcher = 2
)

// Budget divides the process's file descriptors among logs, clients and other nodes. It is safe for concurrent use.
type Budget struct {
	total    int
	reserve  int
	override int // broker.replicas.max, or 0
	// lowestFree returns the number of the next descriptor that the process would get.
	lowestFree func() int

	clients, peerSockets atomic.Int64
}

// New returns the budget of a process that may open total descriptors. replicasMax is broker.replicas.max, or 0 if
// unset.
func New(total, replicasMax int) *Budget {
	return &Budget{
		total:      total,
		reserve:    min(max(total/128, 32), 1024),
		lowestFree: lowestFreeDescriptor,
		override:   replicasMax,
	}
}

// Unlimited returns a budget that refuses nothing.
func Unlimited() *Budget {
	return &Budget{total: math.MaxInt32, lowestFree: func() int { return 0 }}
}

// Total returns the number of descriptors of the process.
func (b *Budget) Total() int { return b.total }

// ReplicaLimit returns how many replicas the broker accepts, not counting internal topics.
func (b *Budget) ReplicaLimit() int {
	return cmp.Or(b.override, min(b.total, math.MaxInt32/replicasPerDescriptor)*replicasPerDescriptor)
}

func (b *Budget) availableForLogsAndClients() int {
	return b.total - b.reserve - min(idleNodeDescriptors+int(b.peerSockets.Load()), b.nodeShareMax())
}

// nodeShareMax bounds the descriptors that are set aside for the node itself and its peers.
func (b *Budget) nodeShareMax() int { return b.total / 4 }

// guaranteedSockets returns how many sockets each kind of listener may hold even if only reserved descriptors are left.
func (b *Budget) guaranteedSockets() int { return b.reserve / 4 }

// exhausted reports whether only the reserved file descriptors are left.
func (b *Budget) exhausted() bool { return b.lowestFree() >= b.total-b.reserve }

// FetchersMax returns the highest num.replica.fetchers whose connections take no descriptors from logs and clients.
func (b *Budget) FetchersMax(peers int) int {
	spare := b.nodeShareMax() - idleNodeDescriptors - peers*idleDescriptorsPerPeer
	return 1 + max(spare, 0)/(max(peers, 1)*descriptorsPerFetcher)
}

// SetPeers records the number of other nodes in the cluster, and num.replica.fetchers.
func (b *Budget) SetPeers(n, fetchers int) {
	b.peerSockets.Store(int64(n * (idleDescriptorsPerPeer + descriptorsPerFetcher*(fetchers-1))))
}

// SetClients records the number of open client connections.
func (b *Budget) SetClients(n int) { b.clients.Store(int64(n)) }

// CheckTotal refuses fewer than RequiredMin descriptors, and warns of fewer than RecommendedMin.
func (b *Budget) CheckTotal(logger *slog.Logger) error {
	remedy := fmt.Sprintf("raise the hard limit of open files to %d or more (ulimit -n, or LimitNOFILE under systemd)",
		RecommendedMin)
	if b.total < RequiredMin {
		return fmt.Errorf("the process may open %d file descriptors, and a node needs at least %d: %s",
			b.total, RequiredMin, remedy)
	}
	if b.total < RecommendedMin {
		logger.Warn("few file descriptors: under load, uploads can fail and replicas can go offline for a while",
			"limit", b.total, "remedy", remedy)
	}
	return nil
}

// ReadHandlesMax returns how many files may stay open between reads.
func (b *Budget) ReadHandlesMax() int { return min(max(b.total/32, 1), 1024) }

// WritersMax returns how many logs may have a file open for writing. filesHeldByReaders is the number of files that are
// open only for responses in flight. An eighth of the remaining descriptors is kept free for new clients.
func (b *Budget) WritersMax(filesHeldByReaders int) int {
	reads := b.ReadHandlesMax() + max(filesHeldByReaders, disk.EvictedOpenFilesPerSlot*b.ReadHandlesMax())
	free := b.availableForLogsAndClients() - int(b.clients.Load()) - reads - transientFiles
	return max(free-free/8, b.guaranteedSockets())
}

// ClientsMax returns how many client connections leave room for the logs.
func (b *Budget) ClientsMax() int {
	return max(b.availableForLogsAndClients()-(1+disk.EvictedOpenFilesPerSlot)*b.ReadHandlesMax()-2*b.guaranteedSockets(),
		b.reserve)
}

// AdmitsClient reports whether one more client may connect. A few clients are admitted even when descriptors run out,
// so that an operator can still delete topics.
func (b *Budget) AdmitsClient() bool {
	open := int(b.clients.Load())
	return open < b.guaranteedSockets() || (open < b.ClientsMax() && !b.exhausted())
}

// PendingConnsMax returns how many accepted connections a listener may hold before they are served as a client or a
// node.
func (b *Budget) PendingConnsMax() int {
	if b.exhausted() {
		return b.guaranteedSockets()
	}
	return max(b.ClientsMax()-int(b.clients.Load()), 2*b.guaranteedSockets())
}

// AdminSocketsMax returns how many connections the admin listener may hold.
func (b *Budget) AdminSocketsMax() int {
	arrivals := b.PendingConnsMax()
	return max(arrivals/4, min(arrivals, 2*b.guaranteedSockets()))
}
