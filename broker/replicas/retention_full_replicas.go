package replicas

import (
	"context"

	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// NoteFullReplica tells a leader that one of its replicas is on a full or low disk. Retention then visits the partition
// at once, and waits for no upload. It does not block.
func (re *Retention) NoteFullReplica(tp cluster.TopicPartition) {
	re.uploads.fullAt.Store(tp, re.uploads.now())
	re.awaitingRoom.Store(tp, struct{}{})
	chans.Signal(re.roomWanted)
}

// runForFullReplicas gives each noted partition a pass, until ctx ends. Only a leader can raise the log start, so a
// follower's disk would otherwise stay full until the next scheduled pass. It has a goroutine of its own, because a
// scheduled pass can wait for the store.
func (re *Retention) runForFullReplicas(ctx context.Context) {
	for {
		select {
		case <-re.roomWanted:
		case <-ctx.Done():
			return
		}
		for key := range re.awaitingRoom.Range {
			re.awaitingRoom.Delete(key)
			r, err := re.hosted.open(key.(cluster.TopicPartition))
			if err != nil || ctx.Err() != nil || r.p.CheckWritable() != nil {
				continue
			}
			if _, err := re.applyToReplica(ctx, r, passForReplicasDisk); err != nil {
				re.logger.Debug("retention for a replica's full disk failed", "partition", r.Key.String(), "err", err)
			}
		}
	}
}
