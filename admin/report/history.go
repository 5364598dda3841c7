package report

// Paths of the status responses about the ages of records. The leaders answer from the catalog, their local
// segments and a trimmed object. Only Kafka listeners serve these paths.
const (
	// HistoryPath has the Histories of all topics that the caller may describe, or of ?topic=NAME.
	HistoryPath = "/topics/history"
	// ExpiryPath has the Expiry of ?topic=NAME after a change of its configs. The parameters are set=KEY=VALUE and
	// reset=KEY, and both can be repeated.
	ExpiryPath = "/topics/expiry"
)

// Progress says why an answer lacks some partitions.
type Progress struct {
	// Unfinished says that a leader has stopped reading to keep the request short. It continues at the next one.
	Unfinished bool `json:"unfinished,omitempty"`
	// Unanswered has the leaders that gave no answer.
	Unanswered []UnansweredBroker `json:"unanswered,omitempty"`
}

// Histories has the History of each topic name. It leaves out a topic that lacks any partition.
type Histories struct {
	Topics map[string]History `json:"topics"`
	Progress
}

// History says how far back a topic goes. Times are in Unix ms, and 0 means that there is no such record. A record
// without a timestamp has the time of its write or upload.
type History struct {
	OldestMs int64 `json:"oldestMs,omitempty"`
	// OldestOrLater says that OldestMs is only a bound. Its object was trimmed or compacted, or has batches whose records
	// are far out of order.
	OldestOrLater bool `json:"oldestOrLater,omitempty"`
	// OldestAtLatestMs is then the other bound, if one is known.
	OldestAtLatestMs int64 `json:"oldestAtLatestMs,omitempty"`
	// OldestOrEarlier says that a record may be older than OldestMs, because the brokers have not seen every timestamp.
	// It can come together with OldestOrLater.
	OldestOrEarlier bool `json:"oldestOrEarlier,omitempty"`
	// OnDisksSinceMs is the time after which the leaders' disks have every record.
	OnDisksSinceMs int64 `json:"onDisksSinceMs,omitempty"`
	// RemoteOnlyBytes is the size of the objects with records that the leaders' disks lack. It is nil without Describe
	// on the cluster.
	RemoteOnlyBytes *int64 `json:"remoteOnlyBytes,omitempty"`
}

// Expiry is what retention would delete of the present records, at their present age.
type Expiry struct {
	Deleted
	// MissingPartitions counts the partitions that Deleted leaves out.
	MissingPartitions int `json:"missingPartitions,omitempty"`
	Progress
}

// Deleted sums the oldest records of some partitions.
type Deleted struct {
	Offsets int64 `json:"offsets"`
	// Bytes counts one copy of each record: its object, or else its leader's segment. RemoteBytes is the objects' part.
	Bytes       int64 `json:"bytes"`
	RemoteBytes int64 `json:"remoteBytes"`
	// SparedBytes is the part that stays until a day has passed since its write or upload.
	SparedBytes int64 `json:"sparedBytes,omitempty"`
	// UntilMs is the time of the newest record, or 0.
	UntilMs int64 `json:"untilMs,omitempty"`
}

// Add adds other records.
func (d *Deleted) Add(more Deleted) {
	d.Offsets += more.Offsets
	d.Bytes += more.Bytes
	d.RemoteBytes += more.RemoteBytes
	d.SparedBytes += more.SparedBytes
	d.UntilMs = max(d.UntilMs, more.UntilMs)
}
