package location

import (
	"errors"
	"time"

	"strandline/internal/chans"
	"strandline/internal/event"
	"strandline/internal/finding"
	"strandline/internal/ratelimit"
	"strandline/tiering/objstore"
)

// renewalWarningInterval is how often the log repeats that the claim cannot be renewed.
const renewalWarningInterval = 10 * time.Minute

// renewalError reports a failed claim renewal, and matches ErrClaimUncertain. It has no Unwrap method, so that
// callers do not mistake the renewal's store error for the result of their own deletion.
type renewalError struct{ cause error }

func (e *renewalError) Error() string { return e.finding().Text }

// finding has the cause of the renewal's error. If that has none, the failed renewal is itself the cause.
func (e *renewalError) finding() finding.Finding {
	const effect = "nothing is deleted and no manifest is written, because the claim to the object store cannot be renewed: "
	f := Describe(e.cause).Within(effect, "; "+e.remedy())
	if f.Cause == "" {
		return finding.OfCause(codeNotRenewed, f.Text)
	}
	f.Code = codeNotRenewed
	return f
}

func (e *renewalError) Is(target error) bool { return target == ErrClaimUncertain }

// remedy returns what the operator can do about the failed renewal.
func (e *renewalError) remedy() string {
	switch {
	case errors.Is(e.cause, objstore.ErrFull):
		return "retention and deleting topics cannot free a store that refuses every write: give it room for the claim, the manifests and the pending uploads, and deletions resume by themselves"
	case errors.Is(e.cause, objstore.ErrAccess) && !errors.Is(e.cause, objstore.ErrEncryptionKey):
		return "let the broker list, read, write and overwrite the objects under owner/, and deletions resume by themselves"
	}
	return "mend the cause, and deletions resume by themselves"
}

// RenewalFailure returns an error with a remedy once renewals have failed for a whole lease duration, and nil after a
// renewal succeeds. ErrClaimedByDiskCopy and waiting for an earlier process do not count as failures. It sends no
// request.
func (o *Ownership) RenewalFailure() error {
	l := o.lease
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failures < leaseValidIntervals {
		return nil
	}
	return l.failure
}

// AwaitsRoom reports whether there is a RenewalFailure because the store is full.
func (o *Ownership) AwaitsRoom() bool {
	failure, fails := errors.AsType[*renewalError](o.RenewalFailure())
	return fails && errors.Is(failure.cause, objstore.ErrFull)
}

// RenewalFailed returns a channel that is signalled when a renewal fails. After this cluster takes the location over,
// the first successful check and renewal signal it too. The channel supports one receiver, and unread signals are
// coalesced.
func (o *Ownership) RenewalFailed() <-chan struct{} { return o.lease.failed }

// renewalFailed records a failed renewal. It warns only after leaseValidIntervals consecutive failures, when the
// lease has expired. Warnings are rate-limited separately for each suggested remedy.
func (o *Ownership) renewalFailed(cause error) {
	l, failure := o.lease, &renewalError{cause}
	l.mu.Lock()
	l.failure = failure
	l.failures++
	failures := l.failures
	due := failures >= leaseValidIntervals && l.warned.Allow(failure.remedy(), renewalWarningInterval)
	l.mu.Unlock()
	l.signalRenewalEvent()
	if !due {
		o.cfg.Logger.Debug("the claim to the object store was not renewed", "error", cause)
		return
	}
	o.cfg.Logger.Warn(
		"the claim to the object store cannot be renewed; nothing is deleted there and no manifest is written",
		"store", o.cfg.Store.Location(), "attempts", failures, "error", cause, "remedy", failure.remedy())
}

func (l *lease) signalRenewalEvent() { chans.Signal(l.failed) }

// recordRenewalSuccess clears the failures after a successful renewal.
func (o *Ownership) recordRenewalSuccess() {
	l := o.lease
	l.mu.Lock()
	reported := l.failures >= leaseValidIntervals && l.state != leaseLost
	if failure, ok := errors.AsType[*renewalError](l.failure); ok && errors.Is(failure.cause, ErrOwnedByOtherCluster) {
		l.signalRenewalEvent() // the cluster has taken the location over
	}
	l.failure, l.failures = nil, 0
	l.warned = ratelimit.Log{}
	l.mu.Unlock()
	if reported {
		o.cfg.Logger.Info("the claim to the object store can be renewed again", "store", o.cfg.Store.Location(),
			event.Key, event.Resolved)
	}
}
