package location

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

// lateStore fails puts of claims and keeps them, to carry them out later.
type lateStore struct {
	objstore.Store
	pass int // puts of claims that succeed first

	mu   sync.Mutex
	held []func()
}

func (s *lateStore) Put(
	ctx context.Context, key string, b objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if strings.Contains(key, "broker-") {
		if s.pass--; s.pass < 0 {
			s.held = append(s.held, func() { _, _ = s.Store.Put(context.Background(), key, b, o) })
			return objstore.Info{}, objstore.ErrUnavailable
		}
	}
	return s.Store.Put(ctx, key, b, o)
}

func TestPutWithoutAnAnswerIsNotACopy(t *testing.T) {
	for name, before := range map[string]func(*testing.T, objstore.Store, *testDisk){
		"first start":  func(*testing.T, objstore.Store, *testDisk) {},
		"after a kill": func(t *testing.T, s objstore.Store, d *testDisk) { runOn(t, s, d).kill() },
		"after a stop": func(t *testing.T, s objstore.Store, d *testDisk) {
			require.NoError(t, runOn(t, s, d).Close(t.Context()))
		},
		"record removed": func(t *testing.T, s objstore.Store, _ *testDisk) {
			require.NoError(t, runOn(t, s, &testDisk{}).Close(t.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			for i := range 6 {
				synctest.Test(t, func(t *testing.T) {
					store, d := faultstore.New(mem.New(), 1), &testDisk{}
					before(t, store, d)
					failed := store.Add(faultstore.Rule{
						Verb:        objstore.VerbPut,
						From:        i / 2,
						Count:       1,
						Class:       objstore.ErrStalled,
						AfterEffect: i%2 == 0,
					})
					p := runOn(t, store, d)
					after(12 * leaseTick)
					require.Equal(t, 1, failed())
					p.requireOwner(t)
				})
			}
		})
	}
}

func TestLateRequestsOfAKilledProcessAreNotACopy(t *testing.T) {
	for name, pass := range map[string]int{"its claim": 0, "its renewals": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store, d := mem.New(), &testDisk{}
				runOn(t, store, d).kill()
				late := &lateStore{Store: store, pass: pass}
				killed := runOn(t, late, d)
				after(8*leaseTick + leaseTick/2)
				killed.kill()
				require.Greater(t, len(late.held), renewalsProvingLiveness)
				p := runOn(t, store, d)
				for _, put := range late.held {
					put()
					after(leaseTick)
					p.requireWaiting(t)
				}
				after(6 * leaseTick)
				p.requireOwner(t)
			})
		})
	}
}

func TestStartsThatCannotClaimKeepTheLastHolderKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, d := mem.New(), &testDisk{}
		require.NoError(t, runOn(t, store, d).Close(t.Context()))
		for range incarnationsKept + 1 {
			runOn(t, &lateStore{Store: store}, d).kill()
		}
		runOn(t, store, d).requireOwner(t)
	})
}
