package report

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/config"
	"strandline/tiering/billing"
)

// CodeStaysTail is the code of a TierPartition's Tails.
const CodeStaysTail finding.Code = "log-is-not-whole"

// TierHealthPath serves a Tier without costs and traffic, for `doctor`. Unlike TierPath, it needs no admin listener on
// a lone broker.
const TierHealthPath = "/tier/health"

// The codes of the findings in a Tier, apart from those that the tier's own packages define.
const (
	// CodeStoreWarning is the code of most of a store's warnings. Their Subcode tells them apart.
	CodeStoreWarning finding.Code = "store-needs-attention"

	CodeBadObject           finding.Code = "object-cannot-be-read"
	CodeDeletionFails       finding.Code = "deletion-fails"
	CodeBundleDeletionFails finding.Code = "bundle-deletion-fails"
	CodeStoresDiffer        finding.Code = "brokers-use-different-stores"
	CodeCredentialsLeftOut  finding.Code = "credentials-are-not-saved"
	CodeCompressionSkipped  finding.Code = "compression-is-skipped"
	CodeAttachmentWaits     finding.Code = "attached-topic-waits"
	CodeLeaderSilent        finding.Code = "leader-did-not-report"
)

// Tier is the status response for `tier status`.
type Tier struct {
	Store      Store           `json:"store"`
	Cache      Cache           `json:"cache"`
	Partitions []TierPartition `json:"partitions"`
	Backup     *Backup         `json:"backup,omitempty"`
	// Journal is set if remote.journal.interval.ms or its default asks for one, or the journal still has objects.
	Journal  *Journal `json:"journal,omitempty"`
	Deleting []string `json:"deleting"` // ids of deleted topics that still have objects
	// Undoable lists the deleted topics that can still return, the last deleted first.
	Undoable []UndoableTopic `json:"undoable,omitempty"`
	// ReadBackBytes counts the bytes of records that consumers have got from the store, since each broker's start.
	ReadBackBytes int64 `json:"readBackBytes"`
	// DeletionErrors say why the objects of deleted topics remain, and name each topic.
	DeletionErrors []string `json:"deletionErrors,omitempty"`
	// Undeleted is DeletionErrors in structured form. Topics that wait for the same fault share a finding.
	Undeleted []finding.Finding `json:"undeleted,omitempty"`
	// AwaitsUploadsUntilMs is as in TopicSizes.
	AwaitsUploadsUntilMs map[string]int64 `json:"awaitsUploadsUntilMs,omitempty"`
	// Holds says what pauses uploads, retention or eviction.
	Holds Holds `json:"holds,omitempty"`
	// Damage lists unreadable objects. Each entry also appears in its partition's LastError, or else in Store.Warnings.
	Damage []DamagedObjects `json:"damage,omitempty"`
	// In a cluster, Brokers has each broker's view, and Store and Cache are the totals.
	Brokers    []BrokerTier       `json:"brokers,omitempty"`
	Unanswered []UnansweredBroker `json:"unanswered,omitempty"`
	// Usage is sent between brokers, and Cost to clients. Both are set only if the object store is a bucket.
	Usage *StoreUsage       `json:"usage,omitempty"`
	Cost  *billing.Estimate `json:"cost,omitempty"`
	// ZoneUsage is sent between brokers, and Zones to clients. Both are set only if broker.rack is configured.
	ZoneUsage *ZoneUsage `json:"zoneUsage,omitempty"`
	Zones     *Zones     `json:"zones,omitempty"`
}

// UndoableTopic is a topic that was deleted within the recovery window.
type UndoableTopic struct {
	// Topic and Command are empty if the caller may not describe the topic.
	Topic       string `json:"topic,omitempty"`
	ID          string `json:"id"`
	UndoUntilMs int64  `json:"undoUntilMs"`
	// Command holds the arguments of the command with which the undo begins.
	Command string `json:"command,omitempty"`
}

// BeyondUndo returns the ids of the deleted topics that still have objects, and cannot return.
func (t *Tier) BeyondUndo() []string {
	undoable := map[string]bool{}
	for _, u := range t.Undoable {
		undoable[u.ID] = true
	}
	return slices.DeleteFunc(slices.Clone(t.Deleting), func(id string) bool { return undoable[id] })
}

