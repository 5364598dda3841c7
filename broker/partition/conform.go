package partition

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"strandline/broker/storage/recordbatch"
	"strandline/metadata/config"
)

// scratch holds the pooled buffers of one append.
type scratch struct {
	decoder recordbatch.Decoder
	plain   []byte // batches without compression
	stored  []byte // batches as they are to be stored
}

var scratches = sync.Pool{New: func() any { return &scratch{} }}

// appendBufferBytesMax is the size of the largest buffer that returns to the pool.
const scratchBytesMax = 4 << 20

func (s *scratch) free() {
	if cap(s.plain) > scratchBytesMax {
		s.plain = nil
	}
	if cap(s.stored) > scratchBytesMax {
		s.stored = nil
	}
	scratches.Put(s)
}

// conformed is a validated append in the format and codec to be stored.
type conformed struct {
	records                []byte
	upgraded, recompressed int // counts of records
}

// former validates produced batches and converts them to their stored format and codec.
type former struct {
	name string // the partition's name, for error messages
	now  func() time.Time
}

// conform checks each batch and converts it to its stored form. Message sets of the old
// formats become batches. A batch is recompressed if it is irregular or the topic wants
// another codec. Other batches are not copied. The result is valid until s is freed.
func (f former) conform(req AppendRequest, settings *config.Topic, s *scratch) (conformed, error) {
	rules := recordbatch.Rules{
		KeysRequired:    settings.CleanupPolicy.Compact(),
		LogAppendTime:   settings.TimestampType == config.LogAppendTime,
		CheckTimestamps: true, Now: f.now(),
		TimestampBefore: settings.TimestampBeforeMax, TimestampAfter: settings.TimestampAfterMax,
		RecordBytesMax: int(settings.MaxDecompressedBytes),
	}
	var (
		out conformed
		err error
	)
	switch {
	case req.Origin != FromClient, req.Forwarded != nil:
		out, err = f.verify(req.Records)
	case req.MessageSet:
		out, err = f.upgrade(req.Records, settings, &rules, s)
	default:
		out, err = f.examine(req.Records, settings, &rules, s)
	}
	if err == nil && int64(len(out.records)) > settings.SegmentBytes {
		err = fmt.Errorf("%s: %w: %d bytes, segment.bytes %d", f.name, ErrRecordListTooLarge, len(out.records), settings.SegmentBytes)
	}
	return out, err
}

// verify checks batches that a broker has made or prepared.
func (f former) verify(records []byte) (conformed, error) {
	for rest, first := records, true; len(rest) > 0 || first; first = false {
		b, more, err := recordbatch.First(rest)
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			return conformed{}, refusal(f.name, err)
		}
		rest = more
	}
	return conformed{records: records}, nil
}

// examine checks the one batch that a client sent. The size limit applies both
// before and after recompression.
func (f former) examine(records []byte, settings *config.Topic, rules *recordbatch.Rules, s *scratch) (conformed, error) {
	if size, err := recordbatch.PeekBytes(records); err == nil {
		if err := f.tooLarge(size, settings); err != nil {
			return conformed{}, err
		}
	}
	b, rest, err := recordbatch.First(records)
	if err != nil {
		return conformed{}, refusal(f.name, err)
	}
	if len(rest) > 0 {
		return conformed{}, fmt.Errorf("%s: %w: more than one batch for a partition", f.name, ErrInvalidRecord)
	}
	found, err := examineOne(b, rules)
	if errors.Is(err, recordbatch.ErrBadCompression) {
		return conformed{}, wrap(f.name, ErrBadCompression, err)
	}
	if err != nil {
		return conformed{}, refusal(f.name, err)
	}
	codec, level := target(settings, b.Compression())
	// Apache Kafka renumbers records only when it changes their codec.
	if codec == b.Compression() && found.Misnumbered {
		return conformed{}, fmt.Errorf("%s: %w: the offset deltas are not 0, 1, 2 and so on", f.name, ErrBadCompression)
	}
	if codec == b.Compression() && !found.Irregular {
		return conformed{records: records}, nil
	}
	if s.stored, err = b.AppendRewritten(s.stored[:0], found, codec, level); err != nil {
		return conformed{}, refusal(f.name, err)
	}
	return conformed{records: s.stored, recompressed: int(b.RecordCount())}, f.tooLarge(len(s.stored), settings)
}

// upgrade converts a v0 or v1 message set to batches, several if one is too small. With
// compression.type=producer they keep the set's codec.
func (f former) upgrade(set []byte, settings *config.Topic, rules *recordbatch.Rules, s *scratch) (conformed, error) {
	var (
		up  recordbatch.Upgraded
		err error
	)
	s.decoder.SetLimit(int(settings.MaxDecompressedBytes))
	s.plain, up, err = s.decoder.AppendUpgraded(s.plain[:0], set, int(settings.MaxMessageBytes))
	if err != nil {
		return conformed{}, refusal(f.name, err)
	}
	if up.Messages == 0 {
		return conformed{}, fmt.Errorf("%s: %w: no message", f.name, ErrInvalidRecord)
	}
	out := conformed{records: s.plain, upgraded: up.Messages}
	codec, level := target(settings, up.Codec)
	s.stored = s.stored[:0]
	for rest := s.plain; len(rest) > 0; {
		var b recordbatch.Batch
		if b, rest, err = recordbatch.First(rest); err == nil {
			_, err = examineOne(b, rules)
		}
		if err != nil {
			return conformed{}, refusal(f.name, err)
		}
		size := len(b)
		if codec != recordbatch.None {
			at := len(s.stored)
			s.stored = b.AppendCompressed(s.stored, codec, level)
			size, out.records = len(s.stored)-at, s.stored
		}
		if err := f.tooLarge(size, settings); err != nil {
			return conformed{}, err
		}
	}
	return out, nil
}

// target is the codec that a batch is stored with, and the level.
func target(settings *config.Topic, produced recordbatch.Codec) (recordbatch.Codec, int) {
	codec := produced
	switch settings.CompressionType {
	case "uncompressed":
		codec = recordbatch.None
	case "gzip":
		codec = recordbatch.Gzip
	case "snappy":
		codec = recordbatch.Snappy
	case "lz4":
		codec = recordbatch.LZ4
	case "zstd":
		codec = recordbatch.Zstd
	}
	switch codec {
	case recordbatch.Gzip:
		return codec, int(settings.GzipLevel)
	case recordbatch.LZ4:
		return codec, int(settings.LZ4Level)
	case recordbatch.Zstd:
		return codec, int(settings.ZstdLevel)
	}
	return codec, codec.DefaultLevel()
}

func (f former) tooLarge(bytes int, settings *config.Topic) error {
	if bytes > int(settings.MaxMessageBytes) {
		return fmt.Errorf("%s: %w: %d bytes, max.message.bytes %d", f.name, ErrMessageTooLarge, bytes, settings.MaxMessageBytes)
	}
	return nil
}

// validateBatch checks a batch and, for CreateTime, corrects a header that claims
// another highest timestamp than the records have.
func examineOne(b recordbatch.Batch, rules *recordbatch.Rules) (recordbatch.Findings, error) {
	found, err := b.Examine(*rules)
	if err == nil && !rules.LogAppendTime {
		b.SetCreateTime(found.MaxTimestamp)
	}
	return found, err
}
