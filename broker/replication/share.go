package replication

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/wire"
	"strandline/internal/cluster"
)

// share is the part of a leader's partitions that one connection carries: number index of count, from 0. Shares with
// the same count have no partition in common (R8).
type share struct{ index, count uint8 }

// everything is the share of a follower's only connection to a leader.
var everything = share{index: 0, count: 1}

// shareOf returns which of count shares has a partition. Only followers call it, so a release may change the function.
//
// A leader's partitions of one topic are often evenly spaced, so their number modulo count could be the same for all.
// Multiples of the golden ratio spread them.
func shareOf(tp cluster.TopicPartition, count uint8) share {
	const goldenRatio = 0x9E3779B9 // its fraction, in 32 bits
	point := binary.BigEndian.Uint32(tp.Topic[:]) + uint32(tp.Partition)*goldenRatio
	return share{index: uint8(uint64(point) * uint64(count) >> 32), count: count}
}

// mayOverlap reports whether two shares can have a partition in common.
func (s share) mayOverlap(other share) bool { return s.count != other.count || s.index == other.index }

// streamKind returns the kind of the peer stream that carries the share.
func (s share) streamKind() string {
	if s == everything {
		return FetchStreamKind
	}
	return ShareStreamKind
}

// addShare names a connection's share in a request. It adds nothing to that of an only connection.
func addShare(req *kmsg.FetchRequest, s share) {
	if s != everything {
		req.UnknownTags.Set(tagShare, []byte{s.index, s.count})
	}
}

// shareIn returns the share that a connection's first request names.
func shareIn(req *kmsg.FetchRequest) (share, error) {
	value, named := tagOf(&req.UnknownTags, tagShare)
	switch {
	case !named:
		return everything, nil
	case len(value) != 2 || value[0] >= value[1]:
		return share{}, fmt.Errorf("%w: the tagged field of a connection's share", wire.ErrMalformed)
	}
	return share{index: value[0], count: value[1]}, nil
}
