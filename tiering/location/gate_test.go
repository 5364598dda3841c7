package location

import (
	"iter"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/peer"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

// oneSegment is a catalog with one live segment, uploaded under the prefix "old".
type oneSegment struct{ watch.Catalog }

func segmentKey(prefix string) string {
	return manifest.Layout{Store: objstore.Location{Prefix: prefix}, Location: "loc"}.SegmentKey(cluster.TopicPartition{},
		0, cluster.SegmentID{})
}

func (oneSegment) DeletedTopics() []catalog.DeletedTopic { return nil }

func (oneSegment) Partitions() iter.Seq[cluster.TopicPartition] {
	return slices.Values([]cluster.TopicPartition{{}})
}

func (oneSegment) Summary(cluster.TopicPartition) (catalog.Summary, bool) {
	return catalog.Summary{Location: "loc", LiveCount: 1, RemoteEnd: 1}, true
}

func (oneSegment) Live(cluster.TopicPartition, cluster.Offset) iter.Seq2[catalog.Segment, error] {
	var s catalog.Segment
	s.Key, s.Location, s.End, s.Object.ObjectBytes = segmentKey("old"), "loc", 1, 3
	return func(yield func(catalog.Segment, error) bool) { yield(s, nil) }
}

// lone is the metadata of a lone broker.
type lone struct{ Metadata }

func (lone) Image() *image.Image    { return image.Empty() }
func (lone) Catalog() watch.Catalog { return oneSegment{} }

type bucket struct {
	objstore.Store
	prefix string
}

func newBucket(prefix string) bucket { return bucket{mem.New(), prefix} }

func (b bucket) Location() objstore.Location {
	return objstore.Location{Scheme: objstore.SchemeS3, Bucket: "b", Prefix: b.prefix}
}

func newFiles() Files {
	fs := disktest.NewCrash(1)
	return Files{FS: fs, Ballast: fs, MetadataDir: "/", Logger: slog.New(slog.DiscardHandler)}
}

func newGate(t *testing.T, files Files, store objstore.Store) *Gate {
	mesh := peer.New(memnet.New().Host("a"), peer.Identity{})
	t.Cleanup(func() { require.NoError(t, mesh.Close()) })
	g := New(Config{
		Files:    files,
		Mesh:     mesh,
		Store:    store,
		Logger:   files.Logger,
		Metadata: func() Metadata { return lone{} },
	})
	g.InitOwnership("ours")
	return g
}

func requireRefusal(t *testing.T, err error, text string) {
	t.Helper()
	require.ErrorAs(t, err, new(*RefusedError))
	require.ErrorContains(t, err, text)
}

func TestAnotherStoreNeedsACompleteCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, files, moved := t.Context(), newFiles(), newBucket("new")
		require.NoError(t, newGate(t, files, newBucket("old")).Verify(ctx))

		g := newGate(t, files, moved)
		requireRefusal(t, g.Verify(ctx), "strandline tier move s3://b/old s3://b/new")
		require.Regexp(t, "tier move.*set it to.*a new node.*if those records may be lost, delete", g.Verify(ctx).Error())
		require.NoError(t, g.ownership.PutOwner(ctx, Owner{LocationID: "loc", Generation: 1}))
		requireRefusal(t, g.Verify(ctx), "1 of 1 live remote segments are missing")
		overwrite(t, moved, segmentKey("new"), "ab")
		requireRefusal(t, g.Verify(ctx), "wrong size")
		overwrite(t, moved, segmentKey("new"), "abc")
		require.NoError(t, g.Verify(ctx))

		requireRefusal(t, newGate(t, files, newBucket("old")).Verify(ctx), "set it to s3://b/new again")
	})
}

func TestALossIsAcceptedForOneStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, files := t.Context(), newFiles()
		require.NoError(t, newGate(t, files, newBucket("old")).Verify(ctx))
		g := newGate(t, files, newBucket("new"))
		require.NoError(t, g.ownership.PutOwner(ctx, Owner{LocationID: "loc", Generation: 1}))
		requireRefusal(t, g.Verify(ctx), "run: touch /accept-data-loss")
		require.NoError(t, disk.WriteFileAtomic(files.FS, "/accept-data-loss", nil))
		require.NoError(t, g.Verify(ctx))
		require.NoError(t, files.RemoveAcceptLossFile())
		require.False(t, files.AcceptsLoss())
	})
}

func TestDamagedStoreRecordNamesItsRemedy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := newFiles()
		g := newGate(t, files, newBucket("old"))
		require.NoError(t, disk.WriteFileAtomic(files.FS, "/"+storeAddressFileName, nil))
		requireRefusal(t, g.Verify(t.Context()), "run: rm /"+storeAddressFileName)
		require.NoError(t, files.FS.Remove("/"+storeAddressFileName))
		require.NoError(t, g.Verify(t.Context()))
	})
}

func TestMirrorsOfTheClaimRecord(t *testing.T) {
	files := newFiles()
	files.LogDirs = []string{"/missing", "/logs"}
	require.NoError(t, files.FS.MkdirAll("/logs"))
	require.False(t, files.ClaimRecordRemoved(), "a first start")
	require.NoError(t, files.saveClaims([]byte(`{"format":1,"incarnations":{"loc":["a","b"]}}`)))

	restored := []byte(`{"format":1,"incarnations":{"loc":["a"]}}`)
	require.NoError(t, disk.WriteFileAtomic(files.FS, files.path(claimRecordFileName), restored))
	require.NoError(t, files.ForgetRestoredClaims())
	data, err := files.loadClaims()
	require.NoError(t, err)
	require.Contains(t, string(data), `["a","b"]`)
	require.False(t, files.ClaimRecordRemoved())

	require.NoError(t, files.remove(claimRecordFileName))
	require.True(t, files.ClaimRecordRemoved())
	data, err = files.loadClaims()
	require.NoError(t, err)
	require.Nil(t, data)

	files.LogDirs = nil
	require.NoError(t, files.saveClaims(restored))
	require.NoError(t, files.ForgetRestoredClaims())
	require.False(t, files.exists(files.path(claimRecordFileName)))
}

func TestWhichTopicsWantTheTier(t *testing.T) {
	g := &Gate{cfg: Config{Broker: config.Broker{TierByDefault: true}}}
	require.True(t, g.wantsTier(request.NewTopic{Name: "t"}))
	require.False(t, g.wantsTier(request.NewTopic{Name: "__consumer_offsets"}))
	require.False(t,
		g.wantsTier(request.NewTopic{Name: "t", Configs: map[string]string{image.RemoteStorageEnableKey: "false"}}))
	g.cfg.Broker.TierByDefault = false
	require.False(t, g.wantsTier(request.NewTopic{Name: "t"}))
	require.True(t,
		g.wantsTier(request.NewTopic{Name: "t", Configs: map[string]string{image.RemoteStorageEnableKey: " TRUE"}}))
}

func TestAReplacedMetadataDiskIsNoRemovedClaimRecord(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		files := newFiles()
		files.LogDirs = []string{"/missing", "/logs"}
		require.NoError(t, files.FS.MkdirAll("/logs"))
		require.NoError(t, files.saveClaims([]byte(`{"format":1}`)))
		files.removeMirrorsOfReplacedDisk()
		require.True(t, files.hasClaimMirror())
		require.NoError(t, files.remove(claimRecordFileName))
		if !replaced {
			require.NoError(t, disk.WriteFileAtomic(files.FS, files.path(storeAddressFileName), nil))
		}
		files.removeMirrorsOfReplacedDisk()
		require.Equal(t, !replaced, files.ClaimRecordRemoved())
	}
}
