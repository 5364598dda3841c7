package mirrorcheck

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrDifferent marks a wrong copy. Any other error of this package may pass with time.
var ErrDifferent = errors.New("the mirror differs from its source")

// mirroredBit is set in the producer id of each mirrored batch that has one.
const mirroredBit = 1 << 52

// Options allow differences.
type Options struct {
	// Compacted allows either log to lack what compaction may remove. Records are then compared in place of batches.
	Compacted bool
	// Lagging allows different ends. Only the offsets below both are compared.
	Lagging bool
}

// Topic reads and compares all partitions of a topic once.
func Topic(ctx context.Context, source, mirror *kgo.Client, topic string, o Options) error {
	described, err := describe(ctx, source, topic)
	if err != nil {
		return fmt.Errorf("%s at the source: %w", topic, err)
	}
	for p := range int32(len(described.Partitions)) {
		copied, err := Read(ctx, mirror, topic, p)
		if err != nil {
			return fmt.Errorf("%s-%d at the mirror: %w", topic, p, err)
		}
		original, err := Read(ctx, source, topic, p)
		if err != nil {
			return fmt.Errorf("%s-%d at the source: %w", topic, p, err)
		}
		if err := Compare(original, copied, o); err != nil {
			return fmt.Errorf("%s-%d: %w", topic, p, err)
		}
	}
	return nil
}

// Compare compares two snapshots of a partition from the source's log start offset on.
func Compare(source, mirror *Log, o Options) error {
	if !o.Lagging && (mirror.End != source.End || mirror.Stable != source.Stable) {
		return fmt.Errorf("the high watermark and last stable offset are %d and %d, but %d and %d at the source",
			mirror.End, mirror.Stable, source.End, source.Stable)
	}
	if !o.Lagging && mirror.Start > source.Start {
		return fmt.Errorf("the log starts at %d, but at %d at the source", mirror.Start, source.Start)
	}
	start, end := max(source.Start, mirror.Start), min(source.End, mirror.End)
	err := compareRange("record", source.records, mirror.records, start, end, recordText, func(*kgo.Record) bool {
		return o.Compacted
	})
	if err == nil && !o.Compacted {
		whole := start // a copy that begins inside a batch lacks the batch's deleted records
		for last, b := range source.batches {
			if b.FirstOffset < start {
				whole = max(whole, last+1)
			}
		}
		err = compareRange("batch", source.batches, mirror.batches, whole, end, batchText,
			func(kmsg.RecordBatch) bool { return false })
	}
	if err != nil {
		return err
	}
	latest := map[string]int64{}
	for _, log := range []*Log{source, mirror} {
		for offset, r := range log.committed {
			latest[string(r.Key)] = max(latest[string(r.Key)], offset)
		}
	}
	removable := func(r *kgo.Record) bool { return o.Compacted && (r.Value == nil || r.Offset < latest[string(r.Key)]) }
	return compareRange("committed record",
		source.committed, mirror.committed, start, min(source.Stable, mirror.Stable), recordText, removable)
}

// compareRange returns the first difference. text describes an item with some bits added to its producer id.
func compareRange[T any](
	kind string, source, mirror map[int64]T, start, end int64, text func(T, int64) string, mayLack func(T) bool,
) error {
	offsets := slices.AppendSeq(slices.Collect(maps.Keys(source)), maps.Keys(mirror))
	slices.Sort(offsets)
	for _, offset := range slices.Compact(offsets) {
		original, atSource := source[offset]
		copied, atMirror := mirror[offset]
		switch {
		case offset < start || offset >= end:
		case !atMirror && !mayLack(original):
			return fmt.Errorf("%w: only the source has the %s at offset %d: %s",
				ErrDifferent, kind, offset, text(original, 0))
		case !atSource && !mayLack(copied):
			return fmt.Errorf("%w: only the mirror has the %s at offset %d: %s", ErrDifferent, kind, offset, text(copied, 0))
		case atSource && atMirror && text(original, mirroredBit) != text(copied, 0):
			return fmt.Errorf("%w: the %s at offset %d is %s, want %s",
				ErrDifferent, kind, offset, text(copied, 0), text(original, mirroredBit))
		}
	}
	return nil
}

// batchText leaves out the leader epoch, and the CRC that Read has verified. The producer id -1 has all bits already.
func batchText(b kmsg.RecordBatch, producerBits int64) string {
	sum := sha256.Sum256(b.Records)
	b.PartitionLeaderEpoch, b.CRC, b.Records = 0, 0, sum[:8]
	b.ProducerID |= producerBits
	return fmt.Sprintf("%+v", b)
}

func recordText(r *kgo.Record, producerBits int64) string {
	return fmt.Sprintf(
		"{key %q, value %.40q (SHA-256 %.8x, null %t), headers %q, time %d of type %d, producer %d/%d, transactional %t, marker %t}",
		r.Key,
		r.Value,
		sha256.Sum256(r.Value),
		r.Value == nil,
		r.Headers,
		r.Timestamp.UnixMilli(),
		r.Attrs.TimestampType(),
		r.ProducerID|producerBits,
		r.ProducerEpoch,
		r.Attrs.IsTransactional(),
		r.Attrs.IsControl(),
	)
}
