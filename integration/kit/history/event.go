// Package history records what clients and observers saw of a cluster, and checks
// the record against the product's promises. Check is pure.
package history

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// Kind says what an event reports, and which of its fields count.
type Kind string

// Events of clients.
const (
	// Sent: Records are about to be produced. They have no offsets yet.
	Sent Kind = "sent"
	// Acked: Node acknowledged Records with acks=all, or with acks=1 in a run without faults. They must stay.
	Acked Kind = "acked"
	// Concluded: a producer takes Records for delivered, because a later batch was acknowledged. They have no offsets.
	Concluded Kind = "concluded"
	// AckedByLeader: Node acknowledged Records with acks=1. They are never sent again.
	AckedByLeader Kind = "acked-by-leader"
	// Read: Node answered a consumer's fetch with Records for [Offset, End).
	Read Kind = "read"
	// OutOfRange: the leader of Epoch answered a fetch at Offset with OFFSET_OUT_OF_RANGE.
	OutOfRange Kind = "out-of-range"
	// Watermark: the leader of Epoch gave Offset as high watermark in a fetch.
	Watermark Kind = "watermark"
	// Latest: the leader of Epoch answered ListOffsets for the latest offset with Offset.
	Latest Kind = "latest"
	// Leader: Node was named as the leader of Epoch.
	Leader Kind = "leader"
	// DeleteSent and Deleted: DeleteRecords below Offset was sent, or acknowledged.
	DeleteSent Kind = "delete-sent"
	Deleted    Kind = "deleted"
	// Committed: a commit of Offset was acknowledged. Each attempt has a higher offset.
	Committed Kind = "committed"
	// CommitUnanswered: a commit of Offset may still be on its way.
	CommitUnanswered Kind = "commit-unanswered"
	// CommitRead: Node gave Offset as the committed one.
	CommitRead Kind = "commit-read"
)

// Events of transactions. Each transaction has a number above 0, Txn, which is also
// the offset that it commits for its group.
const (
	// TxnCommitSent: a commit of Txn is about to be sent for the first time.
	TxnCommitSent Kind = "txn-commit-sent"
	// TxnCommitted and TxnAborted: the coordinator gave Txn's outcome.
	TxnCommitted Kind = "txn-committed"
	TxnAborted   Kind = "txn-aborted"
	// ReadCommitted: a read_committed consumer got Records from Node for [Offset, End).
	ReadCommitted Kind = "read-committed"
	// Stable and LatestStable are Watermark and Latest for the last stable offset.
	Stable       Kind = "stable"
	LatestStable Kind = "latest-stable"
	// OffsetSent and OffsetAcked: Txn's offset for Group was sent, or acknowledged.
	OffsetSent  Kind = "offset-sent"
	OffsetAcked Kind = "offset-acked"
	// OffsetRead: Node gave Txn as Group's offset, or 0 for none. StableOffsetRead is
	// the same with require_stable.
	OffsetRead       Kind = "offset-read"
	StableOffsetRead Kind = "stable-offset-read"
	// FencedWrite: Node acknowledged a write of a fenced producer epoch.
	FencedWrite Kind = "fenced-write"
	// Hanging: a transaction stays open in the healed cluster. Text says where.
	Hanging Kind = "hanging"
	// Misdecided: after a fault, read_committed shows or hides the wrong transaction. Text says which.
	Misdecided Kind = "misdecided"
	// Misplaced: after a fault, a group has the wrong offset. Text says which.
	Misplaced Kind = "misplaced"
)

// Events of partitions that are compacted in the tier.
const (
	// Table: the partition keeps tombstones for Retention. That is 0 if clocks may jump.
	Table Kind = "table"
	// TierOnly: from now on, only uploaded records make others dead.
	TierOnly Kind = "tier-only"
	// WholeLogs: each replica of the table may compact its own log, so tombstones have a local topic's promise.
	WholeLogs Kind = "whole-logs"
	// NoKeysLost: the plan of a recovery has not said that the table may lack keys.
	NoKeysLost Kind = "no-keys-lost"
	// Unaware and Aware: from now on, Node's metadata does not, or does, say that the
	// partition is compacted in the tier.
	Unaware Kind = "unaware"
	Aware   Kind = "aware"
	// Imported: an import has ended, and the tier ended at End.
	Imported Kind = "imported"
	// Swapped: the leader of Epoch rewrote [Offset, End), which made the Generation.
	Swapped Kind = "swapped"
	// Scanned: after healing, a read_committed consumer got Records from Node for [Offset, End).
	Scanned Kind = "scanned"
	// EpochEnd: after healing, Node gave End as the end of the leader Epoch.
	EpochEnd Kind = "epoch-end"
	// NotErased: the idle partition keeps a record past its maximum lag. Text names it.
	NotErased Kind = "not-erased"
	// StoreDiffers: the store lacks an object, or has one too many. Text names it.
	StoreDiffers Kind = "store-differs"
)

