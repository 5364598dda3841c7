package recovery

import (
	"fmt"

	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/internal/hold"
	"strandline/metadata/config"
)

// Paths of the actions of `tier recover` and `tier resume`.
const (
	RecoverPath = "/tier/recover"
	ResumePath  = "/tier/resume"
)

// State says how far a run of `tier recover` is.
type State string

// States of a run.
const (
	Running State = "running"
	Done    State = "done"
	Failed  State = "failed"
)

// Progress describes a run of `tier recover`.
type Progress struct {
	State State  `json:"state"`
	Step  string `json:"step,omitempty"`
	// Moves is a counter that rises whenever the recovery makes progress.
	Moves int64 `json:"moves"`
	// ListedObjects and ListedBytes count what the latest plan has listed in the store.
	ListedObjects int64 `json:"listedObjects"`
	ListedBytes   int64 `json:"listedBytes"`
	// Objects and Bytes count what is restored, of TotalBytes.
	Objects    int64  `json:"objects"`
	Bytes      int64  `json:"bytes"`
	TotalBytes int64  `json:"totalBytes"`
	Error      string `json:"error,omitempty"`
	// Plan is set once the run has ended, if it got that far.
	Plan *Plan `json:"plan,omitempty"`

	refusedLoss bool // Error is errDataLossNotAccepted
}

// Plan says what a recovery brings back, and what it cannot.
type Plan struct {
	Store string `json:"store"`
	// TakesOverFrom is the id of the cluster that owns the store, unless it is this one.
	TakesOverFrom string `json:"takesOverFrom,omitempty"`
	// SnapshotMs is when the snapshot was written, and OffsetsMs the latest group offsets; 0: none.
	SnapshotMs int64 `json:"snapshotMs"`
	OffsetsMs  int64 `json:"offsetsMs"`
	// JournalMs is the time up to which the journal returns the records of the topics that it covers; 0: none is used.
	JournalMs int64 `json:"journalMs,omitempty"`
	// Whole is set if this recovery restores all that remains of a lost cluster. LeavesUnrecovered is set if
	// some state is left for a later `tier recover` without --topic.
	Whole             bool        `json:"whole"`
	LeavesUnrecovered bool        `json:"restWaits"`
	Topics            []PlanTopic `json:"topics"`
	Groups            int         `json:"groups"`
	// RefilledGroups lists the groups that get offsets back which a forced quorum has lost, in topics that it still has.
	RefilledGroups []string `json:"refilledGroups,omitempty"`
	// RaisedGroups lists the groups that get later offsets from the store, in partitions that the cluster still has.
	RaisedGroups []string `json:"raisedGroups,omitempty"`
	// RestoredDisks is set if the plan covers a cluster on restored disks, whose topics all wait for `tier resume`.
	RestoredDisks bool `json:"restoredDisks,omitempty"`
	// Credentials, ACLs and Quotas count the entries that this cluster lacks.
	Credentials int             `json:"credentials"`
	ACLs        int             `json:"acls"`
	Quotas      int             `json:"quotas"`
	LeftOut     OmittedSettings `json:"leftOut"`
	// Inheritors are topics of this cluster that inherit a restored broker config.
	Inheritors []InheritingTopic `json:"inheritors,omitempty"`
	// Lost lists data losses, which stop the recovery unless --accept-loss is given. Obstacles always stop it.
	Lost      []Loss   `json:"lost"`
	Obstacles []string `json:"obstacles"`
	// Warnings has the text of each of the Findings.
	Warnings []string      `json:"warnings"`
	Findings []PlanFinding `json:"findings,omitempty"`
	// HiddenTopics counts the topics that Topics lacks, because the caller may not describe them.
	HiddenTopics int `json:"hiddenTopics,omitempty"`

	// Mode and the fields up to Listing are set only for an attachment.
	Mode   config.AttachMode `json:"mode,omitempty"`
	AsOfMs int64             `json:"asOfMs,omitempty"`
	// AlreadyAttached counts the topics that Topics lacks, because an earlier run has attached them.
	AlreadyAttached int `json:"alreadyAttached,omitempty"`
	// EarliestUsableMs is the first time after AsOfMs at which all lost partitions can be served, or 0.
	EarliestUsableMs int64        `json:"earliestUsableMs,omitempty"`
	Listing          *ListingCost `json:"listing,omitempty"`

	// obstacles is the structured form of Obstacles.
	obstacles []finding.Finding
}

// Level says how much attention a PlanFinding needs.
type Level string

