package report

import (
	"strandline/broker/mirror"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// Topic is the status response for `topic describe`.
type Topic struct {
	Topic      string             `json:"topic"`
	ID         string             `json:"id"`
	Tiered     bool               `json:"tiered"`
	Mirror     string             `json:"mirror,omitempty"`    // set if the topic is a read-only copy
	Protected  bool               `json:"protected,omitempty"` // deletion.protection
	Retention  []ConfigSource     `json:"retention"`
	Overrides  []ConfigSource     `json:"overrides,omitempty"` // the configs that are set on the topic itself
	Partitions []PartitionState   `json:"partitions"`
	Unanswered []UnansweredBroker `json:"unanswered,omitempty"`
	// Holds says what pauses the topic's uploads, retention or eviction.
	Holds Holds `json:"holds,omitempty"`
	// Attached is the mode of a topic from another cluster's object store.
	Attached config.AttachMode `json:"attached,omitempty"`
	// Gaps are the offsets that a mirror's source deleted before they were copied. They outlast the promotion.
	Gaps mirror.Gaps `json:"gaps,omitempty"`
}

// ConfigSource is a setting, with the place that it comes from.
type ConfigSource struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Source string `json:"source"`
}

// PartitionState is one partition of Topic, as its leader sees it.
type PartitionState struct {
	Partition        int32               `json:"partition"`
	Leader           cluster.BrokerID    `json:"leader"`
	LeaderEpoch      cluster.LeaderEpoch `json:"leaderEpoch"`
	LogStartOffset   cluster.Offset      `json:"logStartOffset"`
	LocalStartOffset cluster.Offset      `json:"localStartOffset"`
	RemoteEndOffset  cluster.Offset      `json:"remoteEndOffset"`
	HighWatermark    cluster.Offset      `json:"highWatermark"`
	LogEndOffset     cluster.Offset      `json:"logEndOffset"`
	LocalBytes       int64               `json:"localBytes"`
	RemoteBytes      int64               `json:"remoteBytes"`
	Seals            string              `json:"activeSegmentSeals"`
	NextRetention    string              `json:"nextRetention"`
	Compaction       string              `json:"compaction,omitempty"`
	DirtyRatio       *float64            `json:"dirtyRatio,omitempty"`
	Offline          string              `json:"offline,omitempty"`
	Replicas         []cluster.BrokerID  `json:"replicas"`
	ISR              []cluster.BrokerID  `json:"isr"`
	Copies           []ReplicaState      `json:"copies"` // the replicas on the brokers that answered

	Reads

	// SparesExpired says that the oldest records are older than retention.ms, and stay until a day has passed since
	// their write or upload.
	SparesExpired bool `json:"sparesExpired,omitempty"`
	// ActiveOffset is the start of the active segment.
	ActiveOffset    *cluster.Offset  `json:"activeSegmentOffset,omitempty"`
	LocalCompaction *LocalCompaction `json:"localCompaction,omitempty"`
	OpenTransaction *OpenTransaction `json:"openTransaction,omitempty"`
	TierCompaction  *TierCompaction  `json:"tierCompaction,omitempty"`
	Attachment      *Attachment      `json:"attachment,omitempty"`
}

// ReplicaState is one broker's copy of a partition.
type ReplicaState struct {
	Broker           cluster.BrokerID `json:"broker"`
	LocalStartOffset cluster.Offset   `json:"localStartOffset"`
	LogEndOffset     cluster.Offset   `json:"logEndOffset"`
	LocalBytes       int64            `json:"localBytes"`
	Offline          string           `json:"offline,omitempty"`
	Reads
}
