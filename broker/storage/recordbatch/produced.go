package recordbatch

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// ValidationRules are a topic's requirements for produced records. The zero value allows
// missing keys and only refuses timestamps marked as the broker's.
type ValidationRules struct {
	// KeysRequired refuses null keys: the topic is compacted.
	KeysRequired bool
	// LogAppendTime: the broker will set the timestamps (message.timestamp.type).
	LogAppendTime bool
	// CheckTimestamps enables TimestampBefore and TimestampAfter, which apply to CreateTime.
	CheckTimestamps bool
	Now             time.Time
	// TimestampBefore and TimestampAfter are how far before and after Now a
	// timestamp may be (message.timestamp.before.max.ms, .after.max.ms). The
	// highest Duration is no bound.
	TimestampBefore, TimestampAfter time.Duration
	// RecordBytesMax bounds each record of a compressed batch
	// (max.decompressed.message.bytes). Zero is no bound.
	RecordBytesMax int
}

// ValidationResult is what ValidateProduced learned about a batch.
type ValidationResult struct {
	// MinTimestamp and MaxTimestamp are the lowest and highest timestamp of the records.
	MinTimestamp, MaxTimestamp int64
	// Irregular means that the compressed framing has a flaw that Java overlooks
	// but other consumers may not. AppendRecompressed repairs it.
	Irregular bool
	// Misnumbered means that the offset deltas of the compressed records are not
	// 0, 1, 2 ... The caller must refuse the batch or use AppendRecompressed.
	Misnumbered bool
}

// ValidateProduced checks a batch that a client sent, and reads every record (B2, B6).
// It returns the errors of Verify, and ErrInvalid unless all of this holds:
//
//   - The base offset is 0, there is at least one record, and the last offset
//     delta is one less than their count.
//   - The batch is no control batch, and has a sequence number if it has a
//     producer id.
//   - Kafka's Java client can decompress the records. If not, the error also
//     matches ErrBadCompression.
//   - The records parse, are as many as the header says, and fill the batch.
//   - Uncompressed records have the offset deltas 0, 1, 2 ...
//
// Keys and timestamps that break the rules give a *RejectedError. So does a key or
// value length below -1.
func (b Batch) ValidateProduced(rules ValidationRules) (ValidationResult, error) {
	if err := b.Verify(); err != nil {
		return ValidationResult{}, err
	}
	if err := b.verifyProducedHeader(); err != nil {
		return ValidationResult{}, wrapInvalid(err)
	}
	e := newValidator(b, &rules)
	var err error
	if b.Compression() != None {
		err = e.checkCompressed(b, rules.RecordBytesMax)
	} else if err = e.checkRecords(b.Payload(), b.RecordCount()); err == nil && e.Misnumbered {
		err = fmt.Errorf("%w: the offset deltas are not 0, 1, 2 and so on", ErrBadRecord)
	}
	switch {
	case err != nil:
		return ValidationResult{}, wrapInvalid(err)
	case e.rejected != nil:
		return ValidationResult{}, e.rejected
	}
	return e.ValidationResult, nil
}

// validator is the state of ValidateProduced while it reads the records.
type validator struct {
	ValidationResult
	times        recordTimes
	bounds       timestampBounds
	keysRequired bool
	largestBytes int
	rejected     *RejectedError
}

func newValidator(b Batch, rules *ValidationRules) validator {
	return validator{
		ValidationResult: ValidationResult{MinTimestamp: math.MaxInt64, MaxTimestamp: NoTimestamp},
		times:            recordTimesOf(b),
		bounds:           newTimestampBounds(b, rules),
		keysRequired:     rules.KeysRequired,
	}
}

func (v *validator) checkCompressed(b Batch, recordBytesMax int) error {
	err := v.checkInMemory(b)
	if errors.Is(err, ErrTooLarge) {
		bytesMax := streamedBatchBytesMax
		if v.keysRequired {
			bytesMax = DecodedBytesMax // compaction holds a whole batch in memory
		}
		err = streamRecords(b, bytesMax, v.checkRecord)
	}
	if err == nil && recordBytesMax > 0 && v.largestBytes > recordBytesMax {
		return fmt.Errorf("%w: a record has %d bytes, max.decompressed.message.bytes is %d",
			ErrTooLarge, v.largestBytes, recordBytesMax)
	}
	return err
}

