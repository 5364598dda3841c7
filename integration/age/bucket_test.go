package age

import (
	"bytes"
	"encoding/binary"
	"io"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit/distant"
	"strandline/internal/cluster"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/s3"
	"strandline/tiering/segmentobject"
)

const (
	oldTopic      = "old"
	oldPartitions = 2
)

// bucket is the store of a lost cluster, with one object of one record for each hour and partition of oldTopic.
type bucket struct {
	*distant.Store
	layout manifest.Layout
	hours  int
	newID  func(cluster.Offset) cluster.SegmentID
}

func randomID(cluster.Offset) cluster.SegmentID { return cluster.NewSegmentID() }

// risingID makes a large recovery quicker, because the catalog's lookups by id then stay in its cache.
func risingID(offset cluster.Offset) cluster.SegmentID {
	id := cluster.NewSegmentID()
	binary.BigEndian.PutUint32(id[:], uint32(offset))
	return id
}

func newBucket(b testing.TB, partitions int32, hours int, newID func(cluster.Offset) cluster.SegmentID) bucket {
	server := distant.Start(b)
	store, err := s3.Open(b.Context(), httpstore.Config{
		Bucket:          distant.Bucket,
		Prefix:          "tier",
		Endpoint:        server.URL,
		AccessKeyID:     "distant",
		SecretAccessKey: "distant",
	})
	require.NoError(b, err)
	defer func() { _ = store.Close() }()

	k := bucket{server, manifest.Layout{Store: store.Location(), Location: "aged"}, hours, newID}
	owner := location.NewOwnership(location.OwnershipConfig{Store: store, ClusterID: "lost"})
	require.NoError(b, owner.PutOwner(b.Context(), location.Owner{LocationID: k.layout.Location, Generation: 1}))
	topic := cluster.NewTopicID()
	for n := range partitions {
		header := manifest.Manifest{
			ClusterID:      "lost",
			TopicName:      oldTopic,
			Partition:      cluster.TopicPartition{Topic: topic, Partition: n},
			PartitionCount: partitions,
			RemoteEnd:      cluster.Offset(hours),
			CreatedMs:      time.Now().UnixMilli(),
			Configs:        map[string]string{"retention.ms": "-1"},
		}
		var segments segmentList
		for offset := range header.RemoteEnd {
			segments = append(segments, k.putSegment(b, header.Partition, offset))
		}
		_, err := manifest.Writer{Store: store, Layout: k.layout}.Write(b.Context(), nil, header, segments.from)
		require.NoError(b, err)
	}
	return k
}

// segmentList holds segments of one record each, by offset.
type segmentList []manifest.Segment

func (l segmentList) from(offset cluster.Offset) iter.Seq2[manifest.Segment, error] {
	return func(yield func(manifest.Segment, error) bool) {
		for _, s := range l[offset:] {
			if !yield(s, nil) {
				return
			}
		}
	}
}

func hoursAgo(hours int) time.Time { return time.Now().Add(-time.Duration(hours) * time.Hour) }

func (bu bucket) putSegment(b testing.TB, tp cluster.TopicPartition, offset cluster.Offset) manifest.Segment {
	written := hoursAgo(bu.hours - int(offset))
	builder := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: offset})
	builder.Add(written.UnixMilli(), nil, []byte("old"))
	batch := builder.Build()
	id := bu.newID(offset)
	object, err := segmentobject.Build(b.Context(), segmentobject.Source{
		TopicName: oldTopic,
		Topic:     tp.Topic,
		Partition: tp.Partition,
		Segment:   id,
		Base:      offset,
		End:       offset + 1,
		Created:   written,
		Batches:   bytes.NewReader(batch),
		Bytes:     int64(len(batch)),
		Epochs:    []leaderepoch.Entry{{}},
	})
	require.NoError(b, err)
	data, err := io.ReadAll(io.NewSectionReader(object, 0, object.Size()))
	require.NoError(b, err)
	key := bu.layout.SegmentKey(tp, offset, id)
	bu.Put(key, data, written)
	return manifest.Segment{ID: id, Base: offset, End: offset + 1, Key: key, Object: object.Summary()}
}

// segments counts the segment objects with a prefix.
func (bu bucket) segments(prefix string) (count int) {
	for _, e := range bu.List(prefix) {
		if strings.HasSuffix(e.Key, manifest.SegmentSuffix) {
			count++
		}
	}
	return count
}
