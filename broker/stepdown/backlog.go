package stepdown

import (
	"context"
	"slices"
	"sync"
	"time"

	"strandline/internal/cluster"
)

const (
	backlogAfter = 200 * time.Millisecond // followers that need longer have a backlog
	pingMax      = 300 * time.Millisecond // a follower that takes longer to answer is silent
)

// AwaitBacklog lets healthy followers catch up before a stop (H5). It returns once each partition that is led here has a
// follower in the ISR with its records, or only silent ones, or ctx ends. If that takes long, it pauses all of these
// partitions, because they share the disks and links. The caller must call resume, after the leaders have moved.
//
// A ping tells a busy follower from a frozen one. Its offsets would not: one fetch of a backlog can take over a second.
func (l *Leaders) AwaitBacklog(ctx context.Context) (resume func()) {
	behind := l.awaitCopies(ctx, l.ledHere())
	awaited := l.answering(ctx, l.followersOf(behind))
	behind = l.stillCopying(behind, awaited)
	if len(behind) == 0 || ctx.Err() != nil {
		return func() {}
	}
	l.cfg.Logger.Info("writes are paused until the leaders have moved, so that followers can copy a backlog",
		"partitions_behind", len(behind), "followers", awaited)
	paused := pauseAll(l.ledHere())
	resume = func() { endAll(paused) }
	behind = l.awaitCopies(ctx, paused) // with the records that came before the pause
	for len(behind) > 0 && ctx.Err() == nil {
		alive := l.answering(ctx, append(l.followersOf(behind), awaited...))
		behind = l.stillCopying(behind, alive)
		// A ping that ctx has cut short proves nothing.
		if len(behind) == 0 && !overlap(awaited, alive) && ctx.Err() == nil {
			l.cfg.Logger.Info("writes go on, because the followers with a backlog no longer answer", "followers", awaited)
			resume()
		}
		behind = l.awaitCopies(ctx, behind)
	}
	return resume
}

// ledHere returns the open replicas that the image names as leaders.
func (l *Leaders) ledHere() (leaders []*leader) {
	for topic := range l.cfg.Metadata.Image().Topics() {
		for n, p := range topic.Partitions {
			if p.Leader != l.cfg.Self {
				continue
			}
			e := &leader{target: cluster.NoOffset}
			e.Partition = cluster.TopicPartition{Topic: topic.ID, Partition: int32(n)}
			e.LeaderEpoch = p.LeaderEpoch
			e.SameLeaderEpochs = p.SameLeaderEpochs
			if e.replica, _ = l.cfg.Replica(e.Partition); e.replica != nil {
				leaders = append(leaders, e)
			}
		}
	}
	return leaders
}

// awaitCopies returns the leaders whose followers still lack records after backlogAfter.
func (l *Leaders) awaitCopies(ctx context.Context, leaders []*leader) []*leader {
	ctx, cancel := context.WithTimeout(ctx, backlogAfter)
	defer cancel()
	return poll(ctx, leaders, func(e *leader) bool { return len(l.laggingFollowers(e)) == 0 })
}

// laggingFollowers returns the followers in the ISR, unless one of them has what the log had at the first call. The
// present end would not do: under steady writes, a follower never quite has it.
func (l *Leaders) laggingFollowers(e *leader) []cluster.BrokerID {
	_, p, ok := l.cfg.Metadata.Image().Partition(e.Partition)
	if !ok {
		return nil
	}
	progress := e.replica.Progress(cluster.TenureUpTo(p.LeaderEpoch, p.SameLeaderEpochs))
	if !progress.Leading {
		return nil
	}
	if e.target == cluster.NoOffset {
		e.target = progress.End
	}
	// The high watermark speaks for followers that have yet to fetch from this leader.
	if e.replica.HighWatermark() >= e.target || progress.Furthest(p.ISR...) >= e.target {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.ISR), func(id cluster.BrokerID) bool { return id == l.cfg.Self })
}

func (l *Leaders) followersOf(behind []*leader) (followers []cluster.BrokerID) {
	for _, e := range behind {
		followers = append(followers, l.laggingFollowers(e)...)
	}
	return followers
}

// stillCopying returns the leaders that have one of the given brokers among their lagging followers.
func (l *Leaders) stillCopying(behind []*leader, alive []cluster.BrokerID) []*leader {
	return slices.DeleteFunc(behind, func(e *leader) bool { return !overlap(l.laggingFollowers(e), alive) })
}

// answering pings each of the brokers once, and returns those that answer within pingMax.
func (l *Leaders) answering(ctx context.Context, brokers []cluster.BrokerID) (alive []cluster.BrokerID) {
	ctx, cancel := context.WithTimeout(ctx, pingMax)
	defer cancel()
	brokers = slices.Compact(slices.Sorted(slices.Values(brokers)))
	answered := make([]bool, len(brokers))
	var pings sync.WaitGroup
	for i, id := range brokers {
		pings.Go(func() { answered[i] = l.cfg.Ping(ctx, id) })
	}
	pings.Wait()
	for i, id := range brokers {
		if answered[i] {
			alive = append(alive, id)
		}
	}
	return alive
}

func overlap(a, b []cluster.BrokerID) bool {
	return slices.ContainsFunc(a, func(id cluster.BrokerID) bool { return slices.Contains(b, id) })
}
