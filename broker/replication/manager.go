package replication

import (
	"context"
	"sync"
	"sync/atomic"

	"strandline/broker/wire"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/internal/ratelimit"
)

// concurrentTierRestartsMax bounds the replicas that read their state from the store at once.
const concurrentTierRestartsMax = 16

// Manager runs a broker's fetchers, serves its followers and sends its ISR proposals.
// All methods may be called from several goroutines, and only Close blocks.
type Manager struct {
	cfg        Config
	metrics    *metrics
	gate       *wire.DiskReadLimiter
	tierSlots  chan struct{}
	startSlots chan struct{} // bounds the calls of methodStartState, which must not wait for the store
	proposals  proposalQueue
	replicas   sync.Map // cluster.TopicPartition to Partition
	// lowDirs holds what the followers last reported. It is replaced under mu.
	lowDirs atomic.Pointer[map[cluster.BrokerID][]cluster.DirectoryID]
	// warnings is shared by the fetchers, because the loss of a zone fails a third of them on every broker.
	warnings ratelimit.Log
	stopping atomic.Bool // BeginShutdown has been called

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu        sync.Mutex
	followers map[cluster.TopicPartition]*follower
	leaders   map[cluster.BrokerID]*fetcherSet
	sessions  map[cluster.BrokerID][]*session // by follower; no list is empty
}

// Start returns a manager that accepts followers' connections.
func Start(cfg Config) *Manager {
	m := &Manager{
		cfg:        cfg,
		metrics:    newMetrics(cfg.Registry),
		gate:       wire.NewDiskReadLimiter(cfg.LogDirs, nil),
		tierSlots:  make(chan struct{}, concurrentTierRestartsMax),
		startSlots: make(chan struct{}, concurrentTierRestartsMax),
		followers:  map[cluster.TopicPartition]*follower{},
		leaders:    map[cluster.BrokerID]*fetcherSet{},
		sessions:   map[cluster.BrokerID][]*session{},
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.proposals.added = make(chan struct{}, 1)
	m.wg.Go(m.sendProposals)
	cfg.Mesh.HandleStream(FetchStreamKind, peer.InterBroker, m.accept)
	cfg.Mesh.HandleStream(LaneStreamKind, peer.InterBroker, m.accept)
	peer.Handle(cfg.Mesh, methodCheckFiles, peer.InterBroker, m.checkFiles)
	peer.Handle(cfg.Mesh, methodStartState, peer.InterBroker, m.startState)
	return m
}

// Close ends all replication. If ctx ends first, a disk operation may still be running.
// It may be called more than once.
func (m *Manager) Close(ctx context.Context) error {
	m.mu.Lock()
	m.cancel()
	m.mu.Unlock()
	done := make(chan struct{})
	go func() {
		m.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// RoleChanged is called after a replica has taken a role. Calls for one partition come
// one at a time.
func (m *Manager) RoleChanged(replica Partition) {
	tp := replica.TopicPartition()
	m.replicas.Store(tp, replica)
	at, follows := replica.FetchPosition()
	m.mu.Lock()
	defer m.mu.Unlock()
	switch old := m.followers[tp]; {
	case !follows:
		m.unfollowLocked(tp)
	case old == nil || old.replica != replica || old.epoch != at.LeaderEpoch || old.leader() != at.Leader:
		m.unfollowLocked(tp)
		m.followLocked(replica, at.Leader, at.LeaderEpoch, make(chan struct{}, 1))
	}
	for s := range m.allSessionsLocked() {
		s.reread(tp)
	}
}

// Removed is called when this broker no longer hosts a replica.
func (m *Manager) Removed(tp cluster.TopicPartition) {
	m.replicas.Delete(tp)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unfollowLocked(tp)
}

// BrokersChanged is called when registrations have changed. A leader with a new
// registration gets new connections, and an unfenced follower may join ISRs.
func (m *Manager) BrokersChanged() {
	m.mu.Lock()
	defer m.mu.Unlock()
	stale := map[*fetcherSet]bool{}
	for id, set := range m.leaders {
		stale[set] = m.cfg.Source(id) != set.source
	}
	var moved []*follower
	for tp, p := range m.followers {
		if stale[p.fetcher.set] {
			moved = append(moved, p)
			m.unfollowLocked(tp)
		}
	}
	for _, p := range moved {
		m.followLocked(p.replica, p.leader(), p.epoch, p.applyLock)
	}
	for s := range m.allSessionsLocked() {
		s.sweep()
	}
}

func (m *Manager) followLocked(
	replica Partition, leader cluster.BrokerID, epoch cluster.LeaderEpoch, applyLock chan struct{},
) {
	if m.ctx.Err() != nil {
		return
	}
	f := m.fetcherLocked(leader, replica.TopicPartition())
	f.assigned++
	p := &follower{
		replica:    replica,
		tp:         replica.TopicPartition(),
		epoch:      epoch,
		fetcher:    f,
		applyLock:  applyLock,
		leaderMark: cluster.NoOffset,
	}
	p.copy = m.cfg.Throttles.FollowerThrottle(p.tp)
	p.ctx, p.cancel = context.WithCancel(f.ctx)
	m.followers[p.tp] = p
	if !p.startWithoutWaiting() {
		m.wg.Go(p.start)
	}
}

// fetcherLocked returns the fetcher that copies a partition from a leader. It starts that fetcher if necessary.
func (m *Manager) fetcherLocked(leader cluster.BrokerID, tp cluster.TopicPartition) *fetcher {
	set := m.leaders[leader]
	if set == nil {
		set = &fetcherSet{source: m.cfg.Source(leader), fetchers: map[lane]*fetcher{}, lanes: uint8(m.cfg.Fetchers())}
		m.leaders[leader] = set
	}
	part := laneOf(tp, set.lanes)
	if set.fetchers[part] == nil {
		set.fetchers[part] = m.startFetcher(set, part)
	}
	return set.fetchers[part]
}

func (m *Manager) unfollowLocked(tp cluster.TopicPartition) {
	p := m.followers[tp]
	if p == nil {
		return
	}
	delete(m.followers, tp)
	p.cancel()
	f := p.fetcher
	if f.assigned--; f.assigned > 0 {
		f.enqueue(p)
		return
	}
	f.cancel()
	delete(f.set.fetchers, f.lane)
	if len(f.set.fetchers) == 0 {
		delete(m.leaders, p.leader())
	}
}

// replica returns nil for a partition that is not hosted here.
func (m *Manager) replica(tp cluster.TopicPartition) Partition {
	v, _ := m.replicas.Load(tp)
	p, _ := v.(Partition)
	return p
}