// Events of plans with bucket topics.
const (
	// Pipelined: Records are about to be produced on one connection, in this order, and only once.
	Pipelined Kind = "pipelined"
	// Overtaken: Txn ended while Node held one of its batches. Text is the answer to that batch.
	Overtaken Kind = "overtaken"
)

// Events of plans with handovers.
const (
	// Resent: after a fault, a producer without idempotence sends Records again. The log may have them twice.
	Resent Kind = "resent"
	// Redirected: Node refused a retrying producer's batch with NOT_LEADER_OR_FOLLOWER.
	Redirected Kind = "redirected"
)

// Events of share groups. Each names its Group. In those of consumers, Text is the member's id.
const (
	// Subscribed: Group reads the partition from its start, and delivers a record up to
	// Deliveries times. SubscribedCommitted is the same with read_committed.
	Subscribed          Kind = "subscribed"
	SubscribedCommitted Kind = "subscribed-committed"
	// Delivered and DeliveredCommitted: a consumer acquired [Offset, End) from Node, and found
	// Records there. Deliveries is their delivery count.
	Delivered          Kind = "delivered"
	DeliveredCommitted Kind = "delivered-committed"
	// VerdictSent: a Verdict on Records is about to be sent. VerdictConfirmed or VerdictRefused
	// follows, unless its outcome is unknown.
	VerdictSent      Kind = "verdict-sent"
	VerdictConfirmed Kind = "verdict-confirmed"
	VerdictRefused   Kind = "verdict-refused"
	// Drained: after healing, the queue starts at Offset, which was the log's end.
	Drained Kind = "drained"
)

// Events of an attached cluster, and of its source's store.
const (
	// Uploaded: a manifest is the first to list an object, which has Records for [Offset, End).
	Uploaded Kind = "uploaded"
	// Listed: the source stored a manifest with Objects for [Offset, End), which it had created at Asked.
	Listed Kind = "listed"
	// Frozen: the partition is about to be attached as of Asked.
	Frozen Kind = "frozen"
	// Adopted: the attached cluster serves [Offset, End) from Objects.
	Adopted Kind = "adopted"
	// Restarted: a consumer begins at Offset, which Node gave as the log start.
	Restarted Kind = "restarted"
	// Truncated: Node told a consumer at Offset that the epoch of its last record ends before that, at End.
	Truncated Kind = "truncated"
	// StoreTouched: the attached cluster tried to change the store. Text says how.
	StoreTouched Kind = "store-touched"
)

// DeadLetterTopic takes the dead letters of all share groups.
const DeadLetterTopic = "dlq.letters"

// Events of observers and of the final audit.
const (
	// Unprotected: the partition may lose records, as in an unclean election.
	Unprotected Kind = "unprotected"
	// TierEnd: the tier ended at End and had the Generation when the leader epoch had reached Epoch.
	TierEnd Kind = "tier-end"
	// Published: the leader of Epoch uploaded [Offset, End), and the segment is live in the
	// Generation. In a table, Records are its content.
	Published Kind = "published"
	// Final: after healing, the log is [Offset, End) and a consumer reads Records.
	Final Kind = "final"
	// Replica: after healing, Node's files start at Offset and hold Records.
	Replica Kind = "replica"
	// Stored: when the cluster was lost, the store had Records for [Offset, End) in the Generation.
	Stored Kind = "stored"
	// Journaled: the cluster is lost or begins to stop. The journal must have all that is acknowledged before Asked.
	Journaled Kind = "journaled"
	// ClaimsAwaited: at Journaled, brokers may still wait for their claims to the store. No manifest is written meanwhile.
	ClaimsAwaited Kind = "claims-awaited"
	// Recovered: after a recovery from the store, the log is [Offset, End) and a consumer reads Records.
	Recovered Kind = "recovered"
	// LeaderShorter: after a power loss, the leader's files ended at Offset and a follower's at End. Text is the topic.
	LeaderShorter Kind = "leader-shorter"
	// Discarded: the partition lacks a record that a disk still had after a power loss. Text names it.
	Discarded Kind = "discarded"
	// Harmed: a move of the controller broke a promise. Text says which.
	Harmed Kind = "harmed"
	// Miscopied: a mirror of this cluster broke a promise. Text says which.
	Miscopied Kind = "miscopied"
	// MirrorStopped: a mirror stopped copying the topic. Text says why.
	MirrorStopped Kind = "mirror-stopped"
	// Stuck: the cluster did not recover, or the run did too little. Text says how.
	Stuck Kind = "stuck"
	// Outage: a fault did more harm while it lasted than the product allows. Text says how.
	Outage Kind = "outage"
	// Corrupt: Node served or stored bytes that are no valid batch.
	Corrupt Kind = "corrupt"
	// Note: Text describes a fault or a refusal. No rule reads it.
	Note Kind = "note"
)

