package erasure

import (
	"strandline/internal/cluster"
)

// The actions behind `topic erase`. Each takes a Request as its body, and returns an Answer.
const (
	// PlanPath reads Changes and Records, and gives a Plan.
	PlanPath = "/topic/erase/plan"
	// RewritePath goes to a partition's leader. It reads Job and Work, and gives a Progress.
	RewritePath = "/topic/erase"
	// BrokersPath reads Below, and gives a Copy for each broker that has or may have old bytes.
	BrokersPath = "/topic/erase/brokers"
	// StorePath reads Below and Page, and gives a Listing.
	StorePath = "/topic/erase/store"
)

// Request is the body of an action. Its path says which fields count besides the topic.
type Request struct {
	Topic string `json:"topic"`
	// TopicID is zero in a command's first request. Later it tells the topic from a new one with the same name.
	TopicID cluster.TopicID `json:"topicId,omitzero"`
	// Changes says that the command is about to erase, so that a protected topic refuses it.
	Changes bool     `json:"changes,omitempty"`
	Records []Record `json:"records,omitempty"` // by partition and offset
	// Job names a rewrite. Only the first request for a job has Work, and the others ask how far the job has come.
	Job  string `json:"job,omitempty"`
	Work *Work  `json:"work,omitempty"`
	// Below has, for each partition, the offset below which old bytes count (E2).
	Below []cluster.Offset `json:"below,omitempty"`
	Page  Page             `json:"page,omitzero"`
}

// Record names a record. Its fields are those of report.RecordID, under short names because lists are long.
type Record struct {
	Partition int32          `json:"p"`
	Offset    cluster.Offset `json:"o"`
	Timestamp int64          `json:"t"`
}

// Answer has a Result, unless it has a Refusal or an Obstacle.
type Answer[T any] struct {
	Refusal  Refusal `json:"refusal,omitempty"`
	Obstacle string  `json:"obstacle,omitempty"`
	Result   T       `json:"result"`

	startedWork bool
}

// ChangedNothing tells the audit log to leave the request out.
func (a Answer[T]) ChangedNothing() bool { return !a.startedWork }

// Refusal is an error that waiting does not end.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Plan says what the erasure of some records would rewrite.
type Plan struct {
	TopicID    cluster.TopicID `json:"topicId"`
	Partitions []PartitionPlan `json:"partitions"`
	// HasNamesake says that the recovery window keeps a deleted topic with the same name, which no erasure reaches.
	HasNamesake bool `json:"hasNamesake,omitempty"`
}

// PartitionPlan is one partition of a Plan.
type PartitionPlan struct {
	Leader    cluster.BrokerID `json:"leader"`
	LogStart  cluster.Offset   `json:"logStart"`
	Floor     cluster.Offset   `json:"floor"`
	RemoteEnd cluster.Offset   `json:"remoteEnd"`
	// Objects are those that have one of the records, or may have trimmed ones.
	Objects []ObjectSize `json:"objects,omitempty"`
}

// ObjectSize names an object by its base offset, and gives its size in the store.
type ObjectSize struct {
	Base  cluster.Offset `json:"base"`
	Bytes int64          `json:"bytes"`
}

// Work is what a rewrite removes from one partition, besides the trimmed records.
type Work struct {
	Partition int32    `json:"partition"`
	Records   []Record `json:"records"` // by offset
	// RaiseFloor has the first object rewritten even if it loses nothing, so that the replicas drop their first segment.
	RaiseFloor bool `json:"raiseFloor,omitempty"`
}

// Outcome counts what has been rewritten.
type Outcome struct {
	Records int64 `json:"records"` // without the trimmed ones
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"` // of the new objects
}

// Add adds another outcome to o.
func (o *Outcome) Add(other Outcome) {
	o.Records += other.Records
	o.Objects += other.Objects
	o.Bytes += other.Bytes
}

// Progress says how far a rewrite has come.
type Progress struct {
	Outcome
	// Next is the offset below which the work is done.
	Next cluster.Offset `json:"next"`
	// Steps rises whenever bytes have moved, and Doing says what moves them.
	Steps int64  `json:"steps"`
	Doing string `json:"doing"`
	// Ended says that the rewrite is over. It is complete unless there is a Refusal or a Failure.
	Ended   bool    `json:"ended,omitempty"`
	Refusal Refusal `json:"refusal,omitempty"`
	Failure string  `json:"failure,omitempty"`
}

// Copy says that a broker has or may have old bytes.
type Copy struct {
	Broker cluster.BrokerID `json:"broker"`
	Why    string           `json:"why"`
	// Segments has the base offset of each replica's first segment, by partition, if that is below Request.Below. A
	// replica drops such a segment only once the store has all of it.
	Segments map[int32]cluster.Offset `json:"segments,omitempty"`
	// Unseen says that some of the broker's files could not be looked at.
	Unseen bool `json:"unseen,omitempty"`
}

// Area is a part of the store that can hold a topic's records.
type Area string

// The areas.
const (
	Segments Area = "segments" // of one partition
	Journal  Area = "journal"
	Bundles  Area = "bundles"
)

// Page names a bounded part of an area: the next keys after one.
type Page struct {
	Area      Area   `json:"area"`
	Partition int32  `json:"partition,omitempty"`
	After     string `json:"after,omitempty"`
}

// Listing has a page's objects that may hold old bytes, in the order of their keys.
type Listing struct {
	Leftovers []Leftover `json:"leftovers"`
	// Through is the last key that the page covers, or "" if it reaches the end of the area.
	Through string `json:"through,omitempty"`
}

// Leftover is an object that may hold old bytes, and why it is still there.
type Leftover struct {
	Key string `json:"key"`
	Why string `json:"why"`
}
