package erasure

import (
	"bytes"

	"strandline/internal/cluster"
	"strandline/tiering/manifest"
)

// lineageBytes is how much of its input's id an erasure's output keeps. These bytes are random in the id of every other
// object, and no mark of tiering/manifest uses them.
const lineageBytes = 6

// NewOutputID returns an id for the object that an erasure makes of another (E5). It has the mark of
// manifest.MarkErasure, without which a recovery needs a manifest to take the object.
func NewOutputID(input cluster.SegmentID) cluster.SegmentID {
	id := manifest.MarkErasure(cluster.NewSegmentID())
	copy(id[:lineageBytes], input[:])
	return id
}

// IsOutputOf reports whether erasures alone, one or several in turn, have made output of input. If input is an erasure's
// output too, the ids tell only that both come from one object, and not which is the later one.
func IsOutputOf(output, input cluster.SegmentID) bool {
	return output != input && manifest.IsErasure(output) && bytes.Equal(output[:lineageBytes], input[:lineageBytes])
}