// DamagedObjects sums up the objects of one partition that a reader or `tier verify` could not read.
type DamagedObjects struct {
	// Topic is "" and Partition -1 for snapshots, group offsets and the objects of deleted topics.
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Objects   int    `json:"objects"`
	// Metadata is set if one of them is a manifest, a run, a snapshot or group offsets.
	Metadata bool `json:"metadata,omitempty"`
	// MayBeIntact is set if the store has only failed or refused the last read of each.
	MayBeIntact bool `json:"mayBeIntact,omitempty"`
	// Key and Error are those of the first object. Error ends with the remedy.
	Key   string `json:"key"`
	Error string `json:"error"`
	// Cause is the code of the store's fault, if Error reports one.
	Cause finding.Code `json:"cause,omitempty"`
}

// BrokerTier is one broker's view of the store, and its cache.
type BrokerTier struct {
	Broker cluster.BrokerID `json:"broker"`
	Store  Store            `json:"store"`
	Cache  Cache            `json:"cache"`
}

// Store is the health of the object store.
type Store struct {
	OK        bool     `json:"ok"`
	URL       string   `json:"url"`
	LastError string   `json:"lastError"`
	Checksum  string   `json:"checksum,omitempty"`
	Warnings  []string `json:"warnings,omitempty"`
	// LastErrorFindings and WarningFindings are LastError and Warnings in structured form.
	LastErrorFindings []finding.Finding `json:"lastErrorFindings,omitempty"`
	WarningFindings   []finding.Finding `json:"warningFindings,omitempty"`
	// Attached says that the store is another cluster's, under remote.attach.url.
	Attached bool `json:"attached,omitempty"`
	// RecoveryWindowMs is remote.recovery.window.ms. It is absent for an attached store.
	RecoveryWindowMs *int64 `json:"recoveryWindowMs,omitempty"`
}

// Cache is the size of the cache of remote reads.
type Cache struct {
	Bytes      int64 `json:"bytes"`
	LimitBytes int64 `json:"limitBytes"`
}

// TierPartition is one partition's state in `tier status`.
type TierPartition struct {
	Topic                string         `json:"topic"`
	Partition            int32          `json:"partition"`
	LogStartOffset       cluster.Offset `json:"logStartOffset"`
	LocalStartOffset     cluster.Offset `json:"localStartOffset"`
	RemoteEndOffset      cluster.Offset `json:"remoteEndOffset"`
	LogEndOffset         cluster.Offset `json:"logEndOffset"`
	LocalBytes           int64          `json:"localBytes"`
	RemoteBytes          int64          `json:"remoteBytes"`
	RemoteSegments       int64          `json:"remoteSegments"`
	PendingSegments      int            `json:"pendingSegments"`
	PendingBytes         int64          `json:"pendingBytes"`
	OldestPendingSeconds float64        `json:"oldestPendingSeconds"`
	LastError            string         `json:"lastError"`
	Upload
	Unsaved
	// Journaled says that the journal saves the partition's newest records, also those of open transactions.
	Journaled bool `json:"journaled,omitempty"`

	// RemotePlainBytes is the size that the batches in the store had in the log, which retention.bytes counts.
	// RemoteBytes is what the store holds and bills: after compression, and with indexes.
	RemotePlainBytes int64 `json:"remotePlainBytes,omitempty"`

	// LastErrorFindings is as in Store.
	LastErrorFindings []finding.Finding `json:"lastErrorFindings,omitempty"`

	ReportedBy cluster.BrokerID `json:"reportedBy"` // the leader, if it answers
	// LeaderMissing says that the leader did not report, so the backlog and Unsaved are unknown.
	LeaderMissing bool `json:"leaderMissing,omitempty"`

	Reads
	// Tails has the replicas that should have a whole log, and do not get one.
	Tails []Tail `json:"tails,omitempty"`

	OpenTransaction *OpenTransaction `json:"openTransaction,omitempty"`
	TierCompaction  *TierCompaction  `json:"tierCompaction,omitempty"`
	Attachment      *Attachment      `json:"attachment,omitempty"`
}

// Reads says what a replica of a tiered partition needs for its reads.
type Reads struct {
	// WholeLog says that the replica of a compacted topic keeps every record, and the tier is only its backup.
	WholeLog bool `json:"wholeLog,omitempty"`
	// NeedsStore says that some offsets are served only from the store.
	NeedsStore bool `json:"readsNeedStore,omitempty"`
}

// Tail says why a broker's replica does not copy its head from the store.
type Tail struct {
	Broker cluster.BrokerID `json:"broker"`
	Reason string           `json:"reason"`
}

