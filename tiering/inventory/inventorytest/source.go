// Package inventorytest fills an object store in memory with segments and manifests, for tests of their readers.
package inventorytest

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
	"strandline/tiering/segmentobject"
)

// Source is the store of a source with one partition. Its objects have the right sizes, and no content.
type Source struct {
	T      testing.TB
	Writer manifest.Writer
	TP     cluster.TopicPartition
	Basis  cluster.Offset // of the objects that Build makes
}

func NewSource(t testing.TB) *Source {
	store, err := drivers.Open(context.Background(), drivers.Config{URL: "mem:"})
	require.NoError(t, err)
	w := manifest.Writer{Store: store, Layout: manifest.Layout{Store: store.Location(), Location: "loc"}}
	return &Source{t, w, cluster.TopicPartition{Topic: TopicIDOf("t")}, 0}
}

func (s *Source) Put(key string, data []byte) {
	_, err := s.Writer.Store.Put(context.Background(), key, objstore.NewBytesBody(data), objstore.PutOptions{})
	require.NoError(s.T, err)
}

func (s *Source) Segment(base, end cluster.Offset) manifest.Segment {
	id := cluster.SegmentID(cluster.NewUUID())
	seg := manifest.Segment{
		ID:   id,
		Base: base,
		End:  end,
		Key:  s.Writer.Layout.SegmentKey(s.TP, base, id),
		Object: request.ObjectSummary{
			ObjectBytes:   3,
			SegmentBytes:  1,
			IndexPosition: 1,
			IndexBytes:    1,
			FooterBytes:   1,
			MaxTimestamp:  int64(end),
		},
	}
	s.Put(seg.Key, []byte("seg"))
	return seg
}

func (s *Source) ManifestOf(sequence uint64, createdMs int64, segments ...manifest.Segment) *manifest.Manifest {
	return &manifest.Manifest{
		TopicName:      "t",
		Partition:      s.TP,
		PartitionCount: 1,
		Version:        manifest.Version{Sequence: sequence},
		CreatedMs:      createdMs,
		LogStart:       segments[0].Base,
		LiveStart:      segments[0].Base,
		RemoteEnd:      segments[len(segments)-1].End,
		Segments:       segments,
	}
}

func (s *Source) Write(m *manifest.Manifest) string {
	key := s.Writer.Layout.ManifestKey(s.TP, m.Version)
	s.Put(key, m.Encode())
	return key
}

// WithRetention writes ten manifests at the times 100, 200 and so on. Each adds ten offsets, and keeps thirty.
func (s *Source) WithRetention() (segments []manifest.Segment, keys []string) {
	for i := range 10 {
		segments = append(segments, s.Segment(cluster.Offset(10+10*i), cluster.Offset(20+10*i)))
		keys = append(keys, s.Write(s.ManifestOf(uint64(i+1), int64(100*(i+1)), segments[max(0, i-2):]...)))
	}
	return segments, keys
}

// At returns another partition of the same store.
func (s *Source) At(id string, partition int32) *Source {
	return &Source{s.T, s.Writer, cluster.TopicPartition{Topic: TopicIDOf(id), Partition: partition}, 0}
}

// Upload writes a readable object with one record.
func (s *Source) Upload(topic string, base cluster.Offset) manifest.Segment {
	builder := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: base})
	builder.Add(1, nil, []byte("v"))
	batch, id := builder.Build(), cluster.NewSegmentID()
	object, err := segmentobject.Build(s.T.Context(), segmentobject.Source{
		TopicName: topic,
		Topic:     s.TP.Topic,
		Partition: s.TP.Partition,
		Segment:   id,
		Base:      base,
		End:       base + 1,
		Created:   time.UnixMilli(100),
		Batches:   bytes.NewReader(batch),
		Bytes:     int64(len(batch)),
		Epochs:    []leaderepoch.Entry{{}},
	})
	require.NoError(s.T, err)
	key := s.Writer.Layout.SegmentKey(s.TP, base, id)
	_, err = s.Writer.Store.Put(s.T.Context(), key, object, object.PutOptions())
	require.NoError(s.T, err)
	return manifest.Segment{ID: id, Base: base, End: base + 1, Key: key, Object: object.Summary()}
}

