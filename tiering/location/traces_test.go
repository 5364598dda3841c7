package location

import (
	"context"
	"fmt"
	"regexp"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

func snapshotOf(owner Owner) func(context.Context, objstore.Store, manifest.Layout) (Owner, error) {
	return func(context.Context, objstore.Store, manifest.Layout) (Owner, error) { return owner, nil }
}

func putSegment(t *testing.T, store objstore.Store, location string) {
	t.Helper()
	layout := manifest.Layout{Store: store.Location(), Location: location}
	overwrite(t, store, layout.SegmentKey(cluster.TopicPartition{Topic: cluster.TopicID{1}}, 0, cluster.SegmentID{1}),
		"x")
}

func TestRemedyForALostOwnerLeadsToATakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, damaged := range []bool{false, true} {
			for want, snapshot := range map[Owner]Owner{
				{Format: 1, ClusterID: "old", LocationID: "loc", Generation: 2}:          {ClusterID: "old", Generation: 2},
				{Format: 1, ClusterID: unknownCluster, LocationID: "loc", Generation: 1}: {},
			} {
				store := mem.New()
				for i := range searchKeysPerListing + 1 {
					overwrite(t, store, store.Location().Key("images", fmt.Sprint(i)), "x")
				}
				putSegment(t, store, "loc")
				o := NewOwnership(OwnershipConfig{Store: store, ClusterID: "new", LastWriter: snapshotOf(snapshot)})
				key := o.ownerKey(want.Generation)
				if damaged {
					overwrite(t, store, key, "x")
				}
				_, err := o.Check(t.Context())
				require.ErrorContains(t, err, key)
				require.ErrorContains(t, err, "strandline tier recover")
				require.Equal(t, err, o.ForeignOwnerError())

				overwrite(t, store, key, regexp.MustCompile(`{.*}`).FindString(err.Error()))
				owner, _, err := o.PeekOwner(t.Context(), ownerReadTimeout)
				require.NoError(t, err)
				require.Equal(t, want, owner)
				require.NoError(t, o.TakeOver(t.Context(), owner, nil))
				require.NoError(t, o.ForeignOwnerError())
				require.Equal(t, want.Generation+1, o.Generation())
			}
		}
	})
}

func TestOwnDataWithoutAnOwnerIsClaimedAgain(t *testing.T) {
	record := []byte(`{"format":1,"incarnations":{"loc":["a"]}}`)
	for generation, cfg := range map[uint64]OwnershipConfig{
		1: {Lease: LeaseConfig{Load: func() ([]byte, error) { return record, nil }}},
		3: {LastWriter: snapshotOf(Owner{ClusterID: "ours", Generation: 3})},
	} {
		cfg.Store, cfg.ClusterID = mem.New(), "ours"
		overwrite(t, cfg.Store, cfg.Store.Location().Key("loc", fmt.Sprintf("backup/%020d/cluster-0-0", generation)), "x")
		o := NewOwnership(cfg)
		layout, err := o.Check(t.Context())
		require.NoError(t, err)
		require.Equal(t, "loc", layout.Location)
		require.Equal(t, generation, o.Generation())
	}
}

func TestBundlesHideNoDataAndAreNoData(t *testing.T) {
	store := mem.New()
	for i := range searchListingsMax*searchKeysPerListing + 1 {
		overwrite(t, store,
			fmt.Sprintf("%s20200101T0000/1-00000000000000ab-%010d", manifest.BundlePrefix(store.Location()), i), "x")
	}
	o := NewOwnership(OwnershipConfig{Store: store, ClusterID: "new"})
	folders, err := o.dataFolders(t.Context())
	require.NoError(t, err)
	require.Empty(t, folders)
	putSegment(t, store, "loc")
	_, err = o.Check(t.Context())
	require.ErrorIs(t, err, ErrOwnedByOtherCluster)
}

func TestUnrelatedObjectsAreNoClustersData(t *testing.T) {
	store := mem.New()
	for _, key := range []string{"readme", "db/backup/monday", "a/b/c/d/e.seg"} {
		overwrite(t, store, store.Location().Key(key), "x")
	}
	putSegment(t, store, "other-prefix/loc")
	_, err := NewOwnership(OwnershipConfig{Store: store, ClusterID: "new"}).Check(t.Context())
	require.NoError(t, err)
}
