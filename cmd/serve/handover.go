package serve

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strandline/broker/partition"
	"strandline/broker/wire"
	"strandline/metadata/cluster"
	"strandline/metadata/image"
)

// Limits of the steps of an orderly stop in a cluster. Each normally takes a few
// milliseconds. Together they leave part of closeMax for syncing the logs.
const (
	drainMax   = 100 * time.Millisecond // for followers to copy the last appends
	resignMax  = 3 * time.Second        // for the controller to move the leaders
	spreadMax  = 50 * time.Millisecond  // for the other brokers to learn of it
	pauseMax   = 500 * time.Millisecond // for which writes wait for these three
	lingerMax  = 600 * time.Millisecond // for clients to turn to the new leaders
	lingerIdle = 150 * time.Millisecond // of silence, which ends that wait
)

// turnstile counts client requests, and can hold writes back.
type turnstile struct {
	requests atomic.Uint64
	writing  atomic.Int64
	paused   atomic.Pointer[chan struct{}] // closed when the pause ends
}

// enter admits a request. If it returns true, leave must follow.
func (t *turnstile) enter(q *wire.Request) (write bool) {
	t.requests.Add(1)
	if q.Key != wire.KeyProduce && q.Key != wire.KeyOffsetCommit {
		return false
	}
	t.writing.Add(1)
	if resumed := t.paused.Load(); resumed != nil {
		t.leave()
		<-*resumed
		return false
	}
	return true
}

func (t *turnstile) leave() { t.writing.Add(-1) }

// pause holds new writes back until resume is called, for pauseMax at most.
func (t *turnstile) pause() (resume func()) {
	resumed := make(chan struct{})
	t.paused.Store(&resumed)
	resume = sync.OnceFunc(func() { close(resumed) })
	time.AfterFunc(pauseMax, resume)
	return resume
}

// awaitSilence returns once clients have stopped sending.
func (t *turnstile) awaitSilence(ctx context.Context) {
	for range lingerMax / lingerIdle {
		before := t.requests.Load()
		select {
		case <-time.After(lingerIdle):
		case <-ctx.Done():
		}
		if t.requests.Load() == before {
			return
		}
	}
}

// handOver passes this node's duties to others while it still answers clients. Writes
// pause while the leaders move. So every append reaches the next leader, and every
// later write is refused with that leader's name.
func (n *Node) handOver(ctx context.Context) {
	resume := n.turnstile.pause()
	n.drainAppends(ctx)
	err := n.resign(ctx)
	spreading, cancel := context.WithTimeout(ctx, spreadMax)
	defer cancel()
	n.meta.AwaitSpread(spreading)
	resume()
	if err != nil {
		n.cfg.Logger.Warn("stopping without handing partitions over, because no controller agreed; this is normal for the last nodes of a cluster")
		return
	}
	n.meta.HandOver(ctx)
	if slices.ContainsFunc(n.meta.Image().Brokers(), (*image.Broker).Active) {
		n.turnstile.awaitSilence(ctx)
	}
}

// drainAppends waits until the followers have all records of the partitions led here.
func (n *Node) drainAppends(ctx context.Context) {
	img := n.meta.Image()
	unreplicated := func(replica *partition.Partition) bool {
		_, p, ok := img.Partition(replica.TopicPartition())
		return ok && p.Leader == cluster.BrokerID(n.cfg.Broker.NodeID) && len(p.ISR) > 1 && replica.HighWatermark() < replica.LogEndOffset()
	}
	replicas := slices.Collect(n.replicas.All())
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < drainMax; time.Sleep(time.Millisecond) {
		if n.turnstile.writing.Load() == 0 && !slices.ContainsFunc(replicas, unreplicated) {
			return
		}
	}
}

// resign asks the controller to move the leaders away.
func (n *Node) resign(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, resignMax)
	defer cancel()
	go func() {
		defer cancel()
		n.meta.AwaitQuorumLoss(ctx)
	}()
	return n.lifecycle.Shutdown(ctx)
}
