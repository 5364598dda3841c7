package api

import (
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/producerstate"
)

const (
	// batchesBehindMax is how many batches an idempotent producer can have in flight behind one that is refused.
	batchesBehindMax = producerstate.RecentBatchesPerProducer - 1
	// refusalGapsMax bounds the partitions that a refusalGaps tracks.
	refusalGapsMax = 1024
)

// refusalGaps tracks the gaps that retriable refusals have left in the sequence numbers of a connection's producer.
//
// If the cause of a refusal ends at once, the batches behind the refused one are out of order. Apache Kafka answers
// OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka then starts a new epoch, and sends the unacknowledged batches of all
// partitions again under new sequence numbers. Those that a log already has are stored twice. After a retriable error
// it keeps its epoch.
//
// It has its own lock, because deferred responses use it too. The zero value is empty.
type refusalGaps struct {
	mu     sync.Mutex
	behind map[producedPartition]int // how many more batches may have been sent behind the refused one
}

// producedPartition is a partition as a Produce response names it.
type producedPartition struct {
	topic     string
	topicID   [16]byte
	partition int32
}

// producedPartitionOf copies the topic's name, which may point into the request's buffer.
func producedPartitionOf(t *kmsg.ProduceResponseTopic, result *kmsg.ProduceResponseTopicPartition) producedPartition {
	return producedPartition{strings.Clone(t.Topic), t.TopicID, result.Partition}
}

// explain notes a retriable refusal. If an earlier one explains why a batch is out of order, it makes that error
// retriable. A gap with another cause is reported after batchesBehindMax retries at most.
func (g *refusalGaps) explain(t *kmsg.ProduceResponseTopic, result *kmsg.ProduceResponseTopicPartition) {
	switch result.ErrorCode {
	case codeNotLeaderOrFollower, codeNotEnoughReplicas, codeKafkaStorageError:
		g.open(producedPartitionOf(t, result))
	case codeOutOfOrderSequence:
		if g.takeBatchBehind(producedPartitionOf(t, result)) {
			result.ErrorCode = codeNotEnoughReplicas
			result.ErrorMessage = kmsg.StringPtr("An earlier batch was refused, and must be sent again first")
		}
	}
}

func (g *refusalGaps) open(key producedPartition) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.behind == nil || len(g.behind) >= refusalGapsMax {
		g.behind = map[producedPartition]int{}
	}
	g.behind[key] = batchesBehindMax
}

// takeBatchBehind reports whether one more batch may have been sent behind a refused one, and counts it.
func (g *refusalGaps) takeBatchBehind(key producedPartition) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.behind[key] == 0 {
		return false
	}
	g.behind[key]--
	return true
}
