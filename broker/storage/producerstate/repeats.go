package producerstate

import (
	"fmt"
	"slices"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// Comparisons holds how one new batch compares with stored batches, by their base offsets.
type Comparisons map[cluster.Offset]recordbatch.Likeness

// UncomparedError asks the caller of CheckRepeat to compare its batch with the stored one at BaseOffset, and to call
// again.
type UncomparedError struct{ BaseOffset cluster.Offset }

func (e *UncomparedError) Error() string {
	return fmt.Sprintf("the batch has the sequence numbers of the one at offset %d", e.BaseOffset)
}

// Repeat is what the caller knows of a batch that may repeat sequence numbers.
type Repeat struct {
	Comparisons Comparisons
	Connection  Connection
	// BehindRefusal says that the batch follows a refused one on its connection.
	BehindRefusal bool
}

// CheckRepeat replaces the answer of Check, if that was a duplicate or ErrSequenceReused. Check goes by sequence
// numbers alone, and CheckRepeat by the records too (S10). A zero result means that the batch is to be stored, although
// the log has its sequence numbers.
func (m *Manager) CheckRepeat(b recordbatch.Batch, r Repeat) (CheckResult, error) {
	p := m.producers[b.ProducerID()]
	var (
		undecided CheckResult
		differs   bool
	)
	for _, stored := range slices.Backward(p.recentBatches()) {
		if !stored.hasSequencesOf(b) {
			continue
		}
		switch likeness, compared := r.Comparisons[stored.firstOffset()]; {
		case !compared:
			return CheckResult{}, &UncomparedError{BaseOffset: stored.firstOffset()}
		case likeness == recordbatch.OtherRecords:
			differs = true
		case likeness == recordbatch.Undecided:
			undecided = stored.asDuplicate()
		case b.IsTransactional() && p.hasEnded(stored):
			return CheckResult{}, p.endedTxnError(b)
		default:
			return stored.asDuplicate(), nil
		}
	}
	if differs && !undecided.Duplicate {
		return CheckResult{}, p.checkOtherRecords(b, r)
	}
	if b.IsTransactional() && p.endedTxnStored(b.ProducerEpoch(), b.BaseSequence()) {
		return CheckResult{}, p.endedTxnError(b)
	}
	return undecided, nil
}

// checkOtherRecords judges a batch with the sequence numbers of remembered batches, but with other records.
//
// After any error, kafkajs takes a batch's sequence numbers back and uses them for its next batch. No error makes it
// move on, so that batch is stored. Within one transaction both batches would be committed, so it must abort.
func (p *producer) checkOtherRecords(b recordbatch.Batch, r Repeat) error {
	var reason string
	switch {
	case p.txnFirst != cluster.NoOffset:
		reason = "its transaction is open"
	case b.LastSequence() != p.lastSequence():
		reason = "it has sent later batches"
	case r.Connection.isOlderThan(p.connection):
		reason = "it has used a newer connection"
	case b.IsTransactional() && p.mayHaveLeft(r.Connection): // a late batch of an aborted transaction would be committed
		reason = "it has written through another broker"
	case r.BehindRefusal: // the refused batch may have other records too
		return behindRefusalError(b)
	default:
		return nil
	}
	kind := ErrOutOfOrderSequence
	if b.IsTransactional() {
		kind = ErrSequenceReused
	}
	return fmt.Errorf("%w: producer %d has stored other records under sequence %d, and %s; create a new producer",
		kind, p.id, b.BaseSequence(), reason)
}