// ID names a record: the Number-th that a producer sent to a partition. Records that
// brokers write have the zero ID.
type ID struct {
	Producer int32 `json:"p,omitempty"`
	Number   int32 `json:"n,omitempty"`
}

// Content is what a producer decides about a record.
type Content struct {
	ID
	Key        string     `json:"key,omitempty"` // only in compacted topics
	Tombstone  bool       `json:"tombstone,omitempty"`
	Sum        uint32     `json:"sum"` // of the value
	Txn        int32      `json:"txn,omitempty"`
	Marker     string     `json:"marker,omitempty"` // a marker's outcome and producer
	DeadLetter DeadLetter `json:"letter,omitzero"`
}

// Record is a content at its place in a log.
type Record struct {
	Offset     int64 `json:"o"`
	Epoch      int32 `json:"e,omitempty"`   // of the batch; producers do not learn it
	ProducerID int64 `json:"pid,omitempty"` // Kafka's; only in records that were read
	Content
}

func (r Record) String() string {
	if r.Marker != "" {
		return fmt.Sprintf("the %s (offset %d, epoch %d)", r.Marker, r.Offset, r.Epoch)
	}
	text := fmt.Sprintf("record %d of producer %d (offset %d, epoch %d, key %q)",
		r.Number, r.Producer, r.Offset, r.Epoch, r.Key)
	if r.Txn != 0 {
		text += fmt.Sprintf(" in transaction %d", r.Txn)
	}
	return text
}

// Event is one observation.
type Event struct {
	At        time.Time `json:"at"`
	Kind      Kind      `json:"kind"`
	Partition string    `json:"partition,omitempty"`
	Node      int32     `json:"node,omitempty"`
	Epoch     int32     `json:"epoch,omitempty"`
	Offset    int64     `json:"offset,omitempty"`
	End       int64     `json:"end,omitempty"`
	Txn       int32     `json:"txn,omitempty"`
	Group     string    `json:"group,omitempty"`
	// Zone is the client's. With one, Node may be a follower that stands in for the leader.
	Zone string `json:"zone,omitempty"`
	// Batches has the checksums of a Replica's whole batches, by base offset.
	Batches map[int64]uint32 `json:"batches,omitempty"`
	Objects []Object         `json:"objects,omitempty"`

	Verdict    Verdict `json:"verdict,omitempty"`
	Deliveries int16   `json:"deliveries,omitempty"`

	Generation int64         `json:"generation,omitempty"`
	Retention  time.Duration `json:"retention,omitempty"`

	// Asked is when the request was sent. Events before it precede this one, and
	// later ones are concurrent with it.
	Asked   time.Time `json:"asked,omitzero"`
	Text    string    `json:"text,omitempty"`
	Records []Record  `json:"records,omitempty"`
}

// Recorder collects events from several goroutines. The zero value is ready.
type Recorder struct {
	mu     sync.Mutex
	events []Event
}

// Add stamps an event with the time and appends it.
func (r *Recorder) Add(e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e.At = time.Now()
	r.events = append(r.events, e)
}

// Addf adds an event that has only a text.
func (r *Recorder) Addf(kind Kind, format string, args ...any) {
	r.Add(Event{Kind: kind, Text: fmt.Sprintf(format, args...)})
}

// Events returns the history so far.
func (r *Recorder) Events() []Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events)
}
