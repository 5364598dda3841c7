package partition

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/errkind"
	"strandline/metadata/config"
)

// appendBuffers holds the pooled buffers of one append.
type appendBuffers struct {
	decoder recordbatch.Decoder
	plain   []byte // batches without compression
	stored  []byte // batches as they are to be stored
}

var appendBufferPool = sync.Pool{New: func() any { return &appendBuffers{} }}

// appendBufferBytesMax is the size of the largest buffer that returns to the pool.
const appendBufferBytesMax = 4 << 20

func (a *appendBuffers) free() {
	if cap(a.plain) > appendBufferBytesMax {
		a.plain = nil
	}
	if cap(a.stored) > appendBufferBytesMax {
		a.stored = nil
	}
	appendBufferPool.Put(a)
}

// validatedRecords is a validated append in the format and codec to be stored.
type validatedRecords struct {
	records                []byte
	upgraded, recompressed int // counts of records
	lowest                 lowestTimestamp
}

// lowestTimestamp is the lowest timestamp of an append's records, if validating them has shown it.
type lowestTimestamp struct {
	millis int64
	known  bool
}

// batchValidator validates produced batches and converts them to their stored format and codec.
type batchValidator struct {
	name string // the partition's name, for error messages
	now  time.Time
}

// validateAndConvert validates each batch and converts it to its stored form. v0 and v1 message sets become batches. A
// batch is rewritten if validation reports it as Irregular or the topic requires another codec; otherwise it is not
// copied. The result is valid until s is freed.
func (v batchValidator) validateAndConvert(
	req AppendRequest, settings *config.Topic, s *appendBuffers,
) (validatedRecords, error) {
	rules := recordbatch.ValidationRules{
		KeysRequired:    settings.CleanupPolicy.Compact(),
		LogAppendTime:   settings.TimestampType == config.LogAppendTime,
		CheckTimestamps: true, Now: v.now,
		TimestampBefore: settings.TimestampBeforeMax, TimestampAfter: settings.TimestampAfterMax,
		RecordBytesMax: int(settings.MaxDecompressedBytes),
	}
	var (
		out validatedRecords
		err error
	)
	switch {
	case req.Origin != FromClient, req.Forwarded != nil:
		out, err = v.verifyBrokerBatches(req.Records)
	case req.MessageSet:
		out, err = v.upconvertMessageSet(req.Records, settings, &rules, s)
	default:
		out, err = v.validateClientBatch(req.Records, settings, &rules, s)
	}
	if err == nil && int64(len(out.records)) > settings.SegmentBytes {
		err = fmt.Errorf("%s: %w: %d bytes, segment.bytes %d",
			v.name, ErrRecordListTooLarge, len(out.records), settings.SegmentBytes)
	}
	return out, err
}

// verifyBrokerBatches verifies batches that a broker built itself or has already validated with Prepare.
func (v batchValidator) verifyBrokerBatches(records []byte) (validatedRecords, error) {
	for rest, first := records, true; len(rest) > 0 || first; first = false {
		b, more, err := recordbatch.First(rest)
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			return validatedRecords{}, mapBatchError(v.name, err)
		}
		rest = more
	}
	out := validatedRecords{records: records}
	if b := recordbatch.Batch(records); b.IsControl() && int(b.Bytes()) == len(records) { // a marker is one record
		out.lowest = lowestTimestamp{b.MaxTimestamp(), true}
	}
	return out, nil
}

