package fetcher

import (
	"cmp"
	"context"
	"errors"

	"strandline/broker/partition"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// leaderLog is a mirror partition during one leadership. See partition.MirrorWriter and partition.Partition.
type leaderLog interface {
	Err() error
	Ready() error
	Append(records []byte) (bytes int, err error)
	FollowLogStart(ctx context.Context, sourceStart cluster.Offset) (skipped int64, err error)
	LogStartConfirmed() bool
	LastBatch(ctx context.Context) (recordbatch.Batch, error)
	ReadBatches(ctx context.Context, from cluster.Offset, maxBytes int) ([]byte, error)
	OpenTxns() []producerstate.OpenTxn

	Leading() (cluster.LeaderEpoch, bool)
	LogStartOffset() cluster.Offset
	LocalLogStartOffset() cluster.Offset
	// Floor is the end of the rewritten objects. Every erased record lies below it.
	Floor() cluster.Offset
	HighWatermark() cluster.Offset
	LogEndOffset() cluster.Offset
	Settings() config.Topic
}

// replicaLog is the leaderLog of a hosted replica.
type replicaLog struct {
	*partition.MirrorWriter
	*partition.Partition
	fetchers *Fetchers
}

// Ready adds the followers' disks to what the leader knows itself. A full follower comes before a backlog, which it
// causes.
func (l replicaLog) Ready() error {
	err := l.MirrorWriter.Ready()
	switch {
	case errors.Is(err, partition.ErrDiskFull):
		return noRoomError{l.fetchers.cfg.Self}
	case err != nil && !errors.Is(err, partition.ErrMirrorBacklog):
		return err
	}
	return cmp.Or(l.fetchers.checkFollowersHaveRoom(l.TopicPartition()), err)
}

func (l replicaLog) Append(records []byte) (int, error) { return l.MirrorWriter.Append(records) }

func (l replicaLog) Floor() cluster.Offset {
	sum, _ := l.fetchers.cfg.Metadata.Catalog().Summary(l.TopicPartition())
	return sum.Floor
}

func (l replicaLog) OpenTxns() []producerstate.OpenTxn {
	if count, _ := l.Partition.OpenTxns(); count == 0 {
		return nil // without waiting for a running append
	}
	return l.MirrorWriter.OpenTxns()
}
