package replicas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"strandline/broker/partition"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// healEvery is the mean pause before each attempt to heal. It varies, so that replicas seldom leave an ISR together.
const healEvery = time.Second

// Reasons why a damaged replica stays as it is.
var (
	errNoOtherCopy     = errors.New("no other replica is in sync")
	errNeededForMinISR = errors.New("min.insync.replicas needs this replica until another is back in sync")
	errRolesChanged    = errors.New("the leader or the ISR changed during the check")
)

// ErrCopyUnconfirmed is the obstacle to healing if a replica in sync does not vouch for its copy, which may be damaged.
var ErrCopyUnconfirmed = errors.New("cannot confirm its copy")

// healPlan is why a damaged replica goes offline: to be reported as lost, reopened and truncated (M11).
type healPlan struct {
	from    cluster.Offset
	sources []cluster.BrokerID // their logs are sound from there on
}

func (h *healPlan) Error() string {
	return fmt.Sprintf("it leaves the ISR to copy its damaged log again from offset %d", h.from)
}

// damagedReplicas holds the replicas that may have damage, each with the reason why its last healing did not begin.
type damagedReplicas struct {
	added     chan struct{} // cap 1
	mu        sync.Mutex
	obstacles map[cluster.TopicPartition]error
}

func (d *damagedReplicas) set(tp cluster.TopicPartition, obstacle error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.obstacles[tp] = obstacle
	chans.Signal(d.added)
}

// current returns the replicas that still have damage, and forgets the others.
func (d *damagedReplicas) current(hosted *registry) map[*replica]error {
	d.mu.Lock()
	defer d.mu.Unlock()
	damaged := map[*replica]error{}
	maps.DeleteFunc(d.obstacles, func(tp cluster.TopicPartition, obstacle error) bool {
		r := hosted.lookup(tp)
		if r == nil || r.p == nil || !r.p.HasDamagedSegment() {
			return true
		}
		damaged[r] = obstacle
		return false
	})
	return damaged
}

// onDamage has the next sweep seal a damaged active segment, and starts the healing.
func (m *Manager) onDamage(tp cluster.TopicPartition) {
	m.hosted.changes.Touch(tp)
	m.healing.set(tp, nil)
}

// DamageReport describes a replica with damaged offsets that the tier does not have.
type DamageReport struct {
	Topic     string
	Partition int32
	Damage    []partition.Damage
	// TrimBefore is the log start offset that gets rid of all the damage. Deletes is false if the topic's cleanup.policy
	// refuses that trim.
	TrimBefore cluster.Offset
	Deletes    bool
	Costs      partition.DamageCosts
	// Broker has this replica.
	Broker cluster.BrokerID
	// Follows is true if the partition has other replicas, and this one does not lead. The next four fields are then
	// empty, as they are for a sole replica.
	Follows bool
	Others  OtherCopies
	// OnlyOriginal is true if a move is adding all the other replicas.
	OnlyOriginal bool
	// Drained and Rebalancing say that the controller could start a cancelled move again.
	Drained, Rebalancing bool
	// Obstacle is why the replica is not being healed, or nil.
	Obstacle error
}

