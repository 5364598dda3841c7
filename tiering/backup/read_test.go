package backup

import (
	"context"
	"io"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

func TestReadFallsBackPastDamage(t *testing.T) {
	store := mem.New()
	l := manifest.Layout{Store: store.Location(), Location: "here"}
	put := func(n ObjectName, data []byte, err error) {
		if err == nil {
			_, err = store.Put(t.Context(), n.Key(l), objstore.NewBytesBody(data), objstore.PutOptions{})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	snapshot := &Snapshot{ClusterID: "c", Topics: []Topic{{ID: TopicID(cluster.NewUUID()), Name: "t", Partitions: 2}}}
	data, err := Encode(snapshot)
	put(ObjectName{1, SnapshotSeries, 9, 10}, data, err)
	put(ObjectName{1, SnapshotSeries, 10, 1}, data[:len(data)-1], nil)
	put(ObjectName{2, 7, 1, 1}, nil, nil)
	offsets := &Offsets{Groups: []Group{{ID: "g", Offsets: []Offset{{Topic: snapshot.Topics[0].ID, Offset: 5}}}}}
	data, err = Encode(offsets)
	put(ObjectName{1, 12, 0, 1}, data, err)

	all, err := Read(t.Context(), store, l)
	if err != nil || len(all) != 2 {
		t.Fatalf("read %+v, %v", all, err)
	}
	if b := all[0]; b.Generation != 2 || len(b.Offsets) != 0 || len(b.Damaged) != 1 || b.Damaged[0].Replaced {
		t.Errorf("generation 2 is %+v", b)
	}
	if b := all[1]; !reflect.DeepEqual(b.Snapshot, snapshot) || !reflect.DeepEqual(b.Offsets, []*Offsets{offsets}) ||
		len(b.Damaged) != 1 || !b.Damaged[0].Replaced {
		t.Errorf("generation 1 is %+v", b)
	}
}

// replacingStore replaces one object with another when it is read.
type replacingStore struct {
	objstore.Store
	old, next string
	data      []byte
}

func (s replacingStore) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	if key == s.old {
		_, _ = s.Put(ctx, s.next, objstore.NewBytesBody(s.data), objstore.PutOptions{})
		_ = s.Delete(ctx, key)
	}
	return s.Store.Get(ctx, key, off, n)
}

func TestAReplacedSnapshotIsNoDamage(t *testing.T) {
	data, err := Encode(&Snapshot{})
	require.NoError(t, err)
	s := replacingStore{Store: mem.New(), data: data}
	l := manifest.Layout{Store: s.Location(), Location: "here"}
	s.old = ObjectName{1, SnapshotSeries, 0, 1}.Key(l)
	s.next = ObjectName{1, SnapshotSeries, 0, 2}.Key(l)
	_, err = s.Put(t.Context(), s.old, objstore.NewBytesBody(data), objstore.PutOptions{})
	require.NoError(t, err)
	all, err := Read(t.Context(), s, l)
	require.NoError(t, err)
	require.Empty(t, all[0].Damaged)
	require.Equal(t, s.next, all[0].SnapshotKey)
}
