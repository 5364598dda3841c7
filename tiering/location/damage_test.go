package location

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

func overwrite(t *testing.T, store objstore.Store, key, content string) {
	t.Helper()
	_, err := store.Put(t.Context(), key, objstore.NewBytesBody([]byte(content)), objstore.PutOptions{})
	require.NoError(t, err)
}

func TestRemedyForADamagedOwnerWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		first := NewOwnership(OwnershipConfig{Store: store, ClusterID: "ours"})
		before, err := first.Check(t.Context())
		require.NoError(t, err)
		overwrite(t, store, first.OwnerKey(), "")

		_, _, err = NewOwnership(OwnershipConfig{Store: store}).PeekOwner(t.Context(), time.Minute)
		require.ErrorIs(t, err, manifest.ErrCorrupt)
		require.Contains(t, objstore.Remedy(err), "folder beside owner/")

		o := NewOwnership(OwnershipConfig{
			Store:     store,
			ClusterID: "ours",
			Expected:  func() string { return before.Location },
		})
		_, err = o.Check(t.Context())
		require.ErrorIs(t, err, manifest.ErrCorrupt)
		_, content, found := strings.Cut(objstore.Remedy(err), "overwrite it with ")
		require.True(t, found)
		overwrite(t, store, first.OwnerKey(), content)
		layout, err := o.Check(t.Context())
		require.NoError(t, err)
		require.Equal(t, before, layout)
	})
}

func TestRemedyForADamagedClaimWorks(t *testing.T) {
	for _, starts := range []uint64{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			store, d := mem.New(), &testDisk{}
			var key string
			for range starts {
				p := runOn(t, store, d)
				require.NoError(t, p.Close(t.Context()))
				key = p.claimKey(starts)
			}
			overwrite(t, store, key, "")
			p := runOn(t, store, d)
			after(10 * leaseTick)
			require.ErrorIs(t, p.MayDelete(), ErrClaimUncertain)
			_, err := p.Check(t.Context())
			require.ErrorIs(t, err, manifest.ErrCorrupt)
			require.ErrorContains(t, err, key)
			require.Contains(t, objstore.Remedy(err), "delete that object")

			require.NoError(t, store.Delete(t.Context(), key))
			after((leaseValidIntervals + 1) * leaseTick)
			p.requireOwner(t)
		})
	}
}
