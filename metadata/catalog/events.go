package catalog

import (
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// EventForRequest returns the event that a leader's request asks for at now, or nil if the
// request is of another kind.
func EventForRequest(req request.Request, now time.Time) (cluster.TopicPartition, Event) {
	switch r := req.(type) {
	case request.StartSegment:
		return r.Partition, StartedEvent{
			LeaderEpoch: r.LeaderEpoch,
			Span:        r.Span,
			Rewrite:     r.Rewrite,
			Ahead:       r.Ahead,
			DeadlineMs:  max(r.Deadline.UnixMilli(), now.Add(r.Lasts).UnixMilli()),
		}
	case request.PublishSegment:
		return r.Partition, PublishedEvent{LeaderEpoch: r.LeaderEpoch, ID: r.ID, Object: r.Object}
	case request.AbandonSegment:
		return r.Partition, AbandonedEvent{LeaderEpoch: r.LeaderEpoch, ID: r.ID}
	case request.AdvanceLogStart:
		return r.Partition, LogStartEvent{LeaderEpoch: r.LeaderEpoch, Offset: r.Offset, BatchBase: r.BatchBase}
	case request.RemoveSegments:
		return r.Partition, RemovedEvent{LeaderEpoch: r.LeaderEpoch, IDs: r.IDs}
	case request.SwapSegments:
		return r.Partition, SwappedEvent{
			LeaderEpoch: r.LeaderEpoch,
			Inputs:      r.Inputs,
			Output:      r.Output,
			Object:      r.Object,
			FilteredAt:  r.FilteredAt,
		}
	case request.RecordCleanPoint:
		return r.Partition, CleanPointEvent{LeaderEpoch: r.LeaderEpoch, Offset: r.Offset, WaitMs: r.Wait.Milliseconds()}
	case request.AdoptObjects:
		return r.Partition, AdoptedEvent{
			LeaderEpoch: r.LeaderEpoch,
			Generation:  r.Generation,
			LogStart:    r.LogStart,
			RemoteEnd:   r.RemoteEnd,
			Segments:    r.Segments,
		}
	case request.BeginImport:
		return r.Partition, ImportEvent{LeaderEpoch: r.LeaderEpoch, Base: r.Base, End: r.End}
	}
	return cluster.TopicPartition{}, nil
}
