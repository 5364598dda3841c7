package rules

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// NoEpoch is the leader epoch stored for a partition from which nothing has been read yet.
const NoEpoch = -1

// Position says how far a table has copied its topic. Its slices are indexed by partition.
type Position struct {
	TopicID string   `json:"topic_id"`
	Offsets []int64  `json:"offsets"` // the next offset to read
	Epochs  []int32  `json:"epochs"`  // the leader epoch of the last batch read
	Sums    []uint32 `json:"sums"`    // the checksum of the last record read, or 0
	// CompleteMs is a Unix time at which the topic had no committed record beyond the position.
	CompleteMs int64 `json:"complete_ms,omitempty"`
	// TombstoneMs is the lowest delete.retention.ms that the writer has seen since CompleteMs, or 0.
	TombstoneMs int64 `json:"tombstone_ms,omitempty"`
}

// StartPosition is the position of a table that has read nothing of a topic.
func StartPosition(topicID string, logStarts []int64) Position {
	return Position{
		TopicID: topicID,
		Offsets: slices.Clone(logStarts),
		Epochs:  slices.Repeat([]int32{NoEpoch}, len(logStarts)),
		Sums:    make([]uint32, len(logStarts)),
	}
}

// ParsePosition parses the output of Position.String.
func ParsePosition(text string) (p Position, err error) {
	if err = json.Unmarshal([]byte(text), &p); err == nil && (p.TopicID == "" || len(p.Offsets) != len(p.Epochs)) {
		err = errors.New("it is incomplete")
	}
	if err != nil {
		return Position{}, fmt.Errorf("the position in the table cannot be read: %w", err)
	}
	if len(p.Sums) != len(p.Offsets) { // earlier releases stored no checksums
		p.Sums = make([]uint32, len(p.Offsets))
	}
	return p, nil
}

func (p Position) String() string {
	text, _ := json.Marshal(p) //nolint:errchkjson // only strings and numbers
	return string(text)
}

// Equal reports whether two positions have the same topic id, offsets and leader epochs.
func (p Position) Equal(q Position) bool {
	return p.TopicID == q.TopicID && slices.Equal(p.Offsets, q.Offsets) && slices.Equal(p.Epochs, q.Epochs)
}

// NeedsRenewal reports whether p should be committed for its newer times or checksums, although its offsets are
// unchanged. Otherwise an idle table would eventually look as if it could have missed a tombstone.
func (p Position) NeedsRenewal(stored Position) bool {
	for i, sum := range stored.Sums {
		if sum == 0 && p.Sums[i] != 0 {
			return true
		}
	}
	return p.TombstoneMs > 0 && (p.TombstoneMs < stored.TombstoneMs || p.CompleteMs-stored.CompleteMs > p.TombstoneMs/4)
}

// WithPartitions returns a copy of p extended to the given partition count. New partitions start at offset 0 rather
// than at their log start offset, so that records already deleted by retention are reported as a Gap.
func (p Position) WithPartitions(partitions int) Position {
	added := StartPosition("", make([]int64, max(0, partitions-len(p.Offsets))))
	return Position{
		p.TopicID, slices.Concat(p.Offsets, added.Offsets), slices.Concat(p.Epochs, added.Epochs),
		slices.Concat(p.Sums, added.Sums), p.CompleteMs, p.TombstoneMs,
	}
}

// Lag counts the offsets between the position and the ends of the partitions.
func (p Position) Lag(endOffsets []int64) (lag int64) {
	for i, end := range endOffsets {
		if i < len(p.Offsets) {
			end -= p.Offsets[i]
		}
		lag += max(end, 0)
	}
	return lag
}

// CommitDecision says whether uploaded data files should be committed to the table or discarded.
type CommitDecision int

const (
	Commit    CommitDecision = iota // commit the files: the table's position is where they begin
	Committed                       // the table already has the files' records, from this process or another
	Overtaken                       // drop the files, and read on from the table's position
)

// DecideCommit decides whether to commit files with the records between from and to, given the stored position (T3).
func DecideCommit(stored, from, to Position) CommitDecision {
	switch {
	case stored.Equal(to):
		return Committed
	case stored.Equal(from):
		return Commit
	}
	return Overtaken
}