// Attachment describes a partition that is served from another cluster's object store, its source.
type Attachment struct {
	Mode config.AttachMode `json:"mode"`
	// AsOfMs is the time of --as-of, or 0.
	AsOfMs int64 `json:"asOfMs,omitempty"`
	// NewestMs is the highest timestamp of the source's records that were attached, or -1 if there are none.
	NewestMs int64 `json:"newestMs"`
	// LagSeconds is the time since a followed partition was last known to list the source's newest manifest. It is absent
	// in the other modes, and before the leader's first look.
	LagSeconds *float64 `json:"lagSeconds,omitempty"`
	// Waiting says why the partition does not follow its source, or is not served yet.
	Waiting string `json:"waiting,omitempty"`
	// WaitingCause is the code of the store's fault, if Waiting is its error.
	WaitingCause finding.Code `json:"waitingCause,omitempty"`
}

// TierSegment is one line of `tier ls`.
type TierSegment struct {
	Topic      string         `json:"topic"`
	Partition  int32          `json:"partition"`
	BaseOffset cluster.Offset `json:"baseOffset"`
	LastOffset cluster.Offset `json:"lastOffset"`
	Bytes      int64          `json:"bytes"`
	Key        string         `json:"key"`
	State      string         `json:"state"`
}

// Upload says when a partition's next segment will be uploaded to the object store.
type Upload struct {
	NextUpload string `json:"nextUpload"`
	// The active segment is sealed at whichever of these two limits comes first.
	// SealsInSeconds is null if the segment is empty or has no time limit.
	SealsInBytes   int64    `json:"sealsInBytes"`
	SealsInSeconds *float64 `json:"sealsInSeconds"`
}

// StoreUsage is one broker's part of the cost estimate.
type StoreUsage struct {
	billing.Reading
	Prices config.Prices `json:"prices"`
}

// ZoneUsage is one broker's measurement of the traffic between zones.
type ZoneUsage struct {
	billing.ZoneReading
	Prices config.Prices `json:"prices"`
	Bucket config.Bucket `json:"bucket"`
	// PutsFail and GetsFail say that store writes or reads fail, so the broker bypasses the store for write.path=bucket.
	PutsFail bool `json:"putsFail,omitempty"`
	GetsFail bool `json:"getsFail,omitempty"`
}

// Zones is the traffic between zones of the topics that the caller may see.
type Zones struct {
	billing.ZoneEstimate
	// ClientsHidden says that the caller lacks DescribeConfigs on the cluster.
	ClientsHidden bool `json:"clientsHidden,omitempty"`
	// PutsFail and GetsFail list the brokers that bypass the failing store for the records of bucket topics.
	PutsFail []cluster.BrokerID `json:"putsFailOn,omitempty"`
	GetsFail []cluster.BrokerID `json:"getsFailOn,omitempty"`
}

// Unsaved describes the records that are not in the store yet.
type Unsaved struct {
	UnsavedRecords int64   `json:"unsavedRecords"` // counts offsets, so it includes transaction markers
	UnsavedSeconds float64 `json:"unsavedSeconds"` // age of the oldest record that is not in the store
}

// Backup says which data would be lost if all disks failed now.
type Backup struct {
	// Unsaved sums up the tiered partitions, apart from UnknownPartitions, whose leaders did not report.
	Unsaved
	UnknownPartitions int `json:"unknownPartitions"`
	// Held is set if open transactions keep some of those records from being uploaded.
	Held *HeldRecords `json:"heldByTransactions,omitempty"`
	// NotCovered lists the topics to which remote.copy.max.lag.ms does not apply.
	NotCovered []UncoveredTopic `json:"notCovered"`
	// MetadataError says why metadata or group offsets do not reach the store.
	MetadataError string `json:"metadataError,omitempty"`
	// MetadataFindings is MetadataError in structured form.
	MetadataFindings []finding.Finding `json:"metadataFindings,omitempty"`
	// Waived says that the operator wants no backup: log.remote.copy.max.lag.ms is -1, and no topic asks for one.
	Waived bool `json:"waived,omitempty"`
	// StoreIsLocal says that the store would be lost with the broker: it is the default folder, or mem:.
	StoreIsLocal bool `json:"storeIsLocal,omitempty"`
}

// HeldRecords counts the unsaved records that belong to or follow an open transaction. Its other fields name the oldest
// such transaction.
type HeldRecords struct {
	Records    int64              `json:"records"`
	Topic      string             `json:"topic"`
	Partition  int32              `json:"partition"`
	ProducerID cluster.ProducerID `json:"producerId"`
	// OtherPartitions counts the further partitions with such records.
	OtherPartitions int `json:"otherPartitions"`
}

// UncoveredTopic is a topic with no time limit for copying its records to the object store.
type UncoveredTopic struct {
	Topic  string `json:"topic"`
	Reason string `json:"reason"`
}
