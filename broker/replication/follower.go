package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/broker/partition"
	"strandline/broker/replicaquota"
	"strandline/internal/chans"
	"strandline/internal/cluster"
)

const (
	// optionalTierStartTimeout bounds an empty replica's attempt to start its log at the end of the remote tier. It is short
	// because the replica may be able to fetch the records from the leader instead.
	optionalTierStartTimeout = 5 * time.Second
	// requiredTierStartTimeout bounds an attempt to start from the tier when the leader lacks the records locally.
	requiredTierStartTimeout = time.Minute
)

var errNotFollowing = errors.New("the replica is offline or has another role")

// followerState says where a follower is in the fetch loop.
type followerState int8

const (
	stateBusy      followerState = iota // a job or a background goroutine is working on the follower
	stateFetchDue                       // the follower's position goes into the next request
	stateRequested                      // the follower's position has been sent to the leader
)

// follower is the fetch state of one local follower replica during one leader epoch.
type follower struct {
	replica Partition
	tp      cluster.TopicPartition
	epoch   cluster.LeaderEpoch
	fetcher *fetcher
	ctx     context.Context // ends with the role
	cancel  context.CancelFunc
	// applyLock is held while a response is applied to the replica. A follower that replaces another in the same leader epoch
	// shares the old lock, because the partition cannot use the epoch to reject the old follower's responses.
	applyLock chan struct{}

	state followerState // used only by the fetch loop

	// Only the goroutine that is working on the follower uses the fields below (R1).
	position partition.FetchPosition
	slow     bool // its last append took longer than slowAppendThreshold
	retry    retryBackoff
	// wantsBytes is true if the last bundle download failed, so the next fetch asks the leader for the records themselves.
	wantsBytes bool

	copy       replicaquota.ReplicaThrottle
	maxBytes   int            // the size limit of the next fetch
	leaderMark cluster.Offset // the high watermark in the last answer; NoOffset before the first
}

// startWithoutWaiting does the work of start, unless that could block. A goroutine for each of thousands of new followers
// would delay the process's other goroutines, Raft's heartbeats among them.
func (p *follower) startWithoutWaiting() bool {
	busy := len(p.applyLock) > 0 // the follower that p replaces is cancelled, so it applies no further response
	if busy || p.replica.ShouldRestartFromTier() || p.refreshPosition() != nil || p.position.Unsynced || !p.throttleAllowsFetch() {
		return false
	}
	p.fetcher.enqueue(p)
	return true
}

// start finds the follower's first fetch position.
func (p *follower) start() {
	p.applyLock <- struct{}{}
	if p.ctx.Err() == nil && p.replica.ShouldRestartFromTier() {
		_ = p.restartFromTier(optionalTierStartTimeout)
	}
	<-p.applyLock
	p.returnToFetchLoop(p.refreshPosition())
}

// apply changes the replica as the leader's answer demands, and finds the next position.
func (p *follower) apply(a *partitionResponse) (err error) {
	if a.referenced {
		p.resolveReferences(a)
	} else if a.needsNewPosition() {
		p.wantsBytes = false
	}
	p.applyLock <- struct{}{}
	defer func() { <-p.applyLock }()
	defer p.chargeThrottle(a)
	switch {
	case p.ctx.Err() != nil:
		err = errNotFollowing
	case a.refusal == nil && a.diverging == nil:
		if a.LogStartOffset > p.position.LogStartOffset {
			a.OnLogStart = p.onLogStart
		}
		began := time.Now()
		err = p.replica.AppendFetched(a.Fetched)
		p.slow = time.Since(began) > slowAppendThreshold
	case a.refusal == nil:
		err = p.replica.TruncateToLeader(p.epoch, *a.diverging)
	case errors.Is(a.refusal, kerr.OffsetOutOfRange):
		err = p.replica.RestartAtLogStart(p.epoch, a.LogStartOffset)
	case errors.Is(a.refusal, kerr.OffsetMovedToTieredStorage):
		err = p.restartFromTier(requiredTierStartTimeout)
	default:
		err = fmt.Errorf("the leader answered %w", a.refusal)
	}
	if err != nil {
		return err
	}
	before := p.position
	if err := p.refreshPosition(); err != nil {
		return err
	}
	if a.needsNewPosition() && p.position == before {
		return fmt.Errorf("the leader's answer left the replica at offset %d", before.Offset)
	}
	if a.needsNewPosition() {
		p.retry = retryBackoff{}
	}
	return nil
}

// onLogStart is partition.Fetched.OnLogStart. After a failure it sends the old position again, so that even an idle
// leader repeats its log start offset.
func (p *follower) onLogStart(err error) {
	f := p.fetcher
	if err == nil {
		f.resendPosition(p)
		return
	}
	f.m.metrics.partitionErrors.Inc()
	time.AfterFunc(f.m.cfg.Backoff, func() { f.resendPosition(p) })
}

// needsNewPosition reports whether the leader omits this partition until the follower sends a new fetch offset (R2). It ignores
// unresolved bundle references, after which a follower always sends a new offset.
func (a *partitionResponse) needsNewPosition() bool {
	return len(a.Records) > 0 || a.refusal != nil || a.diverging != nil
}

func (p *follower) refreshPosition() error {
	position, ok := p.replica.FetchPosition()
	if !ok || position.LeaderEpoch != p.epoch {
		return errNotFollowing
	}
	p.position = position
	return nil
}

func (p *follower) restartFromTier(limit time.Duration) error {
	slots := p.fetcher.m.tierSlots
	ctx, cancel := context.WithTimeout(p.ctx, limit)
	defer cancel()
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
		return p.replica.RestartFromTier(ctx, p.epoch)
	case <-ctx.Done():
		return fmt.Errorf("waiting for the object store: %w", ctx.Err())
	}
}

// returnToFetchLoop waits for any retry back-off, sync or throttle, and then queues the follower for its next fetch. err is the
// result of the follower's last step. It runs in a background goroutine.
func (p *follower) returnToFetchLoop(err error) {
	for p.ctx.Err() == nil {
		switch {
		case err != nil:
			p.backOff(err)
			err = p.refreshPosition()
		case p.position.Unsynced:
			if err = p.replica.AwaitSynced(p.ctx); err == nil {
				err = p.refreshPosition()
			}
		case p.throttleAllowsFetch():
			p.fetcher.enqueue(p)
			return
		default:
			_, _ = p.copy.Await(p.ctx, int(p.fetcher.m.cfg.PartitionBytes))
		}
	}
	p.copy.Release()
}

func (p *follower) backOff(cause error) {
	f := p.fetcher
	f.m.metrics.partitionErrors.Inc()
	f.m.metrics.failing.Inc()
	defer f.m.metrics.failing.Dec()
	if p.retry.worthLogging() && f.m.warnings.Allow("partition", repeatWarningEvery) {
		f.m.cfg.Logger.Warn("a replica cannot follow its leader and keeps trying; `strandline cluster status` lists all that are behind",
			"topic", p.replica.Topic(), "partition", p.tp.Partition, "leader", f.source.Node, "error", cause)
	}
	chans.Sleep(p.ctx, p.retry.next(f.m.cfg.Backoff))
}
