package producerstate

import (
	"fmt"
	"math"
	"slices"
	"time"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// batchMeta holds enough of a batch to detect and answer a duplicate.
type batchMeta struct {
	lastOffset   cluster.Offset
	timestamp    int64
	lastSequence int32
	offsetDelta  int32
}

func (b batchMeta) firstOffset() cluster.Offset { return b.lastOffset - cluster.Offset(b.offsetDelta) }

func (b batchMeta) firstSequence() int32 {
	return recordbatch.DecrementSequence(b.lastSequence, b.offsetDelta)
}

func (b batchMeta) holds(sequence int32) bool {
	return (b.lastSequence-sequence)&math.MaxInt32 <= b.offsetDelta // sequence numbers wrap
}

func (b batchMeta) hasSequencesOf(other recordbatch.Batch) bool {
	return b.lastSequence == other.LastSequence() && b.firstSequence() == other.BaseSequence()
}

func (b batchMeta) asDuplicate() CheckResult {
	return CheckResult{Duplicate: true, BaseOffset: b.firstOffset(), LastOffset: b.lastOffset, Timestamp: b.timestamp}
}

// producer is the state of one producer id.
type producer struct {
	id               cluster.ProducerID
	epoch            cluster.ProducerEpoch
	coordinatorEpoch int32
	lastTimestamp    int64
	txnFirst         cluster.Offset
	afterMarker      cluster.Offset // see Manager.OffsetAfterLastMarker
	connection       Connection     // of this epoch; see Manager.NoteConnection
	connectionStale  bool           // a batch was stored since connection was noted, as through another leader
	lastSeen         time.Time

	batches      [RecentBatchesPerProducer]batchMeta // of this epoch, oldest first
	batchesCount int

	older, newer *producer // links of the idleList
}

func newProducer(id cluster.ProducerID) *producer {
	return &producer{
		id:               id,
		epoch:            cluster.NoProducerEpoch,
		coordinatorEpoch: NoCoordinatorEpoch,
		lastTimestamp:    recordbatch.NoTimestamp,
		txnFirst:         cluster.NoOffset,
	}
}

// setEpoch sets the producer epoch. A new epoch discards the remembered batches.
func (p *producer) setEpoch(e cluster.ProducerEpoch) {
	if p.epoch != e {
		p.epoch = e
		p.batchesCount = 0
		p.connection, p.connectionStale = Connection{}, false
	}
}

func (p *producer) addBatch(b batchMeta) {
	if p.batchesCount == RecentBatchesPerProducer {
		copy(p.batches[:], p.batches[1:])
		p.batchesCount--
	}
	p.batches[p.batchesCount] = b
	p.batchesCount++
}

// recentBatches are the remembered batches, oldest first.
func (p *producer) recentBatches() []batchMeta { return p.batches[:p.batchesCount] }

// findDuplicate returns the producer's recent batch with the same epoch and sequence numbers as b, if any (S1).
func (p *producer) findDuplicate(b recordbatch.Batch) (batchMeta, bool) {
	if b.ProducerEpoch() != p.epoch {
		return batchMeta{}, false
	}
	for _, k := range p.recentBatches() {
		if k.hasSequencesOf(b) {
			return k, true
		}
	}
	return batchMeta{}, false
}

// knowsSequence reports whether a batch of the producer, which may be nil, is remembered. A marker alone tells no
// sequence number.
func (p *producer) knowsSequence() bool { return p != nil && p.batchesCount > 0 }

// endedTxnStored reports whether a remembered batch from before the producer's last marker holds a sequence number.
func (p *producer) endedTxnStored(e cluster.ProducerEpoch, sequence int32) bool {
	if e != p.epoch {
		return false
	}
	for _, k := range p.recentBatches() {
		if p.hasEnded(k) && k.holds(sequence) {
			return true
		}
	}
	return false
}

// remembers reports whether a remembered batch holds a sequence number, which may be NoSequence.
func (p *producer) remembers(e cluster.ProducerEpoch, sequence int32) bool {
	return e == p.epoch && sequence != recordbatch.NoSequence &&
		slices.ContainsFunc(p.recentBatches(), func(b batchMeta) bool { return b.holds(sequence) })
}

// hasEnded reports whether a remembered batch lies outside the producer's open transaction.
func (p *producer) hasEnded(b batchMeta) bool {
	return p.txnFirst == cluster.NoOffset || b.lastOffset < p.txnFirst
}

func (p *producer) endedTxnError(b recordbatch.Batch) error {
	return fmt.Errorf(
		"%w: it belongs to a transaction that has ended: producer %d, sequence %d; abort, and begin a new producer epoch",
		ErrSequenceReused, p.id, b.BaseSequence())
}

func (p *producer) lastSequence() int32 {
	if p.batchesCount == 0 {
		return recordbatch.NoSequence
	}
	return p.batches[p.batchesCount-1].lastSequence
}

func (p *producer) checkEpoch(b recordbatch.Batch) error {
	if b.ProducerEpoch() < p.epoch {
		return p.fencedError(b.ProducerEpoch())
	}
	return nil
}

func (p *producer) fencedError(e cluster.ProducerEpoch) error {
	return fmt.Errorf("%w: producer %d: %d, current %d", ErrInvalidProducerEpoch, p.id, e, p.epoch)
}

// inTxn reports whether the producer, which may be nil, has a transaction open under
// an epoch.
func (p *producer) inTxn(e cluster.ProducerEpoch) bool {
	return p != nil && p.txnFirst != cluster.NoOffset && p.epoch == e
}

// checkSequence checks that a batch continues the producer's sequence numbers (S2).
func (p *producer) checkSequence(b recordbatch.Batch) error {
	if p.epoch == cluster.NoProducerEpoch {
		return nil
	}
	first := b.BaseSequence()
	if b.ProducerEpoch() != p.epoch {
		if first != 0 {
			return fmt.Errorf("%w: producer %d begins epoch %d at sequence %d",
				ErrOutOfOrderSequence, p.id, b.ProducerEpoch(), first)
		}
		return nil
	}
	// The producer may have expired, and then aborted a transaction that wrote nothing here (KAFKA-7298).
	// Verifications.Check still demands 0 under transaction version 2.
	if b.IsTransactional() && !p.knowsSequence() {
		return nil
	}
	last := p.lastSequence()
	if int64(first) == int64(last)+1 || (first == 0 && last == math.MaxInt32) {
		return nil
	}
	return fmt.Errorf("%w: producer %d: %d after %d", ErrOutOfOrderSequence, p.id, first, last)
}

func (p *producer) checkTxn(b recordbatch.Batch) error {
	if p.txnFirst != cluster.NoOffset && !b.IsTransactional() {
		return fmt.Errorf("%w: producer %d has a transaction open from offset %d", ErrInvalidTxnState, p.id, p.txnFirst)
	}
	return nil
}

func (p *producer) entry() Entry {
	e := Entry{
		ProducerID:       p.id,
		ProducerEpoch:    p.epoch,
		CoordinatorEpoch: p.coordinatorEpoch,
		LastSequence:     p.lastSequence(),
		LastOffset:       cluster.NoOffset,
		LastTimestamp:    p.lastTimestamp,
		CurrentTxnFirst:  p.txnFirst,
	}
	if p.batchesCount > 0 {
		e.LastOffset = p.batches[p.batchesCount-1].lastOffset
	}
	return e
}

// idleList orders producers by when they last wrote.
type idleList struct {
	oldest, newest *producer
}

func (l *idleList) pushNewest(p *producer) {
	p.older, p.newer = l.newest, nil
	if l.newest != nil {
		l.newest.newer = p
	} else {
		l.oldest = p
	}
	l.newest = p
}

func (l *idleList) remove(p *producer) {
	if p.older != nil {
		p.older.newer = p.newer
	} else {
		l.oldest = p.newer
	}
	if p.newer != nil {
		p.newer.older = p.older
	} else {
		l.newest = p.older
	}
	p.older, p.newer = nil, nil
}

func (l *idleList) moveToNewest(p *producer) {
	if l.newest != p {
		l.remove(p)
		l.pushNewest(p)
	}
}
