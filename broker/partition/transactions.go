package partition

import (
	"errors"
	"fmt"
	"time"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/due"
	"strandline/metadata/config"
)

// verificationTTL is how long a transaction verification is kept while waiting for the producer's batch or its retry.
const verificationTTL = 15 * time.Minute

// Marker ends a producer's transaction in one partition.
type Marker struct {
	ProducerID       cluster.ProducerID
	ProducerEpoch    cluster.ProducerEpoch
	CoordinatorEpoch int32
	Commit           bool
	// TxnVersion is the transaction's version. From 2 on, ProducerEpoch is above the
	// epoch of the transaction's records.
	TxnVersion int16
}

// Request returns the AppendRequest that writes the marker, with a timestamp in milliseconds. The append may use
// reserved disk space. By the time it is acknowledged, the last stable offset reflects the marker.
//
// A marker may be repeated. ErrInvalidProducerEpoch and ErrCoordinatorFenced are final:
// the partition has seen a later producer epoch or coordinator.
func (m Marker) Request(timestamp int64) AppendRequest {
	control := recordbatch.Marker{Type: recordbatch.ControlAbort, CoordinatorEpoch: m.CoordinatorEpoch}
	if m.Commit {
		control.Type = recordbatch.ControlCommit
	}
	options := recordbatch.Options{Producer: &recordbatch.Producer{ID: m.ProducerID, Epoch: m.ProducerEpoch}}
	return AppendRequest{
		Records:            recordbatch.NewMarkerBatch(options, timestamp, control),
		TxnVersion:         m.TxnVersion,
		CurrentLeaderEpoch: cluster.NoLeaderEpoch,
		RequiredAcks:       -1,
		Origin:             FromCoordinator,
	}
}

// AppendMarker appends a marker under any leader epoch; see Marker.Request.
func (p *Partition) AppendMarker(m Marker) (*PendingAck, error) {
	_, ack, err := p.Append(m.Request(p.cfg.Now().UnixMilli()))
	return ack, err
}

// BeginVerification must be called before appending a transactional batch (P12). If the guard's Needed is true, the
// caller confirms the transaction with its coordinator and then appends with the guard. That append fails with
// ErrUnverified if a marker was written or a leader was elected in between.
func (p *Partition) BeginVerification(w producerstate.TxnWrite) (producerstate.VerificationGuard, error) {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if _, err := p.requireLeader(cluster.NoLeaderEpoch); err != nil ||
		(!w.Adds && !p.settings.Load().VerifyTransactions) {
		return producerstate.VerificationGuard{}, err
	}
	return p.checks.beginVerification(w)
}

// beginVerification is Partition.BeginVerification, after the check of the role.
func (pc *producerChecks) beginVerification(w producerstate.TxnWrite) (producerstate.VerificationGuard, error) {
	// Refuse before the coordinator begins the next transaction, and so forgets how the last one ended.
	if err := pc.checkEarlierTxnEnded(w.ProducerID, w.ProducerEpoch); err != nil {
		return producerstate.VerificationGuard{}, pc.mapProducerStateError(err)
	}
	guard, err := pc.verifications.Begin(pc.log.Producers(), w, pc.cfg.Now())
	pc.cfg.OnChange() // so that Sweep expires the verification
	return guard, pc.mapProducerStateError(err)
}

// checkTxn checks a transactional batch or marker against the request and the producer's state.
func (pc *producerChecks) checkTxn(req *AppendRequest, b recordbatch.Batch, settings *config.Topic) error {
	if err := pc.checkLostMarker(req, b); err != nil {
		return err
	}
	switch {
	case b.IsControl() && req.TxnVersion >= 2:
		return pc.log.Producers().CheckMarkerEpochBump(b)
	case !b.IsControl() && (settings.VerifyTransactions || req.Guard.Needed()):
		return pc.verifications.Check(pc.log.Producers(), b, req.Guard)
	}
	return nil
}

// endVerifications drops the transaction verifications that an append has ended.
func (pc *producerChecks) endVerifications(req *AppendRequest) {
	for rest := req.Records; len(rest) > 0 && pc.verifications.Len() > 0; {
		var b recordbatch.Batch
		if b, rest, _ = recordbatch.First(rest); b.IsTransactional() {
			pc.verifications.OnAppend(b, b.IsControl() && req.TxnVersion >= 2)
		}
	}
}

// dropVerifications forgets all transaction verifications.
func (pc *producerChecks) dropVerifications() { pc.verifications = producerstate.Verifications{} }

// expireVerifications forgets the old transaction verifications, and returns when to call it again.
func (pc *producerChecks) expireVerifications(now time.Time) (next time.Time) {
	pc.verifications.Expire(now.Add(-verificationTTL))
	if pc.verifications.Len() == 0 {
		return due.Never
	}
	return now.Add(time.Minute)
}

// mapProducerStateError maps an error of broker/storage/producerstate to this package's errors.
func (pc *producerChecks) mapProducerStateError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, producerstate.ErrOutOfOrderSequence):
		return classifyError(pc.name, ErrOutOfOrderSequence, err)
	case errors.Is(err, producerstate.ErrInvalidProducerEpoch):
		return classifyError(pc.name, ErrInvalidProducerEpoch, err)
	case errors.Is(err, producerstate.ErrInvalidTxnState):
		return classifyError(pc.name, ErrInvalidTxnState, err)
	case errors.Is(err, producerstate.ErrCoordinatorFenced):
		return classifyError(pc.name, ErrCoordinatorFenced, err)
	case errors.Is(err, producerstate.ErrSendAgain), errors.Is(err, ErrTxnChanged):
		return fmt.Errorf("%s: %w", pc.name, err)
	case errors.Is(err, producerstate.ErrUnverified):
		return classifyError(pc.name, ErrUnverified, err)
	}
	return pc.wrap(ErrInvalidRecord, err)
}

// leadingControlBatches returns the prefix of batches that consists only of control batches.
func leadingControlBatches(batches []byte) []byte {
	for rest := batches; ; {
		b, more, err := recordbatch.First(rest)
		if err != nil || !b.IsControl() {
			return batches[:len(batches)-len(rest)]
		}
		rest = more
	}
}

// compactedCopyInterruptedAfter is how long a follower must stop fetching before its copy of a compacted log counts as
// interrupted. During shorter pauses the leader postpones compaction (see FollowerIsCopyingCompactedLog).
const compactedCopyInterruptedAfter = 10 * time.Second

// compactedCopyFetch records when, and under which epoch, a follower last fetched from the compacted
// part of the leader's log.
type compactedCopyFetch struct {
	epoch cluster.LeaderEpoch
	at    time.Time
}

// resumesCompactedCopyMidTxn reports whether this follower is resuming an interrupted copy of a compacted log in the
// middle of a transaction; writeMu is held. The leader, which may be a new one, may have compacted the transaction's
// marker away even though TombstonesBelow has not risen (P10).
func (p *Partition) resumesCompactedCopyMidTxn(f Fetched) bool {
	if f.Offset >= f.TombstonesBelow {
		return false
	}
	last := p.lastCopyStep
	p.lastCopyStep = compactedCopyFetch{f.LeaderEpoch, time.Now()}
	_, open := p.log.Producers().FirstUndecidedOffset()
	return open && (last.at.IsZero() || last.epoch != f.LeaderEpoch ||
		time.Since(last.at) > max(p.settings.Load().DeleteRetention, compactedCopyInterruptedAfter))
}
