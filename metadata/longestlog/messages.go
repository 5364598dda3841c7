package longestlog

import (
	"time"

	"strandline/internal/cluster"
)

const (
	// WaitMax is the longest time by which a comparison of logs delays an election.
	WaitMax = 5 * time.Second
	// EpochsMax is how many of its latest leader epochs a Log lists.
	EpochsMax = 100
)

// Query asks one process of a broker about its replicas of leaderless partitions.
type Query struct {
	Broker      cluster.BrokerID
	BrokerEpoch cluster.BrokerEpoch
	Questions   []Question
}

// Question asks about one replica. The broker answers only once the replica knows that LeaderEpoch has no leader. The
// log's end cannot change from then until the election.
type Question struct {
	Partition      cluster.TopicPartition
	LeaderEpoch    cluster.LeaderEpoch
	PartitionEpoch cluster.PartitionEpoch
	// LogStart tells the replica to raise its log start offset. A later answer shows the offset once it is durable.
	LogStart cluster.Offset
}

// Answer describes the replica that a Question named.
type Answer struct {
	Question Question
	Log      Log
}

// Log describes a replica's log.
type Log struct {
	// Known is false if the log is offline or has lost a segment. The other fields then mean nothing.
	Known bool
	// Damaged is true if some of the log's records cannot be read.
	Damaged    bool
	Start, End cluster.Offset
	// TombstonesBelow is the offset below which compaction may have removed tombstones. It lies past End while the
	// replica copies a compacted log.
	TombstonesBelow cluster.Offset
	// Epochs lists the latest leader epochs that have records, in rising order.
	Epochs []Epoch
}

// Epoch is a leader epoch with the offset of its first record.
type Epoch struct {
	Epoch cluster.LeaderEpoch
	Start cluster.Offset
}
