package replication

import (
	"context"

	"strandline/broker/partition"
	"strandline/broker/replicaquota"
	"strandline/internal/cluster"
)

// A leader throttles a partition by reading none of its records, and a follower by not sending its fetch offset. In both cases
// the connection keeps serving the other partitions.

// throttleAllowance returns how many bytes of a partition the replication throttle allows now, up to maxBytes (R5). If it
// returns 0, the partition is read again when the throttle allows.
func (s *session) throttleAllowance(p *sessionPartition, maxBytes int) int {
	bytes, wait := max(maxBytes, 1), replicaquota.Wait{}
	if p.read.Offset < p.replica.HighWatermark() {
		bytes, wait = p.copy.Admit(maxBytes)
	} else {
		p.copy.Release()
	}
	s.rereadAfter(p, wait)
	return bytes
}

// rereadAfter reads a partition again once a throttle wait ends. It cancels the partition's previous wait.
func (s *session) rereadAfter(p *sessionPartition, wait replicaquota.Wait) {
	if wait == p.wait {
		return
	}
	if p.unwatch != nil {
		p.unwatch()
	}
	p.wait, p.unwatch = wait, nil
	if wait == (replicaquota.Wait{}) {
		return
	}
	ctx, cancel := context.WithCancel(s.link.ctx)
	p.unwatch = cancel
	s.m.wg.Go(func() {
		if wait.Sleep(ctx) == nil {
			s.reread(p.tp)
		}
	})
}

// throttleAllowsFetch reports whether the follower's position may be sent now (R5), and sets maxBytes.
func (p *follower) throttleAllowsFetch() bool {
	p.maxBytes = int(p.fetcher.m.cfg.PartitionBytes)
	if p.leaderMark != cluster.NoOffset && p.position.Offset >= p.leaderMark {
		p.copy.Release()
		return true
	}
	p.maxBytes, _ = p.copy.Admit(p.maxBytes)
	return p.maxBytes > 0
}

// positionToSend returns the position for the next fetch. A throttled follower's first fetch omits its high watermark, so that
// the leader responds even without records and the throttle is released for other partitions at once.
func (p *follower) positionToSend() partition.FetchPosition {
	at := p.position
	if p.leaderMark == cluster.NoOffset && p.copy.Throttled() {
		at.HighWatermark = cluster.NoOffset
	}
	return at
}

// chargeThrottle charges an applied response to the follower's throttle. If a lagging follower gets an empty response, the
// leader is throttling it, so the follower keeps its own throttle's grant for the records that come later.
func (p *follower) chargeThrottle(a *partitionResponse) {
	if a.refusal == nil {
		p.leaderMark = a.HighWatermark
	}
	if a.needsNewPosition() || p.position.Offset >= p.leaderMark {
		p.copy.Charge(len(a.Records), p.position.Offset-a.Offset, p.leaderMark)
	}
}
