package lifecycle

import (
	"cmp"
	"context"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/peer"
)

const (
	// missedPingsMax is how many pings in a row a broker may miss before it counts as unreached.
	missedPingsMax = 2
	// recheckTimeout bounds the pings of UnreachableBrokers. It is below the shortest timeout of a status call.
	recheckTimeout = 300 * time.Millisecond
)

// pingBrokers pings the other unfenced brokers four times per session timeout. Replication traffic is no substitute:
// followers stop dialling a broker that leads no partitions, and would not notice that it is reachable again.
func (l *Lifecycle) pingBrokers() {
	missed := map[cluster.BrokerEpoch]int{} // by epoch, so that a restarted broker begins without misses
	for l.ctx.Err() == nil {
		round, cancel := context.WithTimeout(l.ctx, cmp.Or(l.lease.Load().session/4, l.cfg.RequestTimeout/2))
		img := l.cfg.Cluster.Image()
		var others, unreached []cluster.BrokerID
		for _, b := range img.Brokers() {
			if !b.Fenced && b.ID != l.cfg.Registration.Broker {
				others = append(others, b.ID)
			}
		}
		before := missed
		missed = map[cluster.BrokerEpoch]int{}
		for _, id := range l.failedPings(round, others) {
			b, _ := img.Broker(id)
			if missed[b.Epoch] = before[b.Epoch] + 1; missed[b.Epoch] >= missedPingsMax {
				unreached = append(unreached, id)
			}
		}
		if old := l.unreached.Swap(&unreached); old != nil && len(*old) != len(unreached) {
			l.HeartbeatNow()
		}
		<-round.Done()
		cancel()
	}
}

// failedPings pings the brokers at the same time, and returns those that have not answered when ctx ends.
func (l *Lifecycle) failedPings(ctx context.Context, ids []cluster.BrokerID) (failed []cluster.BrokerID) {
	answered := make([]bool, len(ids))
	peer.AskAll(slices.All(ids), func(i int, id cluster.BrokerID) { answered[i] = l.cfg.Ping(ctx, id) })
	for i, id := range ids {
		if !answered[i] {
			failed = append(failed, id)
		}
	}
	return failed
}

// unreachedBrokers returns the brokers that have missed the last missedPingsMax periodic pings.
func (l *Lifecycle) unreachedBrokers() []cluster.BrokerID {
	if ids := l.unreached.Load(); ids != nil {
		return *ids
	}
	return nil
}

// UnreachableBrokers returns the unfenced brokers whose inter-broker listener this broker cannot reach. The periodic
// pings notice a mended link only seconds later, so it pings the brokers that missed them once more.
func (l *Lifecycle) UnreachableBrokers(ctx context.Context) []cluster.BrokerID {
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	return l.failedPings(ctx, l.unreachedBrokers())
}
