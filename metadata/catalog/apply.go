package catalog

import (
	"fmt"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// Limits per partition and per event.
const (
	MaxStartedUploads       = 1024 // maximum number of unfinished uploads per partition
	MaxSegmentIDsPerRemoval = 4096 // maximum number of segment ids in one RemovedEvent
	MaxInputSegmentsPerSwap = 1024 // maximum number of segments that one SwappedEvent replaces
)

// Apply validates one event against a partition's catalog and returns the resulting writes, without performing them. If
// the event is refused, the error wraps a sentinel error of package request. Any other error is a read error from r.
//
// The catalog and the store cannot change in one step, and a leader can fail between the two. Listing only finished
// objects would be simpler, but a crash would then leave objects that nothing deletes. So a segment's entry is made
// before its object can exist, and stays until the object is deleted (C5). Its state says what the object is good for.
//
// StartedEvent makes the entry, as Started and with a deadline. PublishedEvent makes it Live, if it begins at the
// remote end offset (C1). That must happen before the deadline, and in the leader epoch that started it (C4).
// AbandonedEvent forbids the publication. The segment stays Started, because its object may still arrive.
//
// Readers see only Live segments. LogStartEvent makes those Expired that lie wholly below the new log start offset.
// SwappedEvent makes adjacent ones Replaced, and in the same edit makes their Started rewrite or repair Live. So a
// reader finds neither a gap nor an overlap. ImportEvent and ResetEvent make all Live segments Replaced.
// CleanPointEvent changes no segment.
//
// Expired and Replaced segments keep their objects for now, because a reader or a manifest may still need them (I5).
// The sweeper deletes the objects later, and its RemovedEvent then forgets the entries. That event refuses a Live
// segment, and a Started one before its deadline. A deleted topic accepts only this event, and its Live segments count
// as Expired.
//
// Two events list objects that are in the store already, so their segments are Live at once. RestoredEvent appends one
// that a recovery or a repair of the metadata has found. AdoptedEvent follows the manifest of another cluster. It
// forgets dropped segments at once, because their objects are not this cluster's to delete.
//
// Every event except AdoptedEvent can be repeated, so a leader can retry after a lost response.
func Apply(ctx Context, sum Summary, r Reader, ev Event) (Edit, error) {
	if err := checkLeaderEpoch(ctx, ev.epoch()); err != nil {
		return Edit{}, err
	}
	if ctx.Deleted {
		if _, ok := ev.(RemovedEvent); !ok {
			return Edit{}, request.Refuse(request.ErrUnknownTopicID, "the topic is deleted")
		}
	}
	switch ev := ev.(type) {
	case StartedEvent:
		return applyUploadStarted(ctx, sum, r, ev)
	case PublishedEvent:
		return applySegmentPublished(ctx, sum, r, ev)
	case AbandonedEvent:
		return applyUploadAbandoned(ctx, sum, r, ev)
	case LogStartEvent:
		return advanceLogStart(ctx, sum, r, ev)
	case RemovedEvent:
		return applySegmentsRemoved(ctx, sum, r, ev)
	case SwappedEvent:
		return applySegmentsSwapped(ctx, sum, r, ev)
	case CleanPointEvent:
		return recordCleanPoint(ctx, sum, ev)
	case ImportEvent:
		return beginImport(ctx, sum, r, ev)
	case ResetEvent:
		return applyReset(ctx, sum, r, ev)
	case RestoredEvent:
		return applySegmentRestored(ctx, sum, r, ev)
	case AdoptedEvent:
		return applyObjectsAdopted(ctx, sum, r, ev)
	}
	return Edit{}, fmt.Errorf("catalog event %T is not known", ev)
}

func checkLeaderEpoch(ctx Context, eventEpoch cluster.LeaderEpoch) error {
	switch {
	case ctx.Deleted && eventEpoch != cluster.NoLeaderEpoch:
		return request.Refuse(request.ErrUnknownTopicID, "the topic is deleted")
	case ctx.Deleted || eventEpoch == ctx.LeaderEpoch:
		return nil
	case eventEpoch < ctx.LeaderEpoch:
		return request.Refuse(request.ErrFencedLeaderEpoch,
			"leader epoch %d is over, the partition is at %d", eventEpoch, ctx.LeaderEpoch)
	}
	return request.Refuse(request.ErrNotController,
		"leader epoch %d is not known here yet, the partition is at %d", eventEpoch, ctx.LeaderEpoch)
}

func applyUploadStarted(ctx Context, sum Summary, r Reader, ev StartedEvent) (Edit, error) {
	sp := ev.Span
	if sp.End <= sp.Base || sp.Key == "" || sp.LeaderEpoch > ev.LeaderEpoch || (ev.Rewrite && ev.Ahead) {
		return Edit{}, request.Refuse(request.ErrInvalidRequest,
			"segment [%d, %d) of epoch %d under key %q is not well formed", sp.Base, sp.End, sp.LeaderEpoch, sp.Key)
	}
	old, ok, err := r.Segment(sp.ID)
	if err != nil {
		return Edit{}, err
	}
	if ok {
		// The same announcement again, after a lost response, changes nothing. Any other use of the id is refused, because
		// the sweeper may delete the object of an abandoned upload.
		if old.SegmentSpan == sp && old.State == Started && !old.Abandoned && old.StartEpoch == ev.LeaderEpoch {
			return Edit{Summary: sum}, nil
		}
		return Edit{}, request.Refuse(request.ErrInvalidSegmentState,
			"segment %s exists already and is %s", sp.ID, old.State)
	}
	if ev.Rewrite {
		err = checkSpanCoversLiveSegments(sum, r, sp)
	} else {
		err = checkUploadExtendsRemoteLog(sum, sp, ev.LeaderEpoch, ev.Ahead)
	}
	if err != nil {
		return Edit{}, err
	}
	if ev.DeadlineMs <= ctx.NowMs {
		return Edit{}, request.Refuse(request.ErrInvalidRequest, "the deadline of the upload has passed")
	}
	if sum.StartedCount >= MaxStartedUploads {
		return Edit{}, request.Refuse(request.ErrTooManySegments,
			"%d uploads of this partition are unfinished; the sweeper removes them once their deadline has passed",
			sum.StartedCount)
	}
	sum.StartedCount++
	return Edit{
		Summary: sum,
		Changed: true,
		Put: []Segment{{
			SegmentSpan:        sp,
			StartEpoch:         ev.LeaderEpoch,
			State:              Started,
			DeadlineMs:         ev.DeadlineMs,
			ChangedMs:          ctx.NowMs,
			PrefixMaxTimestamp: -1,
		}},
	}, nil
}

// checkUploadExtendsRemoteLog returns an error unless the segment starts exactly at the remote end offset. If allowGap
// is set, the segment may also start after that offset.
func checkUploadExtendsRemoteLog(sum Summary, sp request.SegmentSpan, epoch cluster.LeaderEpoch, allowGap bool) error {
	switch {
	case sum.Importing() && sum.ImportEpoch != epoch:
		return request.Refuse(request.ErrInvalidSegmentState, "leader epoch %d has not begun the import", epoch)
	case sp.Base < sum.RemoteEnd, sp.Base > sum.RemoteEnd && !allowGap:
		return request.Refuse(request.ErrSegmentNotContiguous,
			"segment starts at %d, the remote end offset is %d", sp.Base, sum.RemoteEnd)
	case sp.End <= sum.LogStart:
		return request.Refuse(request.ErrOffsetOutOfRange,
			"segment ends at %d, not past the log start offset %d", sp.End, sum.LogStart)
	}
	return nil
}

func applySegmentPublished(ctx Context, sum Summary, r Reader, ev PublishedEvent) (Edit, error) {
	s, err := requireSegment(r, ev.ID)
	if err != nil {
		return Edit{}, err
	}
	// The same request again, after a lost response, succeeds and changes nothing.
	if s.State == Live && s.Object == ev.Object && s.StartEpoch == ev.LeaderEpoch {
		return Edit{Summary: sum}, nil
	}
	if err := checkPublishable(ctx, s, ev.LeaderEpoch); err != nil {
		return Edit{}, err
	}
	if err := checkUploadExtendsRemoteLog(sum, s.SegmentSpan, ev.LeaderEpoch, false); err != nil {
		return Edit{}, err
	}
	if ev.Object.Rewritten || ev.Object.Imported != sum.Importing() {
		return Edit{}, request.Refuse(request.ErrInvalidSegmentState,
			"segment %s is rewritten: %t, imported: %t, while an import runs: %t",
			ev.ID, ev.Object.Rewritten, ev.Object.Imported, sum.Importing())
	}
	e := Edit{Summary: sum}
	e.Summary.addToTotals(s, -1)
	s.Object, s.UploadedMs = ev.Object, ctx.NowMs
	if err := e.appendLiveSegment(ctx, s, ev.LeaderEpoch); err != nil {
		return Edit{}, err
	}
	e.Summary.endImportIfDone()
	return e, nil
}

// appendLiveSegment makes s the last live segment.
func (e *Edit) appendLiveSegment(ctx Context, s Segment, epoch cluster.LeaderEpoch) error {
	sum := &e.Summary
	if err := CheckObject(s.ID, s.Object, epoch); err != nil {
		return err
	}
	if s.Object.FirstEpoch < sum.LastEpoch {
		return request.Refuse(request.ErrInvalidRequest,
			"segment %s starts in leader epoch %d, the one before it ends in %d", s.ID, s.Object.FirstEpoch, sum.LastEpoch)
	}
	sum.MaxTimestamp = max(sum.MaxTimestamp, s.Object.MaxTimestamp)
	sum.RemoteEnd = s.End
	sum.LastEpoch = s.Object.LastEpoch
	sum.Location = s.Location
	s.State = Live
	s.ChangedMs = ctx.NowMs
	s.PrefixMaxTimestamp = sum.MaxTimestamp
	e.put(s)
	return nil
}

func requireSegment(r Reader, id cluster.SegmentID) (Segment, error) {
	s, ok, err := r.Segment(id)
	if err == nil && !ok {
		err = request.Refuse(request.ErrUnknownSegment, "segment %s was never announced", id)
	}
	return s, err
}

// checkPublishable returns an error unless the upload is still in progress, was started in this leader epoch and has
// not timed out.
func checkPublishable(ctx Context, s Segment, epoch cluster.LeaderEpoch) error {
	switch {
	case s.State != Started || s.Abandoned:
		return request.Refuse(request.ErrInvalidSegmentState, "segment %s is %s, given up: %t", s.ID, s.State, s.Abandoned)
	case s.StartEpoch != epoch:
		return request.Refuse(request.ErrFencedLeaderEpoch,
			"segment %s was announced under leader epoch %d, not %d", s.ID, s.StartEpoch, epoch)
	case ctx.NowMs >= s.DeadlineMs:
		return request.Refuse(request.ErrInvalidSegmentState, "the deadline of segment %s has passed", s.ID)
	}
	return nil
}

// CheckObject returns an error if the summary's values are impossible for an object that was completely uploaded by
// that epoch.
func CheckObject(id cluster.SegmentID, o request.ObjectSummary, epoch cluster.LeaderEpoch) error {
	recordsPossible := o.RecordCount >= 0 && o.MaxTimestamp >= -1 && o.FirstEpoch <= o.LastEpoch
	epochAllowed := o.LastEpoch <= epoch
	if !sectionsFit(o) || !recordsPossible || !epochAllowed {
		return request.Refuse(request.ErrInvalidRequest, "segment %s: the object's summary contradicts itself", id)
	}
	return nil
}

// sectionsFit reports whether the segment, the index and the footer fit in the object, in that order.
func sectionsFit(o request.ObjectSummary) bool {
	sizesValid := o.SavedBytes >= 0 && o.SegmentBytes > o.SavedBytes && o.IndexBytes >= 0 && o.FooterBytes >= 0
	indexPositionValid := o.IndexPosition >= o.SegmentBytes-o.SavedBytes && o.IndexPosition <= o.ObjectBytes
	overflows := o.PlainBytes() < o.ObjectBytes
	if !sizesValid || !indexPositionValid || overflows {
		return false
	}
	room := o.ObjectBytes - o.IndexPosition
	return o.IndexBytes <= room && o.FooterBytes <= room-o.IndexBytes
}

func applyUploadAbandoned(ctx Context, sum Summary, r Reader, ev AbandonedEvent) (Edit, error) {
	s, ok, err := r.Segment(ev.ID)
	switch {
	case err != nil:
		return Edit{}, err
	case !ok:
		return Edit{}, request.Refuse(request.ErrUnknownSegment, "segment %s is not in the catalog", ev.ID)
	case s.State != Started:
		return Edit{}, request.Refuse(request.ErrInvalidSegmentState, "segment %s is %s", ev.ID, s.State)
	case s.Abandoned:
		return Edit{Summary: sum}, nil
	}
	s.Abandoned, s.ChangedMs = true, ctx.NowMs
	return Edit{Summary: sum, Put: []Segment{s}, Changed: true}, nil
}

func advanceLogStart(ctx Context, sum Summary, r Reader, ev LogStartEvent) (Edit, error) {
	// If the new log start is past the remote end offset, all remote segments expire and the next upload starts at
	// ev.BatchBase, the base offset of the batch containing the log start. BatchBase can advance even when the log start
	// does not, for example after a lost log was recreated.
	past := ev.Offset > sum.RemoteEnd
	movesRemoteEnd := past && ev.BatchBase > sum.RemoteEnd
	// A late or repeated request succeeds and changes nothing. A lower log start would promise deleted records (C2).
	late := ev.Offset < sum.LogStart
	repeated := ev.Offset == sum.LogStart && !movesRemoteEnd
	if late || repeated {
		return Edit{Summary: sum}, nil
	}
	if err := ev.CheckBatchBase(sum); err != nil {
		return Edit{}, err
	}
	e := Edit{Summary: sum, Changed: true}
	for s, err := range LiveAfter(sum, r, 0) {
		if err != nil {
			return Edit{}, err
		}
		if s.End > ev.Offset {
			break
		}
		e.retireSegment(s, Expired, ctx.NowMs)
	}
	e.Summary.LogStart = ev.Offset
	if past {
		e.Summary.RemoteEnd = ev.BatchBase
	}
	e.Summary.endImportIfDone()
	return e, nil
}

// CheckBatchBase refuses an event that passes the remote end offset and has an impossible BatchBase.
func (e LogStartEvent) CheckBatchBase(sum Summary) error {
	// Uploads resume at BatchBase. Above Offset, it would skip readable records. Below the remote end offset, it would
	// move that offset back (C2).
	if e.Offset > sum.RemoteEnd && (e.BatchBase > e.Offset || e.BatchBase < sum.RemoteEnd) {
		return request.Refuse(request.ErrInvalidRequest,
			"no local batch that holds offset %d can start at %d: the remote end offset is %d",
			e.Offset, e.BatchBase, sum.RemoteEnd)
	}
	return nil
}

func applySegmentsRemoved(ctx Context, sum Summary, r Reader, ev RemovedEvent) (Edit, error) {
	if len(ev.IDs) > MaxSegmentIDsPerRemoval {
		return Edit{}, request.Refuse(request.ErrInvalidRequest,
			"%d segments are too many for one request, the bound is %d", len(ev.IDs), MaxSegmentIDsPerRemoval)
	}
	e := Edit{}
	seen := make(map[cluster.SegmentID]bool, len(ev.IDs))
	for _, id := range ev.IDs {
		s, ok, err := r.Segment(id)
		if err != nil {
			return Edit{}, err
		}
		if !ok || seen[id] {
			continue // so a retry is harmless, and no segment leaves the totals twice
		}
		seen[id] = true
		served := s.State == Live && !ctx.Deleted
		// Until its deadline, even an abandoned upload may still arrive. Without its entry, nothing would delete it (C5).
		mayStillArrive := s.State == Started && ctx.NowMs < s.DeadlineMs
		if served || mayStillArrive {
			return Edit{}, request.Refuse(request.ErrInvalidSegmentState,
				"segment %s is %s and its object may still be needed or written", id, s.State)
		}
		sum.addToTotals(s, -1)
		e.Delete = append(e.Delete, id)
		e.Changed = true
	}
	e.Summary = sum
	return e, nil
}