func (v *validator) checkInMemory(b Batch) error {
	w := acquireWorkspace(normalBatchSemaphore)
	defer w.release(normalBatchSemaphore)
	records, irregular, err := w.records(b, workspaceBytesMax)
	if err != nil {
		return err
	}
	v.Irregular = irregular
	return v.checkRecords(records, b.RecordCount())
}

func (v *validator) checkRecords(p []byte, count int32) error {
	c := cursor{p: p}
	for index := int32(0); ; index++ {
		if c.pos, index = v.checkRecordsFast(p, c.pos, index, count); index == count {
			break
		}
		start := c.pos
		if start == len(p) {
			return tooFewRecords(index, count)
		}
		if !c.next() {
			return badRecord(index, start)
		}
		v.checkRecord(index, c.summary())
	}
	if c.pos != len(p) {
		return tooManyRecords(count)
	}
	return nil
}

func (v *validator) checkRecord(index int32, r recordSummary) {
	ts := v.times.at(r.timestampDelta)
	v.MinTimestamp, v.MaxTimestamp = min(v.MinTimestamp, ts), max(v.MaxTimestamp, ts)
	v.largestBytes = max(v.largestBytes, r.bytes)
	if r.offsetDelta != index {
		v.Misnumbered = true
	}
	switch {
	case r.oddNull:
		v.rejected = v.rejected.add(ErrInvalid, index, "The length of a null key or value must be -1")
	case v.keysRequired && !r.keyed:
		v.rejected = v.rejected.add(ErrInvalid, index, "Compacted topic cannot accept message without key")
	case !v.bounds.refuses(ts):
	case v.rejected != nil && len(v.rejected.Records) == RecordErrorsMax:
		v.rejected.Reason = ErrInvalidTimestamp // the list is full, so no message is formatted
	default:
		v.rejected = v.rejected.add(ErrInvalidTimestamp, index, v.bounds.message(ts))
	}
}

func (b Batch) verifyProducedHeader() error {
	switch {
	case b.BaseOffset() != 0:
		return fmt.Errorf("base offset %d, a client's must be 0", b.BaseOffset())
	case b.RecordCount() <= 0 || int64(b.RecordCount()) != int64(b.LastOffsetDelta())+1:
		return fmt.Errorf("%w: %d records, last offset delta %d", ErrBadCount, b.RecordCount(), b.LastOffsetDelta())
	case b.IsControl():
		return fmt.Errorf("clients are not allowed to write control records")
	case b.HasProducerID() && b.BaseSequence() < 0:
		return fmt.Errorf("sequence number %d with producer id %d", b.BaseSequence(), b.ProducerID())
	}
	return nil
}

func (e *RejectedError) add(reason error, index int32, message string) *RejectedError {
	if e == nil {
		e = &RejectedError{Reason: reason}
	}
	if errors.Is(reason, ErrInvalidTimestamp) {
		e.Reason = reason
	}
	if len(e.Records) < RecordErrorsMax {
		e.Records = append(e.Records, RecordError{Index: index, Message: message})
	}
	return e
}

// timestampBounds are the lowest and highest timestamp that a topic takes.
type timestampBounds struct {
	low, high  int64
	check      bool
	brokerOnly bool // the client set the flag that only brokers may set
}

func newTimestampBounds(b Batch, rules *ValidationRules) timestampBounds {
	t := timestampBounds{low: math.MinInt64, high: math.MaxInt64}
	t.brokerOnly = b.LogAppendTime()
	if rules.LogAppendTime || !rules.CheckTimestamps {
		t.brokerOnly = t.brokerOnly && rules.LogAppendTime
		return t
	}
	t.check = true
	now := rules.Now.UnixMilli()
	if rules.TimestampBefore < math.MaxInt64 {
		t.low = now - rules.TimestampBefore.Milliseconds()
	}
	if rules.TimestampAfter < math.MaxInt64 {
		t.high = now + rules.TimestampAfter.Milliseconds()
	}
	return t
}

func (t timestampBounds) refuses(ts int64) bool {
	if t.check && ts != NoTimestamp {
		return ts < t.low || ts > t.high
	}
	return t.brokerOnly
}

func (t timestampBounds) message(ts int64) string {
	if !t.check || ts == NoTimestamp {
		return "Producer should not set timestamp type to LogAppendTime"
	}
	return fmt.Sprintf("Timestamp %d is out of range. The timestamp should be within [%d, %d]", ts, t.low, t.high)
}
