package location

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore/mem"
)

func TestAnUnusedStoreIsClaimedAtItsFirstUse(t *testing.T) {
	for _, use := range []string{"metadata", "check", "another broker"} {
		synctest.Test(t, func(t *testing.T) {
			store, files := mem.New(), newFiles()
			var needed atomic.Bool
			o := NewOwnership(OwnershipConfig{
				Store:     store,
				ClusterID: "ours",
				Needed:    needed.Load,
				Lease:     LeaseConfig{Interval: time.Second, Load: files.loadClaims, Save: files.saveClaims},
			})
			o.Start()
			defer func() { require.NoError(t, o.Close(t.Context())) }()
			time.Sleep(time.Minute)
			_, err := o.LayoutForReading(t.Context())
			require.NoError(t, err)
			require.True(t, o.Dormant())
			require.ErrorIs(t, o.MayDelete(), ErrClaimUncertain)
			for info := range store.List(t.Context(), "", "") {
				t.Errorf("the store has %s", info.Key)
			}
			require.True(t, files.exists(files.path(claimRecordFileName)), "an operator can remove it after a restore")

			switch use {
			case "metadata":
				needed.Store(true)
			case "check":
				_, err = o.Check(t.Context())
			default:
				_, err = NewOwnership(OwnershipConfig{Store: store, ClusterID: "ours"}).Check(t.Context())
			}
			require.NoError(t, err, use)
			time.Sleep(time.Minute)
			require.NoError(t, o.MayDelete(), use)
		})
	}
}

func TestAnotherClustersStoreWakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := mem.New()
		_, err := NewOwnership(OwnershipConfig{Store: store, ClusterID: "theirs"}).Check(t.Context())
		require.NoError(t, err)
		o := NewOwnership(OwnershipConfig{
			Store:     store,
			ClusterID: "ours",
			Needed:    func() bool { return false },
			Lease:     LeaseConfig{Interval: time.Second},
		})
		o.Start()
		time.Sleep(time.Minute)
		require.True(t, o.Dormant())
		require.NoError(t, o.RenewalFailure())
		_, err = o.Check(t.Context())
		require.ErrorIs(t, err, ErrOwnedByOtherCluster)
		require.NoError(t, o.Close(t.Context()))
	})
}
