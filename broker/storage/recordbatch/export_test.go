package recordbatch

import (
	"encoding/binary"
	"fmt"
	"math"

	"strandline/internal/cluster"
)

// AddRecord appends a record with its own offset and attributes. It makes the batches
// that only compaction or another writer would, as input for the readers.
func (b *Builder) AddRecord(r Record) error {
	if r.Offset-b.options.BaseOffset <= cluster.Offset(b.lastDelta) {
		return fmt.Errorf("offset %d is not after the last record", r.Offset)
	}
	if err := b.SetLastOffset(r.Offset); err != nil {
		return err
	}
	b.lastDelta--
	at := len(b.records)
	b.Add(r.Timestamp, r.Key, r.Value, r.Headers...)
	_, n := binary.Varint(b.records[at:])
	b.records[at+n] = byte(r.Attributes)
	return nil
}

// SetLastOffset lets the batch reach to o without a record there.
func (b *Builder) SetLastOffset(o cluster.Offset) error {
	delta := o - b.options.BaseOffset
	if delta < cluster.Offset(max(b.lastDelta, 0)) || delta > math.MaxInt32 {
		return fmt.Errorf("offset %d does not fit a batch from %d", o, b.options.BaseOffset)
	}
	b.lastDelta = int32(delta)
	return nil
}

// SetLimit lowers the bound of DecodedBytesMax, so that a test reaches it cheaply.
func (d *Downgrader) SetLimit(bytesMax int) { d.d.SetLimit(bytesMax) }

// VerifyProduced is the error of ValidateProduced without a topic's rules.
func (b Batch) VerifyProduced() error {
	_, err := b.ValidateProduced(ValidationRules{})
	return err
}
