package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"strandline/broker/partition"
	"strandline/internal/cluster"
)

// segmentBoundaryBytes is the encoded size of a segment boundary: the base offset, and two ages in milliseconds.
const segmentBoundaryBytes = 24

// appendSegmentBoundaries appends the tagged field that describes the leader's segments.
func appendSegmentBoundaries(b []byte, boundaries []partition.Boundary) []byte {
	b = kbin.AppendUvarint(kbin.AppendUvarint(b, tagBoundaries), uint32(len(boundaries)*segmentBoundaryBytes))
	for _, at := range boundaries {
		b = kbin.AppendInt64(b, int64(at.Base))
		b = kbin.AppendInt64(b, at.Age.Milliseconds())
		b = kbin.AppendInt64(b, at.Idle.Milliseconds())
	}
	return b
}

func readSegmentBoundaries(value []byte) (boundaries []partition.Boundary) {
	for in := (kbin.Reader{Src: value}); len(in.Src) >= segmentBoundaryBytes; {
		boundaries = append(boundaries, partition.Boundary{
			Base: cluster.Offset(in.Int64()),
			Age:  time.Duration(in.Int64()) * time.Millisecond,
			Idle: time.Duration(in.Int64()) * time.Millisecond,
		})
	}
	return boundaries
}
