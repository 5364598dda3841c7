package inventory

import (
	"context"
	"errors"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// segmentsPerRequest is the maximum number of segments in one RestoreSegments request to the controller.
const segmentsPerRequest = 256

// Restoration holds what the controller needs to put a chain into the catalog, apart from the chain's segments.
type Restoration struct {
	restore         request.RestoreSegments
	advance         request.AdvanceLogStart
	replacesCatalog bool
	end             cluster.Offset // of the chain
}

func (s *StoredPartition) RestorationOf(c SegmentChain) Restoration {
	r := Restoration{
		restore: request.RestoreSegments{
			Partition:  s.TP,
			Generation: s.Summary.Generation,
			Floor:      s.Summary.Floor,
			Replaced:   s.replaced,
		},
		advance:         request.AdvanceLogStart{Partition: s.TP, Offset: c.Start, BatchBase: c.BatchBase},
		replacesCatalog: s.beginsGeneration(),
		end:             c.Start,
	}
	if n := len(c.Segments); n > 0 {
		r.end = c.Segments[n-1].End
	}
	if s.ReplacesCatalog {
		// Replicas serve offsets below Floor only from the store, so Floor must not exceed the restored segments,
		// even if some are lost.
		r.restore.Generation, r.restore.Floor = s.Manifest.Generation, min(s.Manifest.Floor, r.end)
	}
	if s.erasedEnd > 0 {
		r.restore.Generation++
		r.restore.Floor = max(r.restore.Floor, s.erasedEnd)
	}
	return r
}

// beginsGeneration reports whether the restored segments replace all those of the catalog.
func (s *StoredPartition) beginsGeneration() bool { return s.ReplacesCatalog || s.erasedEnd > 0 }

// SegmentSource calls add with each segment of a chain, in order, until an error.
type SegmentSource func(add func(request.RestoredSegment) error) error

// Run submits, in order, the requests that put the segments into the catalog.
func (r Restoration) Run(epoch cluster.LeaderEpoch, segments SegmentSource, submit func(request.Request) error) error {
	r.advance.LeaderEpoch = epoch
	if !r.replacesCatalog {
		if err := submit(r.advance); err != nil {
			return err
		}
	}
	next := r.restore
	err := segments(func(s request.RestoredSegment) error {
		if len(next.Segments) == segmentsPerRequest {
			if err := submit(next); err != nil {
				return err
			}
			next.Segments = make([]request.RestoredSegment, 0, segmentsPerRequest)
			next.Replaced = nil
		}
		// New records will reuse the lost offsets that compaction had already seen.
		s.FilteredAt = min(s.FilteredAt, r.end)
		next.Segments = append(next.Segments, s)
		return nil
	})
	if err == nil && (len(next.Segments) > 0 || r.replacesCatalog) {
		err = submit(next)
	}
	if err == nil && r.replacesCatalog {
		err = submit(r.advance)
	}
	return err
}

// IsControllerChange reports whether a request or a catch-up may succeed once the cluster has a working controller.
func IsControllerChange(err error) bool {
	return errors.Is(err, request.ErrNotController) || errors.Is(err, request.ErrOutcomeUnknown) ||
		errors.Is(err, request.ErrBrokersPending) || errors.Is(err, context.DeadlineExceeded)
}
