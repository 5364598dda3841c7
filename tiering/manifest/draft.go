package manifest

import (
	"crypto/sha256"
	"iter"
	"slices"

	"strandline/internal/cluster"
	"strandline/tiering/objstore"
)

// SegmentsAfter yields the live segments that end above an offset, in order.
type SegmentsAfter = func(cluster.Offset) iter.Seq2[Segment, error]

// Previous is the manifest whose runs the next one may reuse.
type Previous struct {
	Manifest *Manifest // may be nil; its Segments are not used
	// Own says that this leader has written it in its current epoch. Only then does an equal generation prove that no
	// segment was replaced, because generations can repeat after a recovery.
	Own bool
}

// Draft is a manifest with its new runs, before they are stored.
type Draft struct {
	manifest Manifest
	runs     []encodedRun
}

type encodedRun struct {
	key  string
	data []byte
}

// Draft prepares what Write would store, without a request to the store. Unless segments may have been replaced, it
// reads only those after the previous manifest's runs.
func (w Writer) Draft(previous Previous, m Manifest, segments SegmentsAfter) (*Draft, error) {
	d := &Draft{}
	b := builder{w: w, m: m}
	b.newRun = func(key string, data []byte) error {
		d.runs = append(d.runs, encodedRun{key, data})
		return nil
	}
	if err := b.build(previous, segments); err != nil {
		return nil, err
	}
	d.manifest = b.m
	return d, nil
}

// builder fills in the runs and segments of m.
type builder struct {
	w      Writer
	m      Manifest
	newRun func(key string, data []byte) error
}

func (b *builder) build(previous Previous, segments SegmentsAfter) error {
	m := &b.m
	m.Location = b.w.Layout.Location
	m.Runs, m.Segments = nil, nil
	doubtful := m.reuseRuns(previous)
	from := m.LogStart
	if n := len(m.Runs); n > 0 {
		from = m.Runs[n-1].End
	}
	for s, err := range segments(from) {
		if err != nil {
			return err
		}
		m.Segments = append(m.Segments, s)
		if r, ok := doubtful[s.End]; ok && m.endsWith(r) {
			err = b.cutRuns(len(m.Segments) - int(r.Count))
			m.Runs = append(m.Runs, r)
			m.Segments = m.Segments[:0]
		} else if len(m.Segments) >= 2*b.w.runSegments() {
			err = b.cutRuns(b.w.runSegments())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reuseRuns gives m the previous runs that have live segments. If a swap may have outdated any run, it returns them all
// instead, by end offset (M4).
func (m *Manifest) reuseRuns(previous Previous) (doubtful map[cluster.Offset]RunRef) {
	if previous.Manifest == nil {
		return nil
	}
	unchanged := !m.Compacted() || (previous.Own && previous.Manifest.Generation == m.Generation)
	doubtful = map[cluster.Offset]RunRef{}
	for _, r := range previous.Manifest.Runs {
		if !unchanged {
			doubtful[r.End] = r
		} else if r.End > m.LiveStart && r.End <= m.RemoteEnd {
			m.Runs = append(m.Runs, r)
		}
	}
	return doubtful
}

func (m *Manifest) encodeRun(segments []Segment) []byte {
	return (&Run{Partition: m.Partition, Segments: segments, Compacted: m.Compacted()}).Encode()
}

// endsWith reports whether m.Segments ends with exactly the segments of the Run that r refers to.
func (m *Manifest) endsWith(r RunRef) bool {
	first := len(m.Segments) - int(r.Count)
	return first >= 0 && sha256.Sum256(m.encodeRun(m.Segments[first:])) == r.Digest
}

// cutRuns moves the first n entries of m.Segments into new runs.
func (b *builder) cutRuns(n int) error {
	m := &b.m
	for segments := range slices.Chunk(m.Segments[:n], b.w.runSegments()) {
		data := m.encodeRun(segments)
		ref := RunRef{
			Key:    b.w.Layout.runKey(m.Partition, segments[0].Base, cluster.NewUUID()),
			Base:   segments[0].Base,
			End:    segments[len(segments)-1].End,
			Count:  int32(len(segments)),
			Bytes:  int64(len(data)),
			CRC32C: objstore.CRC32C(data),
		}
		if m.Compacted() {
			ref.Digest = sha256.Sum256(data)
		}
		if err := b.newRun(ref.Key, data); err != nil {
			return err
		}
		m.Runs = append(m.Runs, ref)
	}
	m.Segments = slices.Delete(m.Segments, 0, n)
	return nil
}
