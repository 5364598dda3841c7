package location_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/location"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

func putObject(t *testing.T, store objstore.Store, key string) location.Object {
	info, err := store.Put(t.Context(), key, objstore.NewBytesBody([]byte("records")), objstore.PutOptions{})
	require.NoError(t, err)
	return location.Object{Key: key, Bytes: info.Bytes}
}

func TestWhoConfirmsAReplacement(t *testing.T) {
	// The letters are the other brokers. s shares the store, c has a copy with the old object, e has an empty store,
	// x has a store that fails, k is killed, and f is fenced.
	for others, want := range map[string]struct{ repair, rewrite bool }{
		"":    {true, true},
		"s":   {true, true},
		"sk":  {true, true},
		"sx":  {true, true},
		"sf":  {true, true},
		"se":  {true, true},
		"c":   {},
		"e":   {},
		"kx":  {},
		"scc": {},
		"ff":  {rewrite: true},
		"sc":  {rewrite: true},
	} {
		t.Run(others, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				own, copied, failing := mem.New(), mem.New(), faultstore.New(mem.New(), 1)
				failing.SetOutage(true)
				old := putObject(t, copied, "old")
				stores := []objstore.Store{own}
				for _, kind := range others {
					switch kind {
					case 'c':
						stores = append(stores, copied)
					case 'e':
						stores = append(stores, mem.New())
					case 'x':
						stores = append(stores, failing)
					default:
						stores = append(stores, own)
					}
				}
				all := newBrokers(t, location.CheckerConfig{InUse: yes}, stores...)
				for i, kind := range others {
					switch b := all[i+1]; kind {
					case 'k':
						b.host.Kill()
					case 'f':
						b.fenced.Store(true)
					}
				}
				check := func(allowed bool, err error) {
					t.Helper()
					if allowed {
						require.NoError(t, err)
					} else {
						require.ErrorIs(t, err, location.ErrUnconfirmed)
					}
				}
				b, uploaded := all[0], putObject(t, own, "new")
				check(want.repair, b.MayRepair(t.Context(), old))
				check(want.repair, b.ConfirmRepair(t.Context(), uploaded, old))
				check(true, b.MayRewrite(t.Context()))
				check(want.rewrite, b.ConfirmRewrite(t.Context(), uploaded))
				check(want.rewrite, b.MayRewrite(t.Context()))
				if others != "" && others != "ff" {
					check(false, b.ConfirmRepair(t.Context(), location.Object{Key: "new", Bytes: 1}, old))
				}
				time.Sleep(time.Minute)
				for info := range own.List(t.Context(), "", "") {
					require.Equal(t, "new", info.Key, "no test object stays")
				}
			})
		})
	}
}

func TestARewriteWaitsOnlyForAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := mem.New()
		hanging := faultstore.New(shared, 1)
		hanging.Add(faultstore.Rule{Hang: true})
		all := newBrokers(t, location.CheckerConfig{InUse: yes}, shared, shared, hanging)
		began := time.Now()
		require.NoError(t, all[0].ConfirmRewrite(t.Context(), putObject(t, shared, "new")))
		require.Less(t, time.Since(began), time.Second)
	})
}
