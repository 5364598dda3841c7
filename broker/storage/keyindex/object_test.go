package keyindex

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

func openEmpty(t *testing.T) (*Index, *Partition) {
	x, err := Open(Config{FS: disktest.NewCrash(1), Dir: "/index"})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, x.Close()) })
	p, err := x.Open(cluster.TopicPartition{})
	require.NoError(t, err)
	require.NoError(t, p.Reset(0))
	return x, p
}

// A feed that is abandoned inside an object has stored its merges, and the next one goes on.
func TestFeedOfObjectsGoesOnWhereItEnded(t *testing.T) {
	x, p := openEmpty(t)
	feed := func(f *Feed, object byte, n int) {
		base := cluster.Offset(object-1) * 200
		f.BeginObject(cluster.SegmentID{object}, base, base+200, 1000)
		for i := range n {
			e := Entry{Offset: base + cluster.Offset(i), Kind: Value, Key: fmt.Append(nil, int(object-1)*150+i), Bytes: 10}
			if i >= 190 {
				e.Kind = Tombstone
			}
			require.NoError(t, f.AddEntry(e))
		}
	}
	f := p.NewFeed(1)
	feed(f, 1, 200)
	feed(f, 2, 100)
	p, err := x.Open(cluster.TopicPartition{})
	require.NoError(t, err)
	require.EqualValues(t, 4*bufferedKeysMin+8, p.Position().Offset, "four full tables, and 8 keys came twice")
	f = p.NewFeed(1)
	feed(f, 2, 200)
	_, err = f.Commit(Position{Offset: 400})
	require.NoError(t, err)

	require.True(t, p.IndexesRemoteTier())
	require.Equal(t, []Segment{
		{
			Next:        200,
			Bytes:       1000,
			Records:     200,
			RecordBytes: 2000,
			DeadRecords: 50,
			DeadBytes:   500,
			Object:      Object{ID: cluster.SegmentID{1}, SupersededFrom: 3 * bufferedKeysMin},
		},
		{
			Base:        200,
			Next:        400,
			Bytes:       1000,
			Records:     200,
			RecordBytes: 2000,
			Tombstones:  10,
			Object:      Object{ID: cluster.SegmentID{2}, First: 200, TombstoneBytes: 100},
		},
	}, p.Segments())
}

func TestClaimedIndexIsNotDropped(t *testing.T) {
	x, p := openEmpty(t)
	release, ok := x.Claim(p.tp)
	require.True(t, ok)
	_, ok = x.Claim(p.tp)
	require.False(t, ok)
	for _, left := range []int{1, 0} {
		require.NoError(t, x.Drop(p.tp))
		all, err := x.Partitions()
		require.NoError(t, err)
		require.Len(t, all, left)
		release()
	}
}
