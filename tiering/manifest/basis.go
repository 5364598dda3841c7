package manifest

import (
	"encoding/binary"
	"iter"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// A whole log compacts records that await their upload. Their object then lacks values because of later records, which
// may reach the store much later, or never. The end of those records is the object's basis, as in locallog L15. It is
// kept in the segment's id, which every key, manifest and catalog of format level 9 carries. FORMAT.md has the layout.
const (
	basisVariant = 0xe0 // the top three bits of byte 8, where a random UUID has 10x
	basisMax     = 1<<56 - 1
)

// MarkBasis returns an id that tells its object's basis. A basis of 0 leaves the id as it is.
func MarkBasis(id cluster.SegmentID, basis cluster.Offset) cluster.SegmentID {
	if basis > 0 {
		variant := id[8] | basisVariant
		binary.BigEndian.PutUint64(id[8:], uint64(min(basis, basisMax)))
		id[8] = variant
	}
	return id
}

// BasisOf returns the basis that MarkBasis has put into an id, or 0.
func BasisOf(id cluster.SegmentID) cluster.Offset {
	if id[8]&basisVariant != basisVariant {
		return 0
	}
	return cluster.Offset(binary.BigEndian.Uint64(id[8:]) & basisMax)
}

// Shortfall describes objects that end before their basis. They are no state that the partition ever had: a key can be
// missing, or older than the others. The zero value means that nothing is missing.
type Shortfall struct {
	// From is the offset from which the objects lack values. Basis is the end of the records that they rely on.
	From, Basis cluster.Offset
}

// ShortfallOf judges a partition's objects, in order, up to the offset end. epoch is its latest leader epoch. An object
// from before a recovery counts for nothing, because that recovery has settled what is lost.
func ShortfallOf(objects iter.Seq[request.SegmentSpan], end cluster.Offset, epoch cluster.LeaderEpoch) (s Shortfall) {
	for o := range objects {
		basis := BasisOf(o.ID)
		if basis == 0 || o.Base >= end || o.LeaderEpoch+cluster.LeaderEpochGap/2 < epoch {
			continue
		}
		if s.Basis <= o.Base { // otherwise earlier objects may rely on a record that this one lacks
			s.From = o.Base
		}
		s.Basis = max(s.Basis, basis)
	}
	if s.Basis <= end {
		return Shortfall{}
	}
	return s
}

// Exists reports whether any records are missing.
func (s Shortfall) Exists() bool { return s.Basis > 0 }

// FilledBy reports whether a whole log that ends at logEnd may have values that the objects lack.
func (s Shortfall) FilledBy(logEnd cluster.Offset) bool { return s.Exists() && logEnd > s.From }
