package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/budget"
	"strandline/broker/partition"
	"strandline/broker/wire"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/image"
)

// No error code makes every client wait for a full disk: by default kafka-python
// 2.0 never retries, and sarama retries for 0.3 s. So the broker holds the batch
// for most of the request's timeout and appends it when there is room. Only then
// does it answer NOT_ENOUGH_REPLICAS, which every client knows as retriable and
// as "nothing was written".
const (
	// diskFullHoldMax bounds a batch's wait for disk space. Most clients drop a silent connection after 30 s.
	diskFullHoldMax = 25 * time.Second
	// diskFullRetryInterval is how often batches that wait for disk space are retried.
	diskFullRetryInterval = 50 * time.Millisecond
	// diskFullRefusalWindow is the period after a disk-full refusal in which a connection refuses further batches instead
	// of holding them. Those batches were sent before the client saw the refusal, and must not overtake its retry. The
	// period is shorter than the clients' retry back-off.
	diskFullRefusalWindow = 50 * time.Millisecond
	// diskFullQueueBytesMax is how many bytes may wait for disk space before their connection stops reading.
	diskFullQueueBytesMax = 4 << 20
	// diskFullQueueBytesMin replaces that limit while such batches have used up their share of Conn.Budget.
	diskFullQueueBytesMin = 64 << 10
)

// diskFullWaitLimit is how long a batch may wait for disk space. A sixth of the timeout is left for the response.
func diskFullWaitLimit(timeout time.Duration) time.Duration {
	return min(timeout-timeout/6, diskFullHoldMax)
}

// isDiskFullError reports whether an append failed because the disk is full.
func isDiskFullError(err error) bool {
	return errors.Is(err, partition.ErrDiskFull) || disk.IsNoSpace(err)
}

// batchAwaitingDiskSpace is the records for one partition that wait for disk space.
type batchAwaitingDiskSpace struct {
	produce *produceState
	at      partitionAck // the batch's position in the response
	topic   *image.Topic
	records []byte // a copy, because the request's buffer is released
	cause   error
}

func (b *batchAwaitingDiskSpace) result() *kmsg.ProduceResponseTopicPartition {
	return b.produce.partitionResult(b.at)
}

// queueForDiskSpace queues the batches that found the disk full, to retry them later.
func (p *produceState) queueForDiskSpace(held []batchAwaitingDiskSpace, wait memoryWait) {
	if len(held) == 0 {
		return
	}
	left := diskFullWaitLimit(p.timeout()) - wait.waited
	p.holding, p.holdUntil = true, time.Now().Add(left)
	p.call.holds.add(p, held, wait.behindRefusal)
	if wait.waited > 0 && left <= 0 { // Admit has not counted on these batches being held
		p.call.holds.refuseAll()
	}
}

// diskFullQueue holds a connection's batches that wait for disk space, in arrival order. While a request has a batch in
// the queue, mu guards that request's response and pendingAcks.
type diskFullQueue struct {
	mu      disk.Mutex
	h       *Handler
	batches []batchAwaitingDiskSpace
	resume  time.Time     // until then, batches that find the disk full are refused at once
	emptied chan struct{} // closed when no batch is left; nil while there is none

	bytes  int            // of batches
	budget *budget.Budget // may be nil
	lease  budget.Lease
}

// watch returns a channel that is closed once the queue is empty, or nil if it is empty now. It also returns the end of
// the last diskFullRefusalWindow.
func (q *diskFullQueue) watch() (emptied <-chan struct{}, refusesUntil time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.emptied, q.resume
}

// countBytesLocked must follow each change of the batches.
func (q *diskFullQueue) countBytesLocked() {
	q.bytes = 0
	for i := range q.batches {
		q.bytes += len(q.batches[i].records)
	}
	if q.budget != nil {
		q.budget.Set(&q.lease, budget.FullDisk, q.bytes)
	}
}

func (q *diskFullQueue) isOverLimitLocked() bool {
	if q.bytes < diskFullQueueBytesMin {
		return false
	}
	return q.bytes >= diskFullQueueBytesMax || (q.budget != nil && q.budget.Exhausted(budget.FullDisk))
}

