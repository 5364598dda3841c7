package partition

import (
	"context"
	"errors"
	"fmt"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/errkind"
)

func (rep *replica) wrap(kind, cause error) error { return wrapError(rep.name, kind, cause) }

func wrapError(name string, kind, cause error) error {
	if cause == nil || errors.Is(cause, kind) {
		return fmt.Errorf("%s: %w", name, errors.Join(kind))
	}
	return fmt.Errorf("%s: %w: %w", name, kind, cause)
}

// classifyError is wrapError for a cause whose text already names the kind of failure.
func classifyError(name string, kind, cause error) error {
	return errkind.Errorf(kind, "%s: %w", name, cause)
}

// mapBatchError maps a recordbatch error to this package's errors.
func mapBatchError(name string, err error) error {
	var rejected *recordbatch.RejectedError
	switch {
	case errors.As(err, &rejected):
		out := &InvalidRecordError{Reason: ErrInvalidRecord}
		if errors.Is(rejected.Reason, recordbatch.ErrInvalidTimestamp) {
			out.Reason = ErrInvalidTimestamp
		}
		for _, r := range rejected.Records {
			out.Records = append(out.Records, RecordError{BatchIndex: r.Index, Message: r.Message})
		}
		return fmt.Errorf("%s: %w", name, out)
	case errors.Is(err, recordbatch.ErrInvalid), errors.Is(err, recordbatch.ErrBadCount):
		return classifyError(name, ErrInvalidRecord, err)
	case errors.Is(err, recordbatch.ErrBadMagic):
		return classifyError(name, ErrUnsupportedMagic, err)
	case errors.Is(err, recordbatch.ErrUnknownCodec):
		return classifyError(name, ErrUnsupportedCompression, err)
	}
	return classifyError(name, ErrCorruptBatch, err)
}

func (rep *replica) mapRemoteError(ctx context.Context, err error) error {
	if ctx.Err() != nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return rep.wrap(ErrRemoteTimeout, err)
	}
	return rep.wrap(ErrRemote, err)
}

func isDamage(err error) bool {
	_, ok := errors.AsType[Damage](err)
	return ok
}

// damageError is the error for a reader of damaged offsets. Clients retry it if another replica may have them.
func (rep *replica) damageError(cause error) error {
	if len(rep.role.Load().ISR) > 1 {
		return rep.wrap(ErrStorage, cause)
	}
	return rep.wrap(ErrCorruptBatch, cause)
}

func (rep *replica) offsetOutOfRangeError(offset cluster.Offset, b readBounds) error {
	kind := ErrOffsetOutOfRange
	if offset >= b.start {
		kind = ErrPastEnd
	}
	return fmt.Errorf("%s: %w: %d, log is [%d, %d)", rep.name, kind, offset, b.start, b.end)
}

func (rep *replica) offsetNotAvailableError(b readBounds, r *role) error {
	return fmt.Errorf("%s: %w: high watermark %d, leader since %d",
		rep.name, ErrOffsetNotAvailable, b.highWatermark, r.epochStart)
}
