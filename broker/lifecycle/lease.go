package lifecycle

import (
	"context"
	"maps"
	"slices"
	"time"

	"strandline/metadata/cluster"
	"strandline/metadata/image"
)

// lease says how long the controller cannot have replaced this broker unnoticed (F4).
// It is immutable.
type lease struct {
	session time.Duration
	until   time.Time
	// harmless holds, after until, how long each other broker cannot have taken over.
	harmless map[cluster.BrokerID]time.Time
}

// witnessed returns the lease with the outcome of Cluster.Witnesses, asked at a time.
// A future controller grants at least half a session. A broker that went down while
// it could have led is no witness, because it may have accepted records.
func (s lease) witnessed(asked time.Time, vouching []cluster.BrokerID, down map[cluster.BrokerID]time.Time) *lease {
	next := map[cluster.BrokerID]time.Time{}
	maps.Copy(next, s.harmless)
	for _, id := range vouching {
		next[id] = asked.Add(s.session / 2)
	}
	for id, since := range down {
		if since.Before(s.until) || since.Before(s.harmless[id]) {
			next[id] = asked.Add(s.session / 2)
		}
	}
	s.harmless = next
	return &s
}

// covers reports whether p can have no other leader than the image shows.
func (s lease) covers(img *image.Image, p *image.Partition, now time.Time) bool {
	return now.Before(s.until) || !slices.ContainsFunc(p.Replicas, func(id cluster.BrokerID) bool {
		b, ok := img.Broker(id)
		electable := ok && !b.Fenced || slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id)
		return id != p.Leader && electable && !now.Before(s.harmless[id])
	})
}

// Leads reports whether this broker leads a partition and can still be sure of it.
// It takes no lock and does not allocate.
func (l *Lifecycle) Leads(tp cluster.TopicPartition) bool {
	s := l.lease.Load() // before the image, which is then at least as new
	img := l.cfg.Cluster.Image()
	_, p, ok := img.Partition(tp)
	return ok && p.Leader == l.cfg.Registration.Broker && s.covers(img, p, time.Now())
}

// keepWitnesses asks the other nodes while heartbeats go unanswered.
func (l *Lifecycle) keepWitnesses() {
	next := time.Now()
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-time.After(time.Until(next)):
		}
		s, asked := l.lease.Load(), time.Now()
		if s.session == 0 { // no heartbeat was answered yet
			next = asked.Add(l.cfg.HeartbeatEvery)
			continue
		}
		if next = s.until.Add(-s.session / 2); asked.Before(next) {
			continue
		}
		next = asked.Add(s.session / 8)
		ctx, cancel := context.WithDeadline(l.ctx, next)
		vouching, down := l.cfg.Cluster.Witnesses(ctx)
		cancel()
		l.lease.CompareAndSwap(s, s.witnessed(asked, vouching, down))
	}
}
