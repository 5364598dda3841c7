package objstore

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// DeleteError says how far a failed Delete got. A key in neither list may or may not exist, and is worth another try.
// To build one, call Record on the zero value for each request, and return OrNil.
type DeleteError struct {
	// Deleted are the keys that are known to be gone.
	Deleted []string
	// Refused are the keys that stay until an operator acts, such as those under a legal hold.
	Refused []string

	refusal error // the first error of a refused key
	failure error // the first other error
	failed  int   // the number of keys with another error
}

func (e *DeleteError) Error() string { return e.Unwrap().Error() }

// Unwrap prefers a failure to a refusal, so that IsRetriable says whether another try can delete more.
func (e *DeleteError) Unwrap() error { return cmp.Or(e.failure, e.refusal) }

// Record adds the outcome of deleting keys.
func (e *DeleteError) Record(err error, keys ...string) {
	partial, isPartial := errors.AsType[*DeleteError](err)
	switch {
	case err == nil:
		e.Deleted = append(e.Deleted, keys...)
	case isPartial:
		e.addSettledKeys(partial)
		e.failure = cmp.Or(e.failure, partial.failure)
		e.failed += partial.failed
	case len(keys) == 1 && IsRefusal(err):
		e.Refused = append(e.Refused, keys[0])
		e.refusal = cmp.Or(e.refusal, err)
	default:
		e.failure = cmp.Or(e.failure, err)
		e.failed += len(keys)
	}
}

func (e *DeleteError) addSettledKeys(other *DeleteError) {
	e.Deleted = append(e.Deleted, other.Deleted...)
	e.Refused = append(e.Refused, other.Refused...)
	e.refusal = cmp.Or(e.refusal, other.refusal)
}

// OrNil returns nil if no error was recorded.
func (e *DeleteError) OrNil() error {
	if e.Unwrap() == nil {
		return nil
	}
	return e
}

// IsRefusal reports whether the store has rejected a request for a reason that may concern its key alone, and that
// lasts.
func IsRefusal(err error) bool {
	return errors.Is(err, ErrAccess) || errors.Is(err, ErrInvalid) || errors.Is(err, ErrArchived)
}

// DeletedKeys returns the keys that are known to be gone after Delete(keys) has returned err.
func DeletedKeys(keys []string, err error) []string {
	var outcome DeleteError
	outcome.Record(err, keys...)
	return outcome.Deleted
}

// MayDeleteMore reports whether a caller should go on with other keys after Delete has returned err. It is false if the
// store has neither deleted nor refused any key: the store is then down or overloaded, and the caller should pause.
func MayDeleteMore(err error) bool {
	partial, isPartial := errors.AsType[*DeleteError](err)
	return err == nil || (isPartial && len(partial.Deleted)+len(partial.Refused) > 0)
}

// deleteBatchSize is how many keys go into one request: the limit of S3.
const deleteBatchSize = 1000

// Delete implements Store (O9).
func (g *Guard) Delete(ctx context.Context, keys ...string) error {
	var outcome DeleteError
	for batch := range slices.Chunk(keys, deleteBatchSize) {
		err := g.deleteBatch(ctx, batch)
		outcome.Record(err, batch...)
		if !MayDeleteMore(err) {
			break
		}
	}
	return outcome.OrNil()
}

// deleteBatch retries the keys that are neither deleted nor refused. An attempt in which at least half of the tried
// keys were deleted resets the count of failures. So the pauses grow, and the call ends, only while the store sheds
// most deletions.
func (g *Guard) deleteBatch(ctx context.Context, keys []string) error {
	var outcome DeleteError
	for failures := 1; ; failures++ {
		var last DeleteError
		err := g.runOnce(ctx, VerbDelete, "", 0, func(ctx context.Context, _ bodyWrapper) error {
			last.Record(g.inner.Delete(ctx, keys...), keys...)
			return last.Unwrap()
		})
		outcome.addSettledKeys(&last)
		if err == nil {
			return outcome.OrNil()
		}
		keys = withoutKeys(keys, slices.Concat(last.Deleted, last.Refused))
		if len(last.Deleted) >= max(last.failed, 1) {
			failures = 1
		}
		if err := g.waitBeforeRetry(ctx, VerbDelete, "", failures, err); err != nil {
			outcome.failure = err
			return &outcome
		}
	}
}

func withoutKeys(keys, unwanted []string) []string {
	drop := make(map[string]bool, len(unwanted))
	for _, key := range unwanted {
		drop[key] = true
	}
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return drop[key] })
}
