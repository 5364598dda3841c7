package lifecycle

import (
	"context"
	"slices"
	"time"

	"strandline/broker/partition"
	"strandline/metadata/image"
)

// Timeouts for the steps of a controlled shutdown in a cluster. Each step normally takes a few milliseconds. Their sum
// leaves part of the shutdown time for syncing the logs.
const (
	drainTimeout        = 100 * time.Millisecond // for followers to copy the last appends
	resignTimeout       = 3 * time.Second        // for the controller to move the leaders
	propagationTimeout  = 50 * time.Millisecond  // for the other brokers to learn the new leaders
	writePauseMax       = 500 * time.Millisecond // the longest that writes are held back during a handover
	clientDrainTimeout  = 600 * time.Millisecond // for clients to turn to the new leaders
	clientIdleThreshold = 150 * time.Millisecond // this long without a request ends the wait for clients
)

// HandOver transfers this node's leaderships to other nodes before a shutdown, while it still serves clients.
func HandOver(ctx context.Context, cfg HandoverConfig, t *WriteGate, lease Lease) {
	var err error
	if lease.ControllerPausesLeaders() {
		err = resignLeaderships(ctx, cfg, lease)
	} else {
		err = resignBehindGate(ctx, cfg, t, lease)
	}
	if err != nil {
		cfg.Logger.Warn(
			"stopping without handing partitions over, because no controller agreed; this is normal for the last nodes of a cluster",
		)
		return
	}
	cfg.Metadata.HandOver(ctx)
	if slices.ContainsFunc(cfg.Metadata.Image().Brokers(), (*image.Broker).Active) {
		t.awaitClientsIdle(ctx)
	}
}

// resignBehindGate is resignLeaderships under a controller of release 0.14, which elects without asking the leaders to
// pause. It holds all writes back meanwhile, so that every accepted append reaches the new leader, and every later write
// is rejected with an error that names the new leader.
func resignBehindGate(ctx context.Context, cfg HandoverConfig, t *WriteGate, lease Lease) error {
	resume := t.pause()
	defer resume()
	drainAppends(ctx, cfg, t)
	err := resignLeaderships(ctx, cfg, lease)
	spreading, cancel := context.WithTimeout(ctx, propagationTimeout)
	defer cancel()
	cfg.Metadata.AwaitImagePropagation(spreading)
	return err
}

// drainAppends waits until the followers have all records of the partitions led here.
func drainAppends(ctx context.Context, cfg HandoverConfig, t *WriteGate) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	t.awaitWrites(ctx)
	img, w := cfg.Metadata.Image(), partition.NewWaiter()
	for replica := range cfg.Replicas {
		behind := func() bool { return replica.HighWatermark() < replica.LogEndOffset() && ctx.Err() == nil }
		if _, p, ok := img.Partition(replica.TopicPartition()); !ok || p.Leader != cfg.Self || len(p.ISR) < 2 || !behind() {
			continue
		}
		replica.AddWaiter(w)
		for behind() {
			select {
			case <-w.C:
			case <-ctx.Done():
			}
		}
		replica.RemoveWaiter(w)
	}
}

// resignLeaderships asks the controller to move the leaders away.
func resignLeaderships(ctx context.Context, cfg HandoverConfig, lease Lease) error {
	ctx, cancel := context.WithTimeout(ctx, resignTimeout)
	defer cancel()
	go func() {
		defer cancel()
		cfg.Metadata.AwaitQuorumLoss(ctx)
	}()
	return lease.Shutdown(ctx)
}
