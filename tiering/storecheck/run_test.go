package storecheck

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

func configFor(store objstore.Store) Config {
	return Config{
		Store:            objstore.NewGuard(store, objstore.DefaultGuardConfig()),
		ScratchName:      "scratch",
		LargeObjectBytes: 5 << 20,
		Timeout:          10 * time.Second,
	}
}

func failedChecks(ctx context.Context, store objstore.Store) (names []string) {
	Run(ctx, configFor(store), func(r Result) {
		if r.Outcome == Failed {
			names = append(names, r.Check)
		}
	})
	return names
}

func storedKeys(t *testing.T, store objstore.Store) (keys []string) {
	for info, err := range store.List(t.Context(), "", "") {
		require.NoError(t, err)
		keys = append(keys, info.Key)
	}
	return keys
}

func TestEachFaultFailsItsCheckAndLeavesNothing(t *testing.T) {
	for _, c := range []struct {
		rule faultstore.Rule
		want []string
	}{
		{faultstore.Rule{}, nil},
		{faultstore.Rule{Hang: true}, []string{"connect"}},
		{faultstore.Rule{Verb: objstore.VerbPut, From: 3, Class: objstore.ErrAccess}, []string{"write"}},
		{faultstore.Rule{Verb: objstore.VerbGet, Hang: true}, []string{"read"}},
		{faultstore.Rule{Key: "scratch/missing", Class: objstore.ErrAccess}, []string{"missing object"}},
		{faultstore.Rule{Verb: objstore.VerbPut, Key: "scratch/large", Class: objstore.ErrFull}, []string{"large upload"}},
		{faultstore.Rule{Verb: objstore.VerbGet, Key: "scratch/large", From: 1, Flip: true}, []string{"ranged download"}},
		{faultstore.Rule{Verb: objstore.VerbDelete, Class: objstore.ErrAccess, AfterEffect: true}, []string{"delete"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			inner := mem.New()
			_, err := inner.Put(t.Context(), "scratch-of-another", objstore.NewBytesBody([]byte("x")), objstore.PutOptions{})
			require.NoError(t, err)
			store := faultstore.New(inner, 1)
			store.Add(c.rule)
			require.Equal(t, c.want, failedChecks(t.Context(), store))
			require.Equal(t, []string{"scratch-of-another"}, storedKeys(t, inner))
		})
	}
}

// sloppyStore ignores the condition of a write, and the start of a listing.
type sloppyStore struct{ objstore.Store }

func (s sloppyStore) Put(
	ctx context.Context, key string, body objstore.Body, _ objstore.PutOptions,
) (objstore.Info, error) {
	return s.Store.Put(ctx, key, body, objstore.PutOptions{})
}

func (s sloppyStore) List(ctx context.Context, prefix, _ string) iter.Seq2[objstore.Info, error] {
	return s.Store.List(ctx, prefix, "")
}

func TestWrongAnswersFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, []string{"list", "conditional write"}, failedChecks(t.Context(), sloppyStore{mem.New()}))
	})
}

// classRefusingStore does not know the configured storage class.
type classRefusingStore struct{ objstore.Store }

func (s classRefusingStore) Put(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	if o.ConfiguredClass {
		return objstore.Info{}, &objstore.Error{Op: objstore.VerbPut, Class: objstore.ErrInvalid}
	}
	return s.Store.Put(ctx, key, body, o)
}

func TestAWrongStorageClassFailsTheLargeUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, []string{"large upload"}, failedChecks(t.Context(), classRefusingStore{mem.New()}))
	})
}

// unlistedUploads is a store whose listing of unfinished uploads fails. It takes every object in one piece.
type unlistedUploads struct {
	objstore.Store
	objstore.PartUploader
	class error
}

func (unlistedUploads) PartBytes() int64 { return 1 << 30 }

func (u unlistedUploads) ListUploads(context.Context, string) iter.Seq2[objstore.Upload, error] {
	return func(yield func(objstore.Upload, error) bool) {
		yield(objstore.Upload{}, &objstore.Error{Op: objstore.VerbListUploads, Class: u.class})
	}
}

func TestARefusedListingOfUploadsIsAWarning(t *testing.T) {
	for class, want := range map[error]Outcome{
		objstore.ErrAccess:      Unsupported,
		objstore.ErrInvalid:     Unsupported,
		objstore.ErrUnavailable: Failed,
	} {
		synctest.Test(t, func(t *testing.T) {
			results := map[string]Result{}
			store := unlistedUploads{Store: mem.New(), class: class}
			Run(t.Context(), configFor(store), func(r Result) { results[r.Check] = r })
			require.Equal(t, want, results["unfinished uploads"].Outcome)
			require.Equal(t, want == Unsupported, results["unfinished uploads"].Warning != "")
			require.Equal(t, Result{Check: "delete", Outcome: Passed}, results["delete"])
		})
	}
}

func TestInterruptedRunReportsLatencyAndDeletesItsObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := faultstore.New(mem.New(), 1)
		store.Add(faultstore.Rule{Verb: objstore.VerbPut, Count: 1, Delay: time.Second})
		store.Add(faultstore.Rule{Delay: 20 * time.Millisecond})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		results := map[string]Result{}
		Run(ctx, configFor(store), func(r Result) {
			results[r.Check] = r
			if r.Check == "write" {
				cancel()
			}
		})
		require.Equal(t, Result{Check: "write", Outcome: Passed, MedianMs: 20, MaxMs: 1000}, results["write"])
		require.Equal(t, Skipped, results["large upload"].Outcome)
		require.Empty(t, storedKeys(t, store))
	})
}
