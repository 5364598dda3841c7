package inventory

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"unique"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
)

// CandidateSegment is a segment object in the store that may be added to the catalog. It is packed into about
// 120 bytes, because a partition may have millions. It never changes, so lists share it.
type CandidateSegment struct {
	Base, End cluster.Offset
	// Rank decides between objects with one base offset; the highest wins.
	Rank   int64
	common unique.Handle[commonFields]
	// packed holds the id, and then the other numbers as varints.
	packed string
}

// commonFields are the fields that most segments of a partition have in common.
type commonFields struct {
	location string
	// key lacks its manifest.SegmentName if keyIsPrefix is set.
	key                 string
	keyIsPrefix         bool
	formatVersion       int16
	rewritten, imported bool
}

// NewCandidate packs a segment.
func NewCandidate(s request.RestoredSegment, rank int64) *CandidateSegment {
	o := s.Object
	packed := append(make([]byte, 0, 128), s.ID[:]...)
	for _, n := range wideFields(&s) {
		packed = binary.AppendVarint(packed, *n)
	}
	for _, epoch := range epochFields(&s) {
		packed = binary.AppendVarint(packed, int64(*epoch))
	}
	packed = binary.BigEndian.AppendUint32(packed, o.CRC32C)
	key, isPrefix := strings.CutSuffix(s.Key, manifest.SegmentName{Base: s.Base, ID: s.ID}.Key(""))
	common := commonFields{s.Location, key, isPrefix, o.FormatVersion, o.Rewritten, o.Imported}
	return &CandidateSegment{s.Base, s.End, rank, unique.Make(common), string(packed)}
}

func wideFields(s *request.RestoredSegment) [12]*int64 {
	o := &s.Object
	return [...]*int64{
		&o.ObjectBytes, &o.SegmentBytes, &o.SavedBytes, &o.IndexPosition, &o.IndexBytes, &o.FooterBytes,
		&o.MinTimestamp, &o.MaxTimestamp, &o.RecordCount,
		(*int64)(&s.FilteredAt), &s.Generation, &s.UploadedMs,
	}
}

func epochFields(s *request.RestoredSegment) [3]*cluster.LeaderEpoch {
	return [...]*cluster.LeaderEpoch{&s.LeaderEpoch, &s.Object.FirstEpoch, &s.Object.LastEpoch}
}

// Unpack returns the segment that NewCandidate was given.
func (c *CandidateSegment) Unpack() (s request.RestoredSegment) {
	common := c.common.Value()
	s.SegmentSpan = request.SegmentSpan{ID: c.ID(), Base: c.Base, End: c.End, Location: common.location, Key: c.Key()}
	s.Object.FormatVersion = common.formatVersion
	s.Object.Rewritten = common.rewritten
	s.Object.Imported = common.imported
	rest := []byte(c.packed[len(s.ID):])
	next := func() int64 {
		n, width := binary.Varint(rest)
		rest = rest[width:]
		return n
	}
	for _, n := range wideFields(&s) {
		*n = next()
	}
	for _, epoch := range epochFields(&s) {
		*epoch = cluster.LeaderEpoch(next())
	}
	s.Object.CRC32C = binary.BigEndian.Uint32(rest)
	return s
}

func (c *CandidateSegment) ID() (id cluster.SegmentID) {
	copy(id[:], c.packed)
	return id
}

func (c *CandidateSegment) Key() string {
	common := c.common.Value()
	if !common.keyIsPrefix {
		return common.key
	}
	return manifest.SegmentName{Base: c.Base, ID: c.ID()}.Key(common.key)
}

// SegmentList is a list of packed segments.
type SegmentList []*CandidateSegment

// Unpacked yields the segments in order.
func (l SegmentList) Unpacked(yield func(request.RestoredSegment) bool) {
	for _, c := range l {
		if !yield(c.Unpack()) {
			return
		}
	}
}

// Spans yields the ids, offsets and keys of the segments in order.
func (l SegmentList) Spans(yield func(request.SegmentSpan) bool) {
	l.Unpacked(func(s request.RestoredSegment) bool { return yield(s.SegmentSpan) })
}

// CandidateSet holds one candidate for each key. The zero value is empty.
type CandidateSet struct {
	// rising holds candidates by the base offset in their keys, and others those that do not fit that order.
	rising SegmentList
	others map[string]*CandidateSegment
}

func (s *CandidateSet) findRising(key string) (int, bool) {
	base, _ := manifest.SegmentBase(key)
	i, found := slices.BinarySearchFunc(s.rising, base, func(c *CandidateSegment, base cluster.Offset) int {
		return cmp.Compare(c.Base, base)
	})
	return i, found && s.rising[i].Key() == key
}

// get returns the candidate with a key, or nil.
func (s *CandidateSet) get(key string) *CandidateSegment {
	if i, ok := s.findRising(key); ok {
		return s.rising[i]
	}
	return s.others[key]
}

// put adds a segment, in place of any other with its key.
func (s *CandidateSet) put(seg request.RestoredSegment, rank int64) {
	c := NewCandidate(seg, rank)
	base, _ := manifest.SegmentBase(seg.Key)
	if n := len(s.rising); base == c.Base && (n == 0 || s.rising[n-1].Base < base) {
		delete(s.others, seg.Key)
		s.rising = append(s.rising, c)
		return
	}
	if i, ok := s.findRising(seg.Key); ok {
		s.rising = slices.Delete(s.rising, i, i+1)
	}
	if s.others == nil {
		s.others = map[string]*CandidateSegment{}
	}
	s.others[seg.Key] = c
}

// List returns the candidates in a new list, in no fixed order.
func (s *CandidateSet) List() SegmentList {
	return slices.AppendSeq(slices.Clone(s.rising), maps.Values(s.others))
}
