package backup

import (
	"iter"
	"slices"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// Snapshot is the part of a cluster's metadata that outlives its brokers.
type Snapshot struct {
	ClusterID      string                          `json:"clusterId"`
	CreatedMs      int64                           `json:"createdMs"`
	Features       map[string]cluster.FeatureLevel `json:"features"`
	NextProducerID cluster.ProducerID              `json:"nextProducerId"`
	// Metadata is the point that the snapshot describes. Release 0.7 leaves it out.
	Metadata image.HistoryPoint `json:"metadata,omitzero"`
	// Topics lists all topics except the coordinators' internal topics.
	Topics []Topic `json:"topics"`
	// BrokerConfigs are the dynamic configs of all brokers, without secrets.
	BrokerConfigs map[string]string            `json:"brokerConfigs,omitempty"`
	GroupConfigs  map[string]map[string]string `json:"groupConfigs,omitempty"`
	// Access holds the users, ACLs and quotas as encoded by access.Tables.Export. It is empty if there are none.
	Access []byte `json:"access,omitempty"`
	// Closed says that the records need an authorizer even if Access has no ACL. Release 0.15 leaves it out.
	Closed bool `json:"closed,omitempty"`
	// ClosedByLogins says that they need only a login.
	ClosedByLogins bool `json:"closedByLogins,omitempty"`
	// UsersLeftOut counts the SCRAM credentials that Access lacks.
	UsersLeftOut int `json:"usersLeftOut,omitempty"`
	// UserNames lists the users whose SCRAM credentials Access lacks.
	UserNames []string `json:"userNames,omitempty"`
	// TopicDefaults holds the topic defaults configured on the brokers, keyed by broker config name. It is nil only
	// in snapshots from older releases, which wrote Topic.Inherited alone.
	TopicDefaults map[string]string `json:"topicDefaults"`
	// Deleted has the settings of topics that may still be undeleted.
	Deleted map[TopicID]image.DeletedTopic `json:"deleted,omitempty"`
	// PartlyRecovered is set if this cluster has recovered only part of a lost cluster.
	// The lost cluster's snapshot then still applies, except for the items in Settled.
	PartlyRecovered bool                      `json:"restWaits,omitempty"`
	Settled         []image.RecoveryExclusion `json:"settled,omitempty"`
}

// TopicID is a topic's id, in Kafka's text form in JSON.
type TopicID cluster.TopicID

// MarshalText implements encoding.TextMarshaler.
func (id TopicID) MarshalText() ([]byte, error) { return []byte(cluster.UUID(id).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *TopicID) UnmarshalText(text []byte) error {
	parsed, err := cluster.ParseUUID(string(text))
	*id = TopicID(parsed)
	return err
}

// Topic is one topic of a Snapshot.
type Topic struct {
	ID              TopicID           `json:"id"`
	Name            string            `json:"name"`
	Partitions      int32             `json:"partitions"`
	Replication     int               `json:"replication"`
	Configs         map[string]string `json:"configs,omitempty"`
	TieredByDefault bool              `json:"tieredByDefault"`
	// Inherited holds some of the values that the topic took from the brokers. It is for
	// releases that do not read Snapshot.TopicDefaults. An untiered topic's retention.bytes
	// counts in place of that default. Its cleanup.policy is missing if the brokers' policies had nothing in common.
	Inherited map[string]string `json:"inherited,omitempty"`
	// LeaderEpoch is the highest of the topic's partitions.
	LeaderEpoch cluster.LeaderEpoch `json:"leaderEpoch"`
	// CreatedMs is when the topic was created or last recovered. It is 0 in snapshots from older releases.
	CreatedMs int64 `json:"createdMs,omitempty"`
	// Skipped holds, by partition, the offsets that a mirror never copied. Release 0.16 leaves it out.
	Skipped map[int32]request.SkippedOffsets `json:"skipped,omitempty"`
}

// Offsets holds all committed offsets of one partition of __consumer_offsets. Those of
// open transactions are left out.
type Offsets struct {
	CreatedMs int64   `json:"createdMs"`
	Groups    []Group `json:"groups"`
	// Queues holds the share groups' state in this partition of __consumer_offsets, ordered by group.
	Queues []Queue `json:"queues,omitempty"`
	// Deleted holds the last saved offsets in deleted topics that can still return, the last deleted first (B9).
	Deleted []DeletedOffsets `json:"deleted,omitempty"`
	// Restores and ForceAwaitsResume are as in the writer's image. Release 0.13 leaves them out.
	Restores          uint32 `json:"restores,omitempty"`
	ForceAwaitsResume bool   `json:"forceAwaitsResume,omitempty"`
}

// DeletedOffsets holds the groups' offsets in one deleted topic.
type DeletedOffsets struct {
	Topic  TopicID `json:"topicId"`
	Groups []Group `json:"groups"`
}

// All yields each offset with its group's id. Those of deleted topics come last.
func (o *Offsets) All() iter.Seq2[string, Offset] {
	lists := [][]Group{o.Groups}
	for _, d := range o.Deleted {
		lists = append(lists, d.Groups)
	}
	return func(yield func(string, Offset) bool) {
		for _, g := range slices.Concat(lists...) {
			for _, offset := range g.Offsets {
				if !yield(g.ID, offset) {
					return
				}
			}
		}
	}
}

// Queue is a share group's state in one partition.
type Queue struct {
	Group     string  `json:"group"`
	Topic     TopicID `json:"topicId"`
	Partition int32   `json:"partition"`
	// Start is the share partition's start offset, or -1 if it is not initialized yet.
	Start       cluster.Offset `json:"start"`
	Runs        []QueueRun     `json:"runs,omitempty"`
	Retries     int64          `json:"retries,omitempty"`
	DeadLetters int64          `json:"deadLetters,omitempty"`
	Expired     int64          `json:"expired,omitempty"`
	Dropped     int64          `json:"dropped,omitempty"`
	// NextEpoch is as in Offset.
	NextEpoch cluster.LeaderEpoch `json:"nextEpoch,omitempty"`
}

// QueueRun is a range of offsets with one delivery state: the JSON form of group.Run.
type QueueRun struct {
	First      cluster.Offset `json:"first"`
	Last       cluster.Offset `json:"last"`
	State      group.RunState `json:"state"`
	Deliveries int16          `json:"deliveries"`
}

func shareQueueFromStored(q group.StoredQueue) Queue {
	saved := Queue{
		Group:       q.Group,
		Topic:       TopicID(q.Topic),
		Partition:   q.Partition,
		Start:       q.Start,
		Retries:     q.Retries,
		DeadLetters: q.DeadLetters,
		Expired:     q.Expired,
		Dropped:     q.Dropped,
		NextEpoch:   q.SavedEpoch + 1,
	}
	for _, r := range q.Runs {
		saved.Runs = append(saved.Runs, QueueRun(r))
	}
	return saved
}

// Stored converts q to a group.StoredQueue. The epochs and sequence stay zero, as they mean nothing in another cluster.
func (q Queue) Stored() group.StoredQueue {
	stored := group.StoredQueue{
		QueueKey: group.QueueKey{Group: q.Group, Topic: cluster.TopicID(q.Topic), Partition: q.Partition},
		Queue: group.Queue{
			Start:       q.Start,
			Retries:     q.Retries,
			DeadLetters: q.DeadLetters,
			Expired:     q.Expired,
			Dropped:     q.Dropped,
		},
	}
	for _, r := range q.Runs {
		stored.Runs = append(stored.Runs, group.Run(r))
	}
	return stored
}

// Group is a consumer group's committed offsets.
type Group struct {
	ID      string   `json:"id"`
	Offsets []Offset `json:"offsets"`
}

// Offset is a group's position in one partition.
type Offset struct {
	Topic     TopicID        `json:"topicId"`
	Partition int32          `json:"partition"`
	Offset    cluster.Offset `json:"offset"`
	Metadata  string         `json:"metadata,omitempty"`
	Mirrored  bool           `json:"mirrored,omitempty"`
	// NextEpoch is the first leader epoch whose cut can lower the offset, or 0 if that is not known.
	NextEpoch cluster.LeaderEpoch `json:"nextEpoch,omitempty"`
}
