package replication

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/wire"
	"strandline/internal/cluster"
)

// lane is the part of a leader's partitions that one connection carries: number index of count, from 0. Lanes with
// the same count have no partition in common (R8).
type lane struct{ index, count uint8 }

// everything is the lane of a follower's only connection to a leader.
var everything = lane{index: 0, count: 1}

// laneOf returns which of count lanes has a partition. Only followers call it, so a release may change the function.
//
// A leader's partitions of one topic are often evenly spaced, so their number modulo count could be the same for all.
// Multiples of the golden ratio spread them.
func laneOf(tp cluster.TopicPartition, count uint8) lane {
	const goldenRatio = 0x9E3779B9 // its fraction, in 32 bits
	point := binary.BigEndian.Uint32(tp.Topic[:]) + uint32(tp.Partition)*goldenRatio
	return lane{index: uint8(uint64(point) * uint64(count) >> 32), count: count}
}

// mayOverlap reports whether two lanes can have a partition in common.
func (l lane) mayOverlap(other lane) bool { return l.count != other.count || l.index == other.index }

// streamKind returns the kind of the peer stream that carries the lane.
func (l lane) streamKind() string {
	if l == everything {
		return FetchStreamKind
	}
	return LaneStreamKind
}

// addLane names a connection's lane in a request. It adds nothing to that of an only connection.
func addLane(req *kmsg.FetchRequest, l lane) {
	if l != everything {
		req.UnknownTags.Set(tagLane, []byte{l.index, l.count})
	}
}

// laneIn returns the lane that a connection's first request names.
func laneIn(req *kmsg.FetchRequest) (lane, error) {
	value, named := tagOf(&req.UnknownTags, tagLane)
	switch {
	case !named:
		return everything, nil
	case len(value) != 2 || value[0] >= value[1]:
		return lane{}, fmt.Errorf("%w: the tagged field of a connection's lane", wire.ErrMalformed)
	}
	return lane{index: value[0], count: value[1]}, nil
}
