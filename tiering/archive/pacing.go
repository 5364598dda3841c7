package archive

import (
	"time"

	"strandline/broker/storage/locallog"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/pace"
)

// hurryCheckInterval is how often a worker checks whether its uploads must lift the pace.
const hurryCheckInterval = 100 * time.Millisecond

// pacedUpload is a partition's place in the pacer. A partition has at most one, because a second segment is a backlog.
type pacedUpload struct {
	*pace.Upload
	segment cluster.Offset // its base offset
}

// choosePace sets t.paced for a partition's next upload, or clears it if that goes at full speed (A13).
func (a *Archiver) choosePace(t *partitionTask, r Replica) {
	a.mu.Lock()
	retries := t.failures > 0
	a.mu.Unlock()
	s := a.pacingStateOf(r)
	if retries || !s.isUnhurried() {
		t.endPace()
		return
	}
	segment := s.archivable[0]
	if t.paced != nil && t.paced.segment == segment.Base {
		return
	}
	t.endPace()
	if timing := s.timingOfFirst(a.timeWaited(t, segment), a.cfg.UploadDeadline); timing.Within > 0 {
		t.paced = &pacedUpload{a.pacer.Add(timing, func() { a.Wake(t.tp) }), segment.Base}
	}
}

// pacingStateOf is uploadStateOf with the further facts that isUnhurried needs.
func (a *Archiver) pacingStateOf(r Replica) uploadState {
	s := a.uploadStateOf(r)
	if n := len(s.archivable); n > 0 && s.archivable[0].Bytes > pace.SmallBytes {
		s.tailBytes = localBytesFromOffset(r, s.archivable[n-1].Next)
		s.inheritedBelow = r.Status().LeaderStartOffset
	}
	return s
}

// timeWaited returns how long a segment has waited for its upload. For one that was sealed while its partition had
// other uploads to do, that counts from its last write.
func (a *Archiver) timeWaited(t *partitionTask, segment locallog.SegmentInfo) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	sinceWrite := max(0, a.cfg.Now().Sub(segment.Modified))
	return min(time.Since(t.busySince), sinceWrite)
}

// endPace gives up the task's place in the pacer, if it has one. The caller must not hold Archiver.mu.
func (t *partitionTask) endPace() {
	if t.paced != nil {
		t.paced.End()
		t.paced = nil
	}
}

// awaitUpload waits for the end of an attempt, and lifts the broker's pace for as long as there is a reason.
// It fails if the attempt is to be cancelled, because its leader epoch is over (A14).
func (p *uploadPipeline) awaitUpload(attempt *uploadAttempt) error {
	if p.bytes <= pace.SmallBytes {
		<-attempt.done
		return nil
	}
	if attempt.pace != nil {
		p.a.pacedWorkers.Add(1)
		defer p.a.pacedWorkers.Add(-1)
	}
	check := time.NewTicker(hurryCheckInterval)
	defer check.Stop()
	busy := busyFlag{report: p.a.cfg.OnBusy}
	defer busy.set(false)
	for {
		// Beside large uploads at full speed, a pace would spare the producers nothing, and hold the store's connections.
		if attempt.pace == nil || p.mustHurry(attempt) {
			p.a.pacer.Lift()
		}
		busy.set(attempt.pace != nil && chans.Closed(attempt.admitted) && p.a.pacer.Lifted())
		// Once the store may have the last byte, only its answer tells whether the object exists.
		if !p.a.leads(p.t.tp, p.epoch) && attempt.intent.tracker.Stop() == request.ObjectAbsent {
			return request.ErrFencedLeaderEpoch
		}
		select {
		case <-attempt.done:
			return nil
		case <-check.C:
		}
	}
}

// mustHurry reports whether something has begun to wait for a paced upload, or for its worker or its space.
func (p *uploadPipeline) mustHurry(attempt *uploadAttempt) bool {
	a := p.a
	holdsMostWorkers := 2*int(a.pacedWorkers.Load()) > a.cfg.Workers
	if a.cfg.Compressor.Suspended() || (holdsMostWorkers && a.workersContended()) {
		return true
	}
	// Each partition can write another segment during its paced upload, and the sealed one cannot be evicted meanwhile.
	if !a.cfg.HasRoom(a.pacer.Bytes()) {
		return true
	}
	s := a.pacingStateOf(p.r)
	return !s.isUnhurried() || s.epoch != p.epoch || s.archivable[0].Base != attempt.segment.Base
}
