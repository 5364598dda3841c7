package objstore_test

import (
	"context"
	"io"
	"iter"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

// refusingStore fails every read with one error.
type refusingStore struct {
	objstore.Store
	err error
}

func (s refusingStore) Get(context.Context, string, int64, int64) (io.ReadCloser, error) {
	return nil, s.err
}

func (s refusingStore) Head(context.Context, string) (objstore.Info, error) {
	return objstore.Info{}, s.err
}

func (s refusingStore) List(context.Context, string, string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) { yield(objstore.Info{}, s.err) }
}

func TestAReaderIsNotAdvisedToGetTheRightsToWrite(t *testing.T) {
	for class, want := range map[error]string{
		objstore.ErrAccess:    "the driver's; but reading the store needs only the rights to get and list",
		objstore.ErrNoBucket:  "correct remote.attach.url",
		objstore.ErrThrottled: "the driver's",
	} {
		store := objstore.ReadOnly(refusingStore{err: &objstore.Error{Class: class, Remedy: "the driver's"}})
		_, getErr := store.Get(t.Context(), "k", 0, 1)
		_, headErr := store.Head(t.Context(), "k")
		failures := []error{getErr, headErr}
		for _, err := range store.List(t.Context(), "", "") {
			failures = append(failures, err)
		}
		require.Len(t, failures, 3)
		for _, err := range failures {
			require.ErrorIs(t, err, class)
			require.Equal(t, want, objstore.Remedy(err))
		}
	}
}
