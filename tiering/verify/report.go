package verify

import "strandline/internal/cluster"

// Path is the route that starts or polls a verification.
const Path = "/tier/verify"

// Problem says what is wrong with an object.
type Problem string

// The problems that a verification can find. Unknown objects are listed in Report.Unknown, and all others in
// Report.Bad.
const (
	Missing   Problem = "missing"
	WrongSize Problem = "wrong size"
	Damaged   Problem = "damaged"
	// Unreadable is an object that is archived, denied, or of a newer format.
	Unreadable Problem = "unreadable"
	// MarksDeletion is the latest manifest of an existing topic's partition, if it says that the topic is deleted.
	MarksDeletion Problem = "marks a deletion"
	// Unknown is an object that the catalog does not name.
	Unknown Problem = "unknown"
)

// Finding is one object and its problem. Only the objects of existing topics have a Topic.
type Finding struct {
	Key       string  `json:"key"`
	Problem   Problem `json:"problem"`
	Topic     string  `json:"topic,omitempty"`
	Partition *int32  `json:"partition,omitempty"`
	Detail    string  `json:"detail,omitempty"`

	// The fields "of" and "segment" identify the object's partition and segment. Each is zero if the object has none.
	of      cluster.TopicPartition
	segment cluster.SegmentID
	// inJournal is set for an object or a gap of the journal.
	inJournal bool
}

// Report is the result of a verification.
type Report struct {
	Store string `json:"store"`
	// WholeStore is false if the run covers only some topics, and no snapshots or group offsets.
	WholeStore bool `json:"wholeStore"`
	Topics     int  `json:"topics"`
	// Objects and Bytes count what was checked.
	Objects int64     `json:"objects"`
	Bytes   int64     `json:"bytes"`
	Bad     []Finding `json:"bad"`
	// Unknown lists the first objects that the catalog does not name. UnknownObjects counts them all.
	Unknown        []Finding `json:"unknown"`
	UnknownObjects int64     `json:"unknownObjects"`
	// Unchecked describes each loss that the run could not have noticed, and why.
	Unchecked []string `json:"unchecked,omitempty"`
	// Warnings names the lifecycle rules that will delete objects, and the first objects with a damaged key index.
	Warnings []string `json:"warnings,omitempty"`
	// NewerThanMs is the run's bound by age, if it has one. Skipped counts the older segment objects.
	NewerThanMs int64 `json:"newerThanMs,omitempty"`
	Skipped     int64 `json:"skipped,omitempty"`
	// CappedAt is SharedCapBytesPerSecond if that rate limit applied to the verification.
	CappedAt int64 `json:"cappedBytesPerSecond,omitempty"`
	// Error says why the run ended before it had checked everything.
	Error string `json:"error,omitempty"`
}

// Progress is the response to one poll of a verification. Its Bad holds the next batch of findings.
type Progress struct {
	Report
	// Run is an id that changes if the verification had to begin again, as after a restart of the broker.
	Run        string `json:"run"`
	TotalBytes int64  `json:"totalBytes"`
	// Moves is a counter that rises whenever the verification makes progress.
	Moves int64 `json:"moves"`
	// Ended is set once the verification has ended and this response has its last findings.
	Ended bool `json:"ended"`
}
