package produce

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/admin/output"
	ops "strandline/admin/produce"
)

// partitioner keeps a record's partition, and calls refuse if the topic lacks it. It places a record without one as the
// client library does, but with the hash of --partitioner.
type partitioner struct {
	kgo.TopicBackupPartitioner // ForTopic sets it

	flags  *produceFlags
	refuse func(error)
}

func (p partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	hash, _ := ops.HashNamed(p.flags.partitioner) // Java's, without a name
	usual := kgo.UniformBytesPartitioner(64<<10, true, true, hash.Partition)
	p.TopicBackupPartitioner = usual.ForTopic(topic).(kgo.TopicBackupPartitioner)
	return p
}

func (p partitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition >= 0 || p.TopicBackupPartitioner.RequiresConsistency(r)
}

func (p partitioner) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if r.Partition < 0 {
		return p.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
	}
	p.flags.partitionCount.Store(int64(n))
	if err := p.flags.checkPartition(r); err != nil {
		p.refuse(err)
	}
	return int(r.Partition)
}

// checkPartition returns an error if the topic is known to lack the record's partition.
func (p *produceFlags) checkPartition(r *kgo.Record) error {
	n := p.partitionCount.Load()
	if n == 0 || int64(r.Partition) < n {
		return nil
	}
	return client.KafkaErrorf(
		kerr.UnknownTopicOrPartition,
		"line %d is for partition %d, but topic %s has %s; `strandline topic alter %[3]s --partitions N` adds more, and --by-key ignores the partitions",
		lineOf(r).number,
		r.Partition,
		r.Topic,
		output.Pluralize(n, "partition"),
	)
}