// waitWhileOverLimit blocks the connection's reader while too many bytes wait for disk space.
// Further records then wait in the client's memory instead of the broker's.
func (q *diskFullQueue) waitWhileOverLimit(ctx context.Context) error {
	q.mu.Lock()
	over, emptied := q.isOverLimitLocked(), q.emptied
	q.mu.Unlock()
	if !over {
		return nil
	}
	select {
	case <-emptied:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (q *diskFullQueue) clearLocked() {
	if q.emptied != nil {
		close(q.emptied)
	}
	q.batches, q.emptied = nil, nil
	q.countBytesLocked()
}

// add queues batches to wait for disk space, or refuses them within diskFullRefusalWindow of a refusal.
func (q *diskFullQueue) add(p *produceState, batches []batchAwaitingDiskSpace, behindRefusal bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.h, q.budget = p.h, p.call.Budget
	q.batches = append(q.batches, batches...)
	q.countBytesLocked()
	if q.emptied == nil {
		q.emptied = make(chan struct{})
	}
	for i := range batches {
		q.h.cfg.Refusals.countDiskFull(batches[i].cause)
	}
	if behindRefusal || time.Now().Before(q.resume) {
		q.refuseAllLocked()
	}
}

// retryAppends appends the batches for which there is disk space now. It returns the partitions
// that still have held batches, with the cause: later batches must queue behind those.
func (q *diskFullQueue) retryAppends() map[cluster.TopicPartition]error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.batches) == 0 {
		return nil
	}
	blocked := map[cluster.TopicPartition]error{}
	q.batches = slices.DeleteFunc(q.batches, func(b batchAwaitingDiskSpace) bool {
		tp := cluster.TopicPartition{Topic: b.topic.ID, Partition: b.result().Partition}
		if blocked[tp] != nil {
			return false
		}
		if b.at.ack, blocked[tp] = q.h.appendToPartition(b.produce, b.topic, b.records, b.at); b.at.ack != nil {
			b.produce.pendingAcks = append(b.produce.pendingAcks, b.at)
		}
		b.produce.noteIfRefused(b.at, b.records)
		return blocked[tp] == nil
	})
	if len(q.batches) == 0 {
		q.clearLocked()
	} else {
		q.countBytesLocked()
	}
	return blocked
}

// hasBatchOf reports whether a batch of p is waiting for disk space. p must be the connection's oldest unanswered
// request.
func (q *diskFullQueue) hasBatchOf(p *produceState) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.batches) > 0 && q.batches[0].produce == p
}

// refuseAll fails every batch that waits for disk space. Failing only some would let the rest be appended ahead of the
// client's retries.
func (q *diskFullQueue) refuseAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.batches) > 0 {
		q.resume = time.Now().Add(diskFullRefusalWindow)
		q.refuseAllLocked()
	}
}

func (q *diskFullQueue) refuseAllLocked() {
	for i := range q.batches {
		b := &q.batches[i]
		b.result().ErrorCode, b.result().ErrorMessage = codeNotEnoughReplicas, new(b.cause.Error())
		b.produce.noteIfRefused(b.at, b.records)
	}
	q.clearLocked()
}

// awaitDiskSpace returns when all held batches of p are appended or refused.
func (p *produceState) awaitDiskSpace(ctx context.Context) {
	q := &p.call.holds
	giveUp := time.NewTimer(time.Until(p.holdUntil))
	defer giveUp.Stop()
	tick := time.NewTicker(diskFullRetryInterval)
	defer tick.Stop()
	for q.hasBatchOf(p) {
		select {
		case <-tick.C:
			q.retryAppends()
			continue
		case <-giveUp.C:
		case <-p.call.Draining:
		case <-ctx.Done():
		}
		q.refuseAll()
	}
}

// RequestArrived is called before a new request waits for the connection's earlier requests. If the request can free
// disk space, RequestArrived fails all batches that are waiting for disk space, so that they do not block it.
func (c *Conn) RequestArrived(apiKey int16) {
	if FreesDiskSpace(apiKey) {
		c.holds.refuseAll()
	}
}

// FreesDiskSpace reports whether requests of an API can make room on a full disk.
func FreesDiskSpace(apiKey int16) bool {
	switch apiKey {
	case wire.KeyDeleteRecords, wire.KeyDeleteTopics, wire.KeyAlterConfigs, wire.KeyIncrementalAlterConfigs,
		wire.KeyAlterReplicaLogDirs:
		return true
	}
	return false
}
