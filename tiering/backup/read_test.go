package backup

import (
	"reflect"
	"testing"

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
	if b := all[1]; !reflect.DeepEqual(b.Snapshot, snapshot) || !reflect.DeepEqual(b.Offsets, []*Offsets{offsets}) || len(b.Damaged) != 1 || !b.Damaged[0].Replaced {
		t.Errorf("generation 1 is %+v", b)
	}
}
