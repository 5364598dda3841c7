package manifest

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

// readBack stores a manifest's bytes and one run, and reads all segments. The keys in them have another prefix than the
// store.
func readBack(t *testing.T, data []byte, run *Run) (live []Segment, _ error) {
	store := mem.New()
	w := Writer{Store: store, Layout: Layout{Store: store.Location(), Location: "loc"}}
	key := w.Layout.ManifestKey(testPartition, sample().Version)
	require.NoError(t, w.put(t.Context(), key, data))
	require.NoError(t, w.put(t.Context(), w.Layout.runKey(testPartition, 0, id(1)), run.Encode()))
	m, err := w.Read(t.Context(), key)
	if err != nil {
		return nil, err
	}
	for s, err := range w.LiveSegments(t.Context(), m) {
		if err != nil {
			return nil, err
		}
		require.True(t, strings.HasPrefix(w.Layout.Relocate(s.Key), w.Layout.PartitionPrefix(testPartition)), s.Key)
		live = append(live, s)
	}
	return live, nil
}

// sampleWithRun returns a readable manifest and its run, after change has altered them.
func sampleWithRun(change func(*Manifest, *Run)) (*Manifest, *Run) {
	m, run := sample(), &Run{Partition: testPartition, Segments: []Segment{segment(0), segment(1)}}
	m.Runs[0].Key = testLayout().runKey(testPartition, 0, id(1))
	change(m, run)
	for i := range m.Runs {
		m.Runs[i].Bytes, m.Runs[i].CRC32C = int64(len(run.Encode())), objstore.CRC32C(run.Encode())
	}
	return m, run
}

func TestImpossibleContentIsDamage(t *testing.T) {
	m, run := sampleWithRun(func(*Manifest, *Run) {})
	live, err := readBack(t, m.Encode(), run)
	require.NoError(t, err)
	require.Len(t, live, 4)

	l, other := testLayout(), cluster.TopicPartition{Topic: testPartition.Topic, Partition: 13}
	for name, change := range map[string]func(*Manifest, *Run){
		"another partition":  func(m *Manifest, _ *Run) { m.Partition = other },
		"another version":    func(m *Manifest, _ *Run) { m.Sequence++ },
		"name":               func(m *Manifest, _ *Run) { m.TopicName = "../\x1b" },
		"partition count":    func(m *Manifest, _ *Run) { m.PartitionCount = math.MaxInt32 },
		"log start":          func(m *Manifest, _ *Run) { m.LogStart = -5 },
		"remote end":         func(m *Manifest, _ *Run) { m.RemoteEnd = math.MaxInt64 },
		"segment end":        func(m *Manifest, _ *Run) { m.Segments[1].End = math.MaxInt64 },
		"empty segment":      func(m *Manifest, _ *Run) { m.Segments[1].End = m.Segments[1].Base },
		"epoch":              func(m *Manifest, _ *Run) { m.Segments[1].Object.LastEpoch = math.MaxInt32 },
		"segment twice":      func(m *Manifest, _ *Run) { m.Segments[1].ID = m.Segments[0].ID },
		"key outside":        func(m *Manifest, _ *Run) { m.Segments[0].Key = "secrets/a.seg" },
		"key of a neighbour": func(m *Manifest, _ *Run) { m.Segments[0].Key = l.SegmentKey(other, 20, id(1)) },
		"key that climbs": func(m *Manifest, _ *Run) {
			m.Segments[0].Key = l.PartitionPrefix(testPartition) + `..\..\a.seg`
		},
		"key of a manifest": func(m *Manifest, _ *Run) { m.Segments[0].Key = l.ManifestKey(testPartition, m.Version) },
		"long key": func(m *Manifest, _ *Run) {
			m.Segments[0].Key = strings.Repeat("a/", 1000) + m.Segments[0].Key
		},
		"run outside":           func(m *Manifest, _ *Run) { m.Runs[0].Key = "owner/1" },
		"run twice":             func(m *Manifest, _ *Run) { m.Runs = append(m.Runs, m.Runs[0]) },
		"run of other offsets":  func(_ *Manifest, r *Run) { r.Segments = r.Segments[:1] },
		"run of a neighbour":    func(_ *Manifest, r *Run) { r.Partition = other },
		"key outside, in a run": func(_ *Manifest, r *Run) { r.Segments[1].Key = "secrets/a.seg" },
	} {
		m, run := sampleWithRun(change)
		_, err := readBack(t, m.Encode(), run)
		require.ErrorIs(t, err, ErrCorrupt, name)
		require.Regexp(t, `^"[^"]*/12/(manifest|run)-`, err.Error(), name)
	}
}

func TestListsAreBounded(t *testing.T) {
	_, err := DecodeRun("k", (&Run{Segments: make([]Segment, segmentsMax+1)}).Encode())
	require.ErrorIs(t, err, ErrCorrupt)
	_, err = Decode("k", (&Manifest{Runs: make([]RunRef, runsMax+1)}).Encode())
	require.ErrorIs(t, err, ErrCorrupt)
}

// Whatever is read names only its own partition's objects, which readBack asserts.
func FuzzRead(f *testing.F) {
	m, run := sampleWithRun(func(*Manifest, *Run) {})
	f.Add(m.Encode())
	f.Add(compactedSample().Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) >= manifestHeaderBytes+trailerBytes { // let the fuzzer past the checksum
			binary.BigEndian.PutUint32(b[len(b)-4:], crc32.Checksum(b[:len(b)-4], castagnoli))
		}
		_, _ = readBack(t, b, run)
	})
}

// A partition has one prefix, and a number that a topic can have.
func FuzzParseKey(f *testing.F) {
	l := testLayout()
	for _, n := range []int32{0, 12, -1, PartitionsMax, math.MaxInt32} {
		f.Add(l.SegmentKey(cluster.TopicPartition{Topic: id(3), Partition: n}, 7, id(9)))
	}
	f.Add(strings.Replace(l.ManifestKey(testPartition, Version{1, 2}), "/12/", "/+012/", 1))
	f.Fuzz(func(t *testing.T, key string) {
		if tp, _, ok := l.ParseKey(key); ok {
			require.True(t, strings.HasPrefix(key, l.PartitionPrefix(tp)))
			require.NoError(t, CheckRange("partition", tp.Partition, 0, PartitionsMax-1))
		}
	})
}
