package rules

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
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
	// Newest may lack partitions. Only a table whose topic may be compacted keeps it.
	Newest map[int32]Newest `json:"newest,omitempty"`
	// Revision counts the commits that decide something without moving an offset, so that T3 orders them too.
	Revision int         `json:"revision,omitempty"`
	Schema   KnownSchema `json:"schema,omitzero"`
	Source   Source      `json:"source,omitzero"`
}

// KnownSchema is a schema that the table has used. The registry must still have it under the same id.
type KnownSchema struct {
	ID          int32  `json:"id"`
	Fingerprint string `json:"fingerprint"`
}

// Newest says that no record of a partition, from the offset From up to the position, had a timestamp above Ms.
// Compaction only removes records, so a later timestamp among those offsets proves that the log was cut.
type Newest struct {
	From int64 `json:"from,omitempty"`
	Ms   int64 `json:"ms"`
}

// NoteTimestamp takes the greatest timestamp of the records that a partition's offset is about to pass.
func (p *Position) NoteTimestamp(partition int32, ms int64) {
	if p.Newest == nil {
		p.Newest = map[int32]Newest{}
	}
	newest, known := p.Newest[partition]
	if !known {
		newest.From = p.Offsets[partition]
	}
	newest.Ms = max(newest.Ms, ms)
	p.Newest[partition] = newest
}

// restartAt moves a partition to an offset, and forgets the records before it.
func (p *Position) restartAt(partition int32, offset int64) {
	p.Offsets[partition] = offset
	p.Epochs[partition] = NoEpoch
	p.Sums[partition] = 0
	delete(p.Newest, partition)
}

// restart returns the position of the same table for reading a topic from these offsets.
func (p Position) restart(topicID string, offsets []int64) Position {
	q := StartPosition(topicID, offsets)
	q.Revision = p.Revision
	q.Schema = p.Schema
	q.Source = p.Source
	return q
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
	text, _ := json.Marshal(p) // only strings and numbers
	return string(text)
}

// Equal reports whether two positions have the same topic id, offsets, leader epochs, revision and repair.
func (p Position) Equal(q Position) bool {
	return p.TopicID == q.TopicID && slices.Equal(p.Offsets, q.Offsets) && slices.Equal(p.Epochs, q.Epochs) &&
		p.Revision == q.Revision && p.Source.Repair.TimeMs == q.Source.Repair.TimeMs &&
		p.Source.Repair.Pending == q.Source.Repair.Pending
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
	p.Offsets = slices.Concat(p.Offsets, added.Offsets)
	p.Epochs = slices.Concat(p.Epochs, added.Epochs)
	p.Sums = slices.Concat(p.Sums, added.Sums)
	p.Newest = maps.Clone(p.Newest)
	return p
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
