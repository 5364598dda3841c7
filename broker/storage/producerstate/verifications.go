package producerstate

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"time"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// ErrUnverified refuses a batch that would open a transaction without a valid VerificationGuard.
var ErrUnverified = errors.New("the transaction is not verified with its coordinator")

// verificationsMax limits a partition's pending transaction verifications. Evicting a verification is safe: the batch
// is rejected, and the client's retry is verified again.
const verificationsMax = 10_000

// TxnWrite describes a transactional batch that a producer wants to append.
type TxnWrite struct {
	ProducerID    cluster.ProducerID
	ProducerEpoch cluster.ProducerEpoch
	// Sequence is the batch's first sequence number, or NoSequence for a batch that a coordinator writes.
	Sequence int32
	// Adds says that the write itself adds the partition to the transaction, as under
	// transaction version 2.
	Adds bool
}

// VerificationGuard proves that no marker has ended a transaction since its verification with the coordinator began
// (S6). The zero value proves nothing.
type VerificationGuard struct{ of *verification }

// Needed reports whether the coordinator must confirm the transaction before the append.
func (g VerificationGuard) Needed() bool { return g.of != nil }

type verification struct {
	TxnWrite // with the lowest sequence seen
	lastSeen time.Time
}

// Verifications holds the transactions that a leader is verifying (KIP-890). They are
// valid until its leadership ends. The zero value is empty.
type Verifications struct {
	byProducer map[cluster.ProducerID]*verification
}

// Begin starts verifying a transactional write, and returns the guard to pass to Check. It returns the zero guard if
// the transaction is already open in this partition and so needs no verification.
func (vs *Verifications) Begin(m *Manager, w TxnWrite, now time.Time) (VerificationGuard, error) {
	p := m.producers[w.ProducerID]
	if p != nil && w.ProducerEpoch < p.epoch {
		return VerificationGuard{}, p.fencedError(w.ProducerEpoch)
	}
	if p.inTxn(w.ProducerEpoch) {
		return VerificationGuard{}, nil
	}
	v := vs.byProducer[w.ProducerID]
	if v == nil {
		vs.evictIfFull()
		v = &verification{TxnWrite: w}
		vs.byProducer[w.ProducerID] = v
	}
	if w.ProducerEpoch > v.ProducerEpoch || (w.ProducerEpoch == v.ProducerEpoch && w.Sequence < v.Sequence) {
		v.TxnWrite = w
	}
	v.lastSeen = now
	return VerificationGuard{v}, nil
}

func (vs *Verifications) evictIfFull() {
	if vs.byProducer == nil {
		vs.byProducer = map[cluster.ProducerID]*verification{}
	}
	for id := range vs.byProducer {
		if len(vs.byProducer) < verificationsMax {
			return
		}
		delete(vs.byProducer, id)
	}
}

// Check validates a transactional data batch that has passed the manager's checks.
func (vs *Verifications) Check(m *Manager, b recordbatch.Batch, g VerificationGuard) error {
	id := b.ProducerID()
	p, v := m.producers[id], vs.byProducer[id]
	switch {
	case p.inTxn(b.ProducerEpoch()):
		return nil
	case v == nil || v != g.of:
		return fmt.Errorf("%w: producer %d", ErrUnverified, id)
	case p.knowsSequence() || b.ProducerEpoch() != v.ProducerEpoch:
		return nil
	}
	// An unknown producer may start at any sequence (S2). It must still not overtake an
	// earlier batch that failed its verification and will be sent again.
	if first := b.BaseSequence(); first > v.Sequence || (v.Adds && first > 0) {
		return fmt.Errorf("%w: producer %d: a batch before sequence %d is missing", ErrOutOfOrderSequence, id, first)
	}
	return nil
}

// OnAppend drops a producer's pending verification after its data batch or marker was appended. epochBumped is true for
// a marker of transaction version 2. That marker carries the next transaction's epoch, so a verification with this
// epoch is kept.
func (vs *Verifications) OnAppend(b recordbatch.Batch, epochBumped bool) {
	if v := vs.byProducer[b.ProducerID()]; v != nil && (!epochBumped || v.ProducerEpoch != b.ProducerEpoch()) {
		delete(vs.byProducer, b.ProducerID())
	}
}

// Len is the number of verifications.
func (vs *Verifications) Len() int { return len(vs.byProducer) }

// Expire drops the verifications whose last Begin call was before the given time.
func (vs *Verifications) Expire(before time.Time) {
	maps.DeleteFunc(vs.byProducer, func(_ cluster.ProducerID, v *verification) bool { return v.lastSeen.Before(before) })
}

// CheckMarkerEpochBump rejects a late duplicate marker under transaction version 2 (KIP-1228). Such markers carry a
// higher epoch than their transaction, so one with the open transaction's own epoch belongs to the previous
// transaction. The maximum epoch is exempt, because it cannot be bumped.
func (m *Manager) CheckMarkerEpochBump(marker recordbatch.Batch) error {
	if p := m.producers[marker.ProducerID()]; p.inTxn(marker.ProducerEpoch()) && p.epoch < math.MaxInt16 {
		return fmt.Errorf("%w: producer %d: the marker belongs to the transaction before epoch %d",
			ErrInvalidProducerEpoch, p.id, p.epoch)
	}
	return nil
}