// Fill writes objects, of which only the last is readable, and their manifest.
func (s *Source) Fill(topic string, objects cluster.Offset) (segments []manifest.Segment, _ *manifest.Manifest) {
	for base := range objects - 1 {
		segments = append(segments, s.Segment(base, base+1))
	}
	segments = append(segments, s.Upload(topic, objects-1))
	header := s.ManifestOf(1, 100, segments...)
	header.TopicName = topic
	m, err := s.Writer.Write(s.T.Context(), nil, *header, func(cluster.Offset) iter.Seq2[manifest.Segment, error] {
		return func(yield func(manifest.Segment, error) bool) {
			for _, seg := range segments {
				yield(seg, nil)
			}
		}
	})
	require.NoError(s.T, err)
	return segments, m
}

// Stamped uploads a record for each timestamp. Its batches of three are large enough for entries in the time index.
func (s *Source) Stamped(base cluster.Offset, createdMs int64, timestamps ...int64) manifest.Segment {
	return s.Build(segmentobject.Source{Base: base, Created: time.UnixMilli(createdMs)}, timestamps)
}

// Erase uploads what an erasure makes of an object, with a record for each timestamp.
func (s *Source) Erase(
	input manifest.Segment, epoch cluster.LeaderEpoch, createdMs int64, timestamps ...int64,
) manifest.Segment {
	return s.Build(segmentobject.Source{
		Segment:     manifest.MarkErasure(cluster.NewSegmentID()),
		Base:        input.Base,
		End:         input.End,
		LeaderEpoch: epoch,
		Created:     time.UnixMilli(createdMs),
		Rewritten:   true,
	}, timestamps)
}

// Build uploads a record for each timestamp. It chooses the id and the end offset, unless the source has them.
func (s *Source) Build(source segmentobject.Source, timestamps []int64) manifest.Segment {
	var batches []byte
	next := source.Base
	for chunk := range slices.Chunk(timestamps, 3) {
		builder := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: next})
		for _, timestamp := range chunk {
			builder.Add(timestamp, []byte("k"), make([]byte, 4000))
			next++
		}
		batches = append(batches, builder.Build()...)
	}
	source.TopicName = "t"
	source.Topic = s.TP.Topic
	source.End = max(source.End, next)
	source.Segment = cmp.Or(source.Segment, manifest.MarkBasis(cluster.NewSegmentID(), s.Basis))
	source.Batches = bytes.NewReader(batches)
	source.Bytes = int64(len(batches))
	source.Epochs = []leaderepoch.Entry{{}}
	object, err := segmentobject.Build(s.T.Context(), source)
	require.NoError(s.T, err)
	key := s.Writer.Layout.SegmentKey(s.TP, source.Base, source.Segment)
	_, err = s.Writer.Store.Put(s.T.Context(), key, object, object.PutOptions())
	require.NoError(s.T, err)
	return manifest.Segment{
		ID:          source.Segment,
		Base:        source.Base,
		End:         source.End,
		LeaderEpoch: source.LeaderEpoch,
		Key:         key,
		Object:      object.Summary(),
	}
}

// Sizes lists the partition's objects.
func (s *Source) Sizes() (sizes manifest.Sizes) {
	for info, err := range s.Writer.Store.List(context.Background(), s.Writer.Layout.PartitionPrefix(s.TP), "") {
		require.NoError(s.T, err)
		sizes.Set(info.Key, info.Bytes)
	}
	return sizes
}

// TopicIDOf returns the id that spells a name.
func TopicIDOf(name string) (id cluster.TopicID) {
	copy(id[:], name)
	return id
}
