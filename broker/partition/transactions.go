package partition

import (
	"time"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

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
