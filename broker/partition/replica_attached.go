package partition

import (
	"sync/atomic"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// attachedOffsets are the offsets of a replica of a followed or frozen topic (P21). Its log on disk stays empty, at
// offset 0. The rest of this package sees an empty log that starts at end, with the tier below it. So new records cost
// no write.
type attachedOffsets struct{ start, end atomic.Int64 }

// endOr returns one of the log's offsets. In an attached replica, each of them is the end.
func (s *swappableLog) endOr(offset func(*locallog.Log) cluster.Offset) cluster.Offset {
	if s.attached != nil {
		return cluster.Offset(s.attached.end.Load())
	}
	return offset(s.raw())
}

func (s *swappableLog) ActiveBase() cluster.Offset { return s.endOr((*locallog.Log).ActiveBase) }

func (s *swappableLog) EndOffset() cluster.Offset { return s.endOr((*locallog.Log).EndOffset) }

func (s *swappableLog) FlushedOffset() cluster.Offset { return s.endOr((*locallog.Log).FlushedOffset) }

func (s *swappableLog) LocalStartOffset() cluster.Offset {
	return s.endOr((*locallog.Log).LocalStartOffset)
}

func (s *swappableLog) StartOffset() cluster.Offset {
	if s.attached != nil {
		return cluster.Offset(s.attached.start.Load())
	}
	return s.raw().StartOffset()
}

func (s *swappableLog) Segments() []locallog.SegmentInfo {
	segments := s.raw().Segments()
	if s.attached != nil {
		end := s.EndOffset()
		for i := range segments {
			segments[i].Base, segments[i].Next = end, end
		}
	}
	return segments
}
