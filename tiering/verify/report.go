package verify

import "strandline/internal/cluster"

// Path is the page that begins or follows a run.
const Path = "/tier/verify"

// Problem says what is wrong with an object.
type Problem string

// The problems. All but Unknown make an object bad.
const (
	Missing   Problem = "missing"
	WrongSize Problem = "wrong size"
	Damaged   Problem = "damaged"
	// Unreadable is an object that is archived, denied, or of a newer format.
	Unreadable Problem = "unreadable"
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

	// These are zero for an object without a partition, or without records.
	of      cluster.TopicPartition
	segment cluster.SegmentID
}

// Report is the result of a run.
type Report struct {
	Store string `json:"store"`
	// WholeStore is false if the run covers only some topics, and no snapshots or group offsets.
	WholeStore bool `json:"wholeStore"`
	Topics     int  `json:"topics"`
	// Objects and Bytes count what was checked.
	Objects int64     `json:"objects"`
	Bytes   int64     `json:"bytes"`
	Bad     []Finding `json:"bad"`
	// Unknown has the first of UnknownObjects.
	Unknown        []Finding `json:"unknown"`
	UnknownObjects int64     `json:"unknownObjects"`
	// CappedAt is CappedRate if the run is capped.
	CappedAt int64 `json:"cappedBytesPerSecond,omitempty"`
	// Error says why the run ended before it had checked everything.
	Error string `json:"error,omitempty"`
}

// Progress is the answer to one request. Its Bad holds one page of the findings.
type Progress struct {
	Report
	// Run changes if the run had to begin again, as after a restart of the broker.
	Run        string `json:"run"`
	TotalBytes int64  `json:"totalBytes"`
	// Moves rises whenever the run gets further.
	Moves int64 `json:"moves"`
	// Ended is set with the last page of a run that has ended.
	Ended bool `json:"ended"`
}
