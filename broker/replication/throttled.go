package replication

import (
	"context"

	"strandline/broker/partition"
	"strandline/broker/replicaquota"
	"strandline/internal/cluster"
)

// A leader throttles a partition by reading none of its records, and a follower by not sending its fetch offset. In
// both cases the connection keeps serving the other partitions.

// throttleAllowance returns how many bytes of a partition the replication throttle allows now, up to maxBytes (R5). If
// it returns 0, the partition is read again when the throttle allows.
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
func (fo *follower) throttleAllowsFetch() bool {
	fo.maxBytes = int(fo.fetcher.m.cfg.PartitionBytes)
	if fo.diskFull {
		fo.maxBytes = 1 // which yields one batch (R3)
	}
	if fo.leaderMark != cluster.NoOffset && fo.position.Offset >= fo.leaderMark {
		fo.copy.Release()
		return true
	}
	fo.maxBytes, _ = fo.copy.Admit(fo.maxBytes)
	return fo.maxBytes > 0
}

// positionToSend returns the position for the next fetch. A throttled follower's first fetch omits its high watermark,
// so that the leader responds even without records and the throttle is released for other partitions at once.
func (fo *follower) positionToSend() partition.FetchPosition {
	at := fo.position
	if fo.leaderMark == cluster.NoOffset && fo.copy.Throttled() {
		at.HighWatermark = cluster.NoOffset
	}
	return at
}

// chargeThrottle charges an applied response to the follower's throttle. If a lagging follower gets an empty response,
// the leader is throttling it, so the follower keeps its own throttle's grant for the records that come later.
func (fo *follower) chargeThrottle(a *partitionResponse) {
	if a.refusal == nil {
		fo.leaderMark = a.HighWatermark
	}
	if a.needsNewPosition() || fo.position.Offset >= fo.leaderMark {
		fo.copy.Charge(len(a.Records), fo.position.Offset-a.Offset, fo.leaderMark)
	}
}
