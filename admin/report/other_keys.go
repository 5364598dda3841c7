package report

import (
	"strandline/internal/cluster"
	"strandline/internal/keyhash"
)

// OtherKeysPath answers an OtherKeysQuery with an OtherKeys. It takes ?topic=NAME&query=JSON, and needs Read on that
// topic. Only Kafka listeners serve it. Every broker answers for the tier, and none for the disks.
const OtherKeysPath = "/topics/other-keys"

// OtherKeysHashesMax bounds the hashes of an OtherKeysQuery. OtherTimesRangesMax bounds its ranges.
const OtherKeysHashesMax = 1 << 18

// OtherKeysQuery asks which offsets of some ranges have none of the keys that a probe covers.
type OtherKeysQuery struct {
	// Topic keeps a broker with outdated metadata from answering for an earlier topic of the same name.
	Topic cluster.TopicID `json:"topic"`
	// Probe rules nothing out if it has no hash. The answer then only has the sizes.
	Probe  keyhash.Probe `json:"probe"`
	Ranges []OffsetRange `json:"ranges"`
	// WaitMs is how long the broker may wait for the store. It may choose less.
	WaitMs int64 `json:"waitMs"`
	// Backward begins at the end of each range.
	Backward bool `json:"backward,omitempty"`
	// UntilFound reads no more indexes of a range once some of its offsets may have the keys.
	UntilFound bool `json:"untilFound,omitempty"`
}

// OtherKeys is one page of the answer to an OtherKeysQuery.
type OtherKeys struct {
	// Skip has offsets without those keys, in rising order for each partition. They can reach beyond the query's ranges.
	Skip []OffsetRange `json:"skip"`
	// Rest has the ranges for the next query, which this page has not looked at.
	Rest []OffsetRange `json:"rest"`
	StoredRemainder
	// Stalled says that the page has tried to read indexes, and the store has sent none.
	Stalled bool `json:"stalled,omitempty"`
}

// StoredRemainder estimates what a reader must still get from the tier, in bytes of batches.
type StoredRemainder struct {
	Bytes int64 `json:"bytes"`
	// UnindexedBytes is the part of Bytes in objects without a key index. It leaves out compacted topics, which get none.
	UnindexedBytes int64 `json:"unindexedBytes"`
}
