package serve

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"strandline/metadata/cluster"
	"strandline/metadata/image"
)

// roleMax is how long after a change of the image a request may wait for a replica
// to take its new role.
const roleMax = 250 * time.Millisecond

// leadership follows this broker's place in a cluster. It implements api.Leadership.
type leadership struct {
	n       *Node
	changed atomic.Pointer[time.Time] // when the image last changed
	// rejoined says that the broker has been in all its ISRs since it was last inactive.
	rejoined atomic.Bool
}

// mayCluster reports whether this node can join others, or they can join it.
func (n *Node) mayCluster() bool {
	return len(n.cfg.Broker.ControllerListeners)+len(n.cfg.Broker.Peers()) > 0
}

// follow takes in a new image.
func (s *leadership) follow(img *image.Image, _ *image.Delta) {
	s.changed.Store(new(time.Now()))
	l := s.n.lifecycle
	if b, ok := img.Broker(cluster.BrokerID(s.n.cfg.Broker.NodeID)); !ok || !b.Active() || b.Epoch != l.Epoch() {
		s.rejoined.Store(false)
		l.Poke()
	}
}

func (s *leadership) Leads(tp cluster.TopicPartition) bool { return s.n.lifecycle.Leads(tp) }

func (s *leadership) Outdated(p *image.Partition) bool { return s.n.lifecycle.Outdated(p) }

func (s *leadership) Lapsed() time.Duration { return s.n.lifecycle.Lapsed() }

func (s *leadership) Hung() bool {
	return s.n.disks.Condition() == cluster.Unfit && s.n.meta.Image().Clustered()
}

func (s *leadership) Blocked(tp cluster.TopicPartition) bool {
	if !s.Hung() {
		return false
	}
	dir, ok := s.n.replicas.DirOf(tp)
	return ok && s.n.disks.Blocks(dir)
}

func (s *leadership) Confirm(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return s.n.meta.CatchUp(ctx) == nil
}

func (s *leadership) AwaitRole(tp cluster.TopicPartition) bool {
	for began := time.Now(); s.Leads(tp) && time.Since(began) < roleMax; {
		if s.n.replicas.LeadershipApplied(tp) {
			return true
		}
		if at := s.changed.Load(); at == nil || time.Since(*at) > roleMax {
			break
		}
		time.Sleep(time.Millisecond)
	}
	return false
}

// ready is the part of readiness that only a cluster has.
func (s *leadership) ready() (bool, []string) {
	self := cluster.BrokerID(s.n.cfg.Broker.NodeID)
	for replica := range s.n.replicas.All() {
		tp := replica.TopicPartition()
		sure := s.Leads(tp)
		if _, p, ok := s.n.meta.Image().Partition(tp); ok && p.Leader == self && !sure {
			return false, []string{"broker: cut off from the controller and the other replicas, which may have taken over its partitions"}
		}
	}
	return s.inSync()
}

// inSync is the part of readiness that paces a rolling restart. It ignores replicas
// that waiting would not help: those without a leader, offline, or being added.
func (s *leadership) inSync() (bool, []string) {
	if s.rejoined.Load() {
		return true, nil
	}
	img, self := s.n.meta.Image(), cluster.BrokerID(s.n.cfg.Broker.NodeID)
	behind, example := 0, ""
	for replica := range s.n.replicas.All() {
		tp := replica.TopicPartition()
		_, p, ok := img.Partition(tp)
		if ok && p.Leader != cluster.NoBroker && slices.Contains(p.Replicas, self) && !slices.Contains(p.ISR, self) &&
			!slices.Contains(p.Adding, self) && replica.Status().Offline == nil {
			behind++
			example = fmt.Sprintf("%s-%d", replica.Topic(), tp.Partition)
		}
	}
	if behind > 0 {
		return false, []string{fmt.Sprintf("replication: %d replicas are not in sync yet, such as %s", behind, example)}
	}
	s.rejoined.Store(true)
	return true, nil
}