// DamagedReplicas returns the replicas that need healing or a trim, in order. It does not wait for a disk.
func (m *Manager) DamagedReplicas() (all []DamageReport) {
	for r, obstacle := range m.healing.current(&m.hosted) {
		if damage := r.p.Damage(); len(damage) > 0 {
			d := DamageReport{
				Topic:      r.Key.Topic,
				Partition:  r.Key.Partition,
				Damage:     damage,
				TrimBefore: r.p.TrimPoint(damage[len(damage)-1]),
				Deletes:    r.p.Settings().CleanupPolicy.Delete(),
				Costs:      r.p.CostsOf(damage),
				Obstacle:   obstacle,
			}
			if _, err := m.currentHealSources(r); err != nil {
				d.Obstacle = err
			}
			m.describeOtherCopies(&d, r)
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b DamageReport) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all
}

// runHealing tries to heal the damaged replicas, one at a time, for as long as there are any.
func (m *Manager) runHealing() {
	for {
		select {
		case <-m.healing.added:
		case <-m.ctx.Done():
			return
		}
		if !chans.Sleep(m.ctx, healEvery/2+rand.N(healEvery)) {
			return
		}
		var wasted time.Duration
		for r := range m.healing.current(&m.hosted) {
			began := time.Now()
			obstacle := m.beginHealing(r)
			m.healing.set(r.TopicPartition(), obstacle)
			if obstacle != nil {
				wasted += time.Since(began)
			}
		}
		chans.Sleep(m.ctx, min(4*wasted, time.Minute)) // checks that fail late must not keep other disks busy
	}
}

// healSources returns the brokers whose copies must be sound before self may leave the ISR: its leader, or each
// replica that may succeed it. A follower's damage stops few readers, so it waits rather than stop acks=all, unless no
// further replica could join.
func healSources(self cluster.BrokerID, p *image.Partition) ([]cluster.BrokerID, error) {
	others := slices.DeleteFunc(slices.Clone(p.ISR), func(id cluster.BrokerID) bool { return id == self })
	switch {
	case len(others) == 0 || p.Leader == cluster.NoBroker:
		return nil, errNoOtherCopy
	case p.Leader == self:
		return others, nil
	case slices.Contains(p.ISR, self) && len(p.ISR) == int(p.MinISR) && len(p.ISR) < len(p.Replicas)-len(p.Adding):
		return nil, errNeededForMinISR
	}
	return []cluster.BrokerID{p.Leader}, nil
}

func (m *Manager) currentHealSources(r *replica) ([]cluster.BrokerID, error) {
	_, p, ok := m.cfg.Watch.Image().Partition(r.TopicPartition())
	if !ok || m.cfg.CheckReplica == nil {
		return nil, errNoOtherCopy
	}
	sources, err := healSources(m.self, p)
	if err == nil && r.dir.room.full.Load() { // the replica would not be reopened
		return nil, partition.ErrDiskFull
	}
	return sources, err
}

// beginHealing takes a damaged replica offline if other replicas have all that it must remove.
func (m *Manager) beginHealing(r *replica) (obstacle error) {
	damage := r.p.Damage()
	if len(damage) == 0 || r.failure() != nil {
		return nil
	}
	sources, err := m.currentHealSources(r)
	if err != nil {
		return err
	}
	// If each replica has a bad block, the last of those blocks can be healed first, and then the one before it.
	from, last := r.p.RefetchPoint(damage[0].From), r.p.RefetchPoint(damage[len(damage)-1].From)
	err = m.verifyCopies(sources, r.TopicPartition(), from)
	if err != nil && last > from {
		from = last
		err = m.verifyCopies(sources, r.TopicPartition(), from)
	}
	if err != nil {
		return err
	}
	if err := r.p.SealAndSync(m.ctx); err != nil {
		return err
	}
	// The check may have taken long. And without a controller, no other replica could take over.
	if m.cfg.CatchUp != nil {
		ctx, cancel := context.WithTimeout(m.ctx, checkLeaderTimeout)
		defer cancel()
		if err := m.cfg.CatchUp(ctx); err != nil {
			return fmt.Errorf("the controller does not answer: %w", err)
		}
	}
	if now, err := m.currentHealSources(r); !slices.Equal(now, sources) {
		return cmp.Or(err, errRolesChanged)
	}
	r.p.TakeOffline(&healPlan{from, sources})
	return nil
}

// refetchDamaged truncates a replica that was reopened for healing; r.role is locked. If no verified replica leads,
// the log stays whole. So the replica is never incomplete, and can lead again if the others have failed meanwhile.
func (m *Manager) refetchDamaged(r *replica, want *image.Partition) error {
	plan := r.role.heal
	if plan == nil {
		return nil
	}
	electable := slices.Contains(want.ISR, m.self) || slices.Contains(want.ELR, m.self)
	// Truncate only if this replica cannot be elected meanwhile, a verified replica leads, and the cut is still where the
	// verification began.
	if !electable && slices.Contains(plan.sources, want.Leader) && r.p.RefetchPoint(plan.from) == plan.from {
		if err := r.p.Refetch(want.LeaderEpoch, plan.from); err != nil {
			return err
		}
	}
	r.role.heal = nil
	return nil
}
