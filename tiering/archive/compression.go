package archive

import (
	"context"
	"time"

	"strandline/metadata/config"
	"strandline/tiering/compressor"
	"strandline/tiering/segmentobject"
)

const (
	// patientLagMin is the shortest remote.copy.max.lag.ms with which uploads are patient. It is that key's default.
	patientLagMin = time.Hour
	// encoderPatience is how long a patient upload may wait for a worker and an encoder. A longer wait would raise the
	// alert StrandlineBackupBehind.
	encoderPatience = 10 * time.Minute
)

// isPatient reports whether a topic's uploads may wait long for an encoder (A12).
func isPatient(s config.Topic) bool {
	return s.TierCompressed && s.TierCopyMaxLag >= patientLagMin && !hasErasureDeadline(s)
}

// compress returns the form in which an object is uploaded; see compressor.Compressor.Apply.
func (a *Archiver) compress(
	ctx context.Context, t *partitionTask, r Replica, attempt *uploadAttempt, object *segmentobject.Object,
) (_ *segmentobject.Object, release func(), _ error) {
	job := compressor.Job{Object: object, Settings: r.Settings()}
	if !job.Settings.TierCompressed {
		return object, func() {}, nil
	}
	s := a.uploadStateOf(r)
	later := localBytesFromOffset(r, attempt.segment.Next)
	expired := s.isPastRetention(attempt.segment, later)
	job.Backlog = s.hasBacklogAfter(attempt.segment, later)
	job.Urgent = func() bool { return expired || a.isHurried(t, attempt.intent.span.Base) }
	deadlineRuns := !attempt.intent.cancelAt.IsZero()
	if isPatient(job.Settings) && !deadlineRuns {
		job.PatientUntil = time.Now().Add(encoderPatience - a.timeWaited(t, attempt.segment))
		a.lendWorker(t)
		defer a.reclaimWorker(t)
	}
	a.cfg.OnBusy(true) // an encoder keeps its processor while its low-priority thread waits for a core
	defer a.cfg.OnBusy(false)
	return a.cfg.Compressor.Apply(ctx, job)
}

// lendWorker lets a prompt task run in the place of t, until each call is matched by one of reclaimWorker.
func (a *Archiver) lendWorker(t *partitionTask) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t.compressing++
	if t.compressing == 1 {
		a.queue.lent++
		a.dispatchLocked()
	}
}

// reclaimWorker does not wait for the task that has borrowed the worker.
func (a *Archiver) reclaimWorker(t *partitionTask) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t.compressing--
	if t.compressing == 0 {
		a.queue.lent--
	}
}