// validateClientBatch checks the one batch that a client sent. The size limit applies both
// before and after recompression.
func (v batchValidator) validateClientBatch(
	records []byte, settings *config.Topic, rules *recordbatch.ValidationRules, s *appendBuffers,
) (validatedRecords, error) {
	if size, err := recordbatch.PeekSize(records); err == nil {
		if err := v.checkBatchSize(size, settings); err != nil {
			return validatedRecords{}, err
		}
	}
	b, rest, err := recordbatch.First(records)
	if err != nil {
		return validatedRecords{}, mapBatchError(v.name, err)
	}
	if len(rest) > 0 {
		return validatedRecords{}, fmt.Errorf("%s: %w: more than one batch for a partition", v.name, ErrInvalidRecord)
	}
	found, err := validateBatch(b, rules)
	if errors.Is(err, recordbatch.ErrBadCompression) {
		return validatedRecords{}, classifyError(v.name, ErrBadCompression, err)
	}
	if err != nil {
		return validatedRecords{}, mapBatchError(v.name, err)
	}
	codec, level := targetCodec(settings, b.Compression())
	// Apache Kafka renumbers records only when it changes their codec.
	if codec == b.Compression() && found.Misnumbered {
		return validatedRecords{}, fmt.Errorf("%s: %w: the offset deltas are not 0, 1, 2 and so on",
			v.name, ErrBadCompression)
	}
	out := validatedRecords{records: records, lowest: lowestTimestamp{found.MinTimestamp, true}}
	if codec == b.Compression() && !found.Irregular {
		return out, nil
	}
	if s.stored, err = b.AppendRecompressed(s.stored[:0], found, codec, level); err != nil {
		return validatedRecords{}, mapBatchError(v.name, err)
	}
	out.records, out.recompressed = s.stored, int(b.RecordCount())
	return out, v.checkBatchSize(len(s.stored), settings)
}

// upconvertMessageSet converts a v0 or v1 message set to as many batches as max.message.bytes requires. With
// compression.type=producer the batches keep the message set's codec.
func (v batchValidator) upconvertMessageSet(
	set []byte, settings *config.Topic, rules *recordbatch.ValidationRules, s *appendBuffers,
) (validatedRecords, error) {
	var (
		up  recordbatch.UpgradeResult
		err error
	)
	s.decoder.SetLimit(int(settings.MaxDecompressedBytes))
	s.plain, up, err = s.decoder.AppendUpgraded(s.plain[:0], set, int(settings.MaxMessageBytes))
	if err != nil {
		return validatedRecords{}, mapBatchError(v.name, err)
	}
	if up.Messages == 0 {
		return validatedRecords{}, fmt.Errorf("%s: %w: no message", v.name, ErrInvalidRecord)
	}
	out := validatedRecords{records: s.plain, upgraded: up.Messages}
	codec, level := targetCodec(settings, up.Codec)
	s.stored = s.stored[:0]
	for rest := s.plain; len(rest) > 0; {
		var b recordbatch.Batch
		if b, rest, err = recordbatch.First(rest); err == nil {
			_, err = validateBatch(b, rules)
		}
		if err != nil {
			return validatedRecords{}, mapBatchError(v.name, err)
		}
		size := len(b)
		if codec != recordbatch.None {
			at := len(s.stored)
			s.stored = b.AppendCompressed(s.stored, codec, level)
			size, out.records = len(s.stored)-at, s.stored
		}
		if err := v.checkBatchSize(size, settings); err != nil {
			return validatedRecords{}, err
		}
	}
	return out, nil
}

// targetCodec is the codec that a batch is stored with, and the level.
func targetCodec(settings *config.Topic, produced recordbatch.Codec) (recordbatch.Codec, int) {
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

func (v batchValidator) checkBatchSize(bytes int, settings *config.Topic) error {
	if bytes > int(settings.MaxMessageBytes) {
		return errkind.Errorf(ErrMessageTooLarge, "%s: the record batch has %d bytes, but max.message.bytes is %d",
			v.name, bytes, settings.MaxMessageBytes)
	}
	return nil
}

// validateBatch validates a batch. If the topic uses CreateTime, it also sets the header's max timestamp to the highest
// timestamp of the records.
func validateBatch(b recordbatch.Batch, rules *recordbatch.ValidationRules) (recordbatch.ValidationResult, error) {
	found, err := b.ValidateProduced(*rules)
	if err == nil && !rules.LogAppendTime {
		b.SetCreateTime(found.MaxTimestamp)
	}
	return found, err
}