// The values of Level.
const (
	Warning Level = "warning"
	// Note is for what the reader should know, although nothing is known to be wrong.
	Note Level = "note"
	// Detail is for what can never be ruled out. Only JSON has it.
	Detail Level = "detail"
)

// PlanFinding is something that a plan reports, and that does not stop it.
type PlanFinding struct {
	finding.Finding
	Level Level `json:"level"`
}

// OmittedSettings names settings of the lost cluster that a plan does not bring back.
type OmittedSettings struct {
	// ACLs lists the unrestored ACLs that applied to the recovered topics or their groups.
	ACLs  []string `json:"acls,omitempty"`
	Users []string `json:"users,omitempty"`
	// Groups lists the groups that are not restored because they were deleted after the cluster was lost.
	Groups        []string `json:"groups,omitempty"`
	BrokerConfigs []string `json:"brokerConfigs,omitempty"`
	Features      []string `json:"features,omitempty"`
}

// ReplicationKey is the Key of a ConfigDifference in the replication factor.
const ReplicationKey = "replication.factor"

// ConfigDifference is a setting of a topic whose value or source a recovery changes.
type ConfigDifference struct {
	Key string `json:"key"`
	Was string `json:"was"`
	Now string `json:"now"`
	// Own is set if the topic used to inherit the setting, and now gets the value Now as a topic-level override.
	Own bool `json:"own"`
	// Unknown is set if the store does not have the old value.
	Unknown bool `json:"unknown"`
}

// InheritingTopic is an existing topic whose settings change through restored broker configs.
type InheritingTopic struct {
	Name        string             `json:"name"`
	Differences []ConfigDifference `json:"differences"`
}

// Action is what a recovery does to a topic.
type Action string

// The values of Action.
const (
	Create   Action = "create"
	Undelete Action = "undelete"
	// Repair brings the catalog of an existing topic up to date with the store.
	Repair Action = "mend"
	Attach Action = "attach"
	// Unmark only removes the store's mark of a deletion that an existing topic has outlived.
	Unmark Action = "unmark"
)

// PlanTopic is one topic of a Plan.
type PlanTopic struct {
	Name       string          `json:"name"`
	ID         string          `json:"id"`
	Action     Action          `json:"action"`
	Partitions []PlanPartition `json:"partitions"`
	// Replication and Differences are absent for a topic that exists.
	Replication int                `json:"replication,omitempty"`
	Differences []ConfigDifference `json:"differences,omitempty"`
	// Groups lists the groups that get their offsets back, if the topic was deleted or only a restore has lost it.
	Groups []string `json:"groups,omitempty"`
	// Mirror is the name of the mirror if the topic returns as a read-only mirror topic.
	Mirror string `json:"mirror,omitempty"`
	// Protected says that the topic has deletion.protection=true.
	Protected bool `json:"protected,omitempty"`
}

// PlanPartition gives a partition's remote offset range after the recovery, and the number and size of the restored
// objects.
type PlanPartition struct {
	Partition int32          `json:"partition"`
	Start     cluster.Offset `json:"startOffset"`
	End       cluster.Offset `json:"endOffset"`
	Objects   int64          `json:"objects"`
	Bytes     int64          `json:"bytes"`
	// ErasedMayRemain is set if the partition is compacted or has had an erasure, and unreferenced objects remain in
	// the store. Those objects may still contain the erased values.
	ErasedMayRemain bool `json:"erasedMayRemain,omitempty"`
	// View is set only for an attachment.
	View *PlanView `json:"view,omitempty"`
}

// Loss describes records, metadata or group offsets that the store should have but lacks.
type Loss struct {
	// Records is nil for a loss of metadata or group offsets, and if the offsets are unknown.
	Records *LostRecords `json:"records,omitempty"`
	finding.Finding
}

// LostRecords are the offsets from From up to, and not including, To.
type LostRecords struct {
	Topic     string         `json:"topic"`
	Partition int32          `json:"partition"`
	From      cluster.Offset `json:"from"`
	To        cluster.Offset `json:"to"`
}

func (r LostRecords) text() string {
	return fmt.Sprintf("offsets %d to %d of %s-%d are lost", r.From, r.To-1, r.Topic, r.Partition)
}

// ResumeResponse answers `tier resume`.
type ResumeResponse struct {
	Topics []string `json:"topics"`
	// Holds says what else pauses retention on this broker, if there was no topic to resume.
	Holds []*hold.Hold `json:"holds,omitempty"`
}
