package httpstore_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/mem"
)

// keyByKey is a store that deletes one key for each request.
type keyByKey struct {
	objstore.Store
	// class returns the error class of a request, or nil. ErrStalled leaves the request unanswered.
	class func(key int) error

	mu       sync.Mutex
	requests int
	deleted  []string
}

func (k *keyByKey) Delete(ctx context.Context, keys ...string) error {
	return httpstore.DeleteEach(ctx, keys, func(ctx context.Context, key string) error {
		time.Sleep(20 * time.Millisecond)
		switch class := k.answer(key); {
		case class == nil:
			return nil
		case errors.Is(class, objstore.ErrStalled):
			<-ctx.Done()
			return &objstore.Error{Key: key, Class: objstore.ErrUnavailable, Cause: context.Cause(ctx)}
		default:
			return &objstore.Error{Key: key, Class: class}
		}
	})
}

func (k *keyByKey) answer(key string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.requests++
	number, _ := strconv.Atoi(key)
	class := k.class(number)
	if class == nil {
		k.deleted = append(k.deleted, key)
	}
	return class
}

func TestDeletionsMakeProgressAndSpareTheStore(t *testing.T) {
	const count = 500
	sometimes := func(oneIn int, class error) func(int) error {
		rng := rand.New(rand.NewPCG(1, 0))
		return func(int) error {
			if rng.IntN(oneIn) == 0 {
				return class
			}
			return nil
		}
	}
	below := func(end int, class error) func(int) error {
		return func(key int) error {
			if key < end {
				return class
			}
			return nil
		}
	}
	for name, c := range map[string]struct {
		class             func(int) error
		left, requestsMax int
		want              error
	}{
		"a few are throttled": {class: sometimes(30, objstore.ErrThrottled), requestsMax: 550},
		"many are throttled":  {class: sometimes(4, objstore.ErrThrottled), requestsMax: 750},
		"some time out":       {class: sometimes(15, objstore.ErrStalled), requestsMax: 600},
		"some are denied": {
			class: below(10, objstore.ErrAccess), left: 10, requestsMax: count, want: objstore.ErrAccess,
		},
		"all are throttled": {
			class: below(count, objstore.ErrThrottled), left: count, requestsMax: 20, want: objstore.ErrThrottled,
		},
		"all are denied": {
			class: below(count, objstore.ErrAccess), left: count, requestsMax: 20, want: objstore.ErrAccess,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var keys []string
				for i := range count {
					keys = append(keys, strconv.Itoa(i))
				}
				store := &keyByKey{Store: mem.New(), class: c.class}
				err := objstore.NewGuard(store, objstore.GuardConfig{}).Delete(t.Context(), keys...)
				require.ErrorIs(t, err, c.want)
				require.Len(t, store.deleted, count-c.left)
				require.ElementsMatch(t, store.deleted, objstore.DeletedKeys(keys, err))
				require.LessOrEqual(t, store.requests, c.requestsMax)
			})
		})
	}
}
