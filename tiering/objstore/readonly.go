package objstore

import (
	"context"
	"errors"
	"io"
	"iter"
)

// ErrReadOnly is the cause of every refused write to a store from ReadOnly.
var ErrReadOnly = errors.New("this process only reads the store")

// ReadOnly returns a store that passes only Get, Head and List on to s, whatever the credentials allow. It also hides
// the driver's uploads in parts and its Inspect, which write. Wrap it in a Guard, not the other way round.
func ReadOnly(s Store) Store { return readOnlyStore{s} }

// readOnlyStore does not embed its store, so a method that Store gains later is not passed on unseen.
type readOnlyStore struct{ inner Store }

func (s readOnlyStore) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	body, err := s.inner.Get(ctx, key, off, n)
	return body, withReadersRemedy(err)
}

func (s readOnlyStore) Head(ctx context.Context, key string) (Info, error) {
	info, err := s.inner.Head(ctx, key)
	return info, withReadersRemedy(err)
}

func (s readOnlyStore) List(ctx context.Context, prefix, after string) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		for info, err := range s.inner.List(ctx, prefix, after) {
			if !yield(info, withReadersRemedy(err)) {
				return
			}
		}
	}
}

// withReadersRemedy corrects a driver's remedy, which is meant for the store's owner and may ask for the rights to
// write.
func withReadersRemedy(err error) error {
	var failure *Error
	if !errors.As(err, &failure) {
		return err
	}
	corrected := *failure
	switch {
	case errors.Is(failure.Class, ErrNoBucket):
		corrected.Remedy = "correct remote.attach.url"
	case errors.Is(failure.Class, ErrAccess) && failure.Remedy != "":
		corrected.Remedy += "; but reading the store needs only the rights to get and list"
	default:
		return err
	}
	return &corrected
}

func (s readOnlyStore) Location() Location { return s.inner.Location() }

func (s readOnlyStore) Close() error { return s.inner.Close() }

func (s readOnlyStore) Put(_ context.Context, key string, _ Body, _ PutOptions) (Info, error) {
	return Info{}, s.refusal(VerbPut, key)
}

func (s readOnlyStore) Delete(context.Context, ...string) error { return s.refusal(VerbDelete, "") }

func (s readOnlyStore) refusal(op Verb, key string) error {
	where := s.Location()
	return &Error{
		Op:       op,
		Key:      key,
		Endpoint: where.Endpoint,
		Bucket:   where.Bucket,
		Class:    ErrInvalid,
		Cause:    ErrReadOnly,
		Remedy:   "a store under remote.attach.url is never changed",
	}
}
