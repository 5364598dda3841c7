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
	// optionalTierStartTimeout bounds an empty replica's attempt to start its log at the end of the remote tier. It is
	// short because the replica may be able to fetch the records from the leader instead.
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
	// applyLock is held while a response is applied to the replica. A follower that replaces another in the same leader
	// epoch shares the old lock, because the partition cannot use the epoch to reject the old follower's responses.
	applyLock chan struct{}

	// Only the fetch loop uses these four fields.
	state      followerState
	held       heldPosition
	renewalDue bool      // resendPosition was called since the position was last sent
	waiting    *applyJob // an answer that arrived while the follower was busy

	// Only the goroutine that is working on the follower uses the fields below (R1).
	position partition.FetchPosition
	slow     bool // its last append took longer than slowAppendThreshold
	retry    retryBackoff
	// wantsBytes is true if the last bundle download failed, so the next fetch asks the leader for the records
	// themselves.
	wantsBytes bool
	// diskFull is true if the last fetched records found no space. They must be fetched again, so the next fetch asks
	// for only one batch.
	diskFull bool

	copy       replicaquota.ReplicaThrottle
	maxBytes   int            // the size limit of the next fetch
	leaderMark cluster.Offset // the high watermark in the last answer; NoOffset before the first
}

func (fo *follower) leader() cluster.BrokerID { return fo.fetcher.set.source.Node }

// startWithoutWaiting does the work of start, unless that could block. A goroutine for each of thousands of new
// followers would delay the process's other goroutines, Raft's heartbeats among them.
func (fo *follower) startWithoutWaiting() bool {
	busy := len(fo.applyLock) > 0 // the follower that fo replaces is cancelled, so it applies no further response
	if busy || fo.replica.ShouldRestartFromTier() || fo.refreshPosition() != nil || fo.position.Unsynced ||
		!fo.throttleAllowsFetch() {
		return false
	}
	fo.fetcher.enqueue(fo)
	return true
}

// start finds the follower's first fetch position.
func (fo *follower) start() {
	fo.applyLock <- struct{}{}
	if fo.ctx.Err() == nil && fo.replica.ShouldRestartFromTier() {
		_ = fo.restartFromTier(optionalTierStartTimeout)
	}
	<-fo.applyLock
	fo.returnToFetchLoop(fo.refreshPosition())
}

// apply changes the replica as the leader's answer demands, and finds the next position.
func (fo *follower) apply(a *partitionResponse) (err error) {
	if a.referenced {
		fo.resolveReferences(a)
	} else if a.needsNewPosition() {
		fo.wantsBytes = false
	}
	fo.applyLock <- struct{}{}
	defer func() { <-fo.applyLock }()
	defer fo.chargeThrottle(a)
	switch {
	case fo.ctx.Err() != nil:
		err = errNotFollowing
	case a.refusal == nil && a.diverging == nil:
		if a.LogStartOffset > fo.position.LogStartOffset {
			a.OnLogStart = fo.onLogStart
		}
		began := time.Now()
		err = fo.replica.AppendFetched(a.Fetched)
		fo.slow = time.Since(began) > slowAppendThreshold
		if len(a.Records) > 0 {
			fo.diskFull = errors.Is(err, partition.ErrDiskFull)
		}
	case a.refusal == nil:
		err = fo.replica.TruncateToLeader(fo.epoch, *a.diverging)
	case errors.Is(a.refusal, kerr.OffsetOutOfRange):
		err = fo.replica.RestartAtLogStart(fo.epoch, a.LogStartOffset)
	case errors.Is(a.refusal, kerr.OffsetMovedToTieredStorage):
		err = fo.skipTieredRecords()
	default:
		err = fmt.Errorf("the leader answered %w", a.refusal)
	}
	if err != nil {
		return err
	}
	before := fo.position
	if err := fo.refreshPosition(); err != nil {
		return err
	}
	if a.needsNewPosition() && fo.position == before {
		return fmt.Errorf("the leader's answer left the replica at offset %d", before.Offset)
	}
	if a.needsNewPosition() {
		fo.retry = retryBackoff{}
	}
	return nil
}

// onLogStart is partition.Fetched.OnLogStart. After a failure it sends the old position again, so that even an idle
// leader repeats its log start offset.
func (fo *follower) onLogStart(err error) {
	f := fo.fetcher
	if err == nil {
		f.resendPosition(fo)
		return
	}
	f.m.metrics.partitionErrors.Inc()
	time.AfterFunc(f.m.cfg.Backoff, func() { f.resendPosition(fo) })
}

// needsNewPosition reports whether the leader omits this partition until the follower sends a new fetch offset (R2). It
// ignores unresolved bundle references, after which a follower always sends a new offset.
func (p *partitionResponse) needsNewPosition() bool {
	return len(p.Records) > 0 || p.refusal != nil || p.diverging != nil
}

func (fo *follower) refreshPosition() error {
	position, ok := fo.replica.FetchPosition()
	if !ok || position.LeaderEpoch != fo.epoch {
		return errNotFollowing
	}
	fo.position = position
	return nil
}

func (fo *follower) restartFromTier(limit time.Duration) error {
	slots := fo.fetcher.m.tierSlots
	ctx, cancel := context.WithTimeout(fo.ctx, limit)
	defer cancel()
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
		return fo.replica.RestartFromTier(ctx, fo.epoch)
	case <-ctx.Done():
		return fmt.Errorf("waiting for the object store: %w", ctx.Err())
	}
}

// returnToFetchLoop waits for any retry back-off, sync or throttle, and then hands the follower to the fetch loop.
// err is the result of the follower's last step. It runs in a background goroutine.
func (fo *follower) returnToFetchLoop(err error) {
	for fo.ctx.Err() == nil {
		switch {
		case err != nil:
			if errors.Is(err, partition.ErrCorruptBatch) {
				fo.reportBadBatch()
			}
			fo.backOff(err)
			if err = fo.refreshPosition(); err == nil {
				fo.fetcher.resendPosition(fo) // the leader still holds the position if the failed answer had only offsets
			}
		case fo.position.Unsynced:
			if err = fo.replica.AwaitSynced(fo.ctx); err == nil {
				err = fo.refreshPosition()
			}
		case fo.throttleAllowsFetch():
			fo.fetcher.enqueue(fo)
			return
		default:
			_, _ = fo.copy.Await(fo.ctx, int(fo.fetcher.m.cfg.PartitionBytes))
		}
	}
	fo.copy.Release()
}

func (fo *follower) backOff(cause error) {
	f := fo.fetcher
	f.m.metrics.partitionErrors.Inc()
	f.m.metrics.failing.Inc()
	defer f.m.metrics.failing.Dec()
	if fo.retry.worthLogging() && f.m.warnings.Allow("partition", repeatWarningEvery) {
		f.m.cfg.Logger.Warn(
			"a replica cannot follow its leader and keeps trying; `strandline cluster status` lists all that are behind",
			"topic", fo.replica.Topic(), "partition", fo.tp.Partition, "leader", fo.leader(), "error", cause)
	}
	chans.Sleep(fo.ctx, fo.retry.next(f.m.cfg.Backoff))
}
