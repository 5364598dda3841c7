package producerstate

import (
	"errors"
	"fmt"
	"time"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// ErrSendAgain refuses a batch that may have overtaken an earlier one. The client must retry.
var ErrSendAgain = errors.New("the batch must be sent again")

const (
	// unknownProducersMax limits the producers that UnknownProducers tracks. Eviction only costs a producer one more
	// retry.
	unknownProducersMax = 10_000
	// refusedSequenceTTL is how long higher sequence numbers are rejected while the retry of a rejected batch is awaited.
	// The limit is needed because the client may never retry.
	refusedSequenceTTL = time.Minute
)

// UnknownProducers keeps an unknown producer's first batches in order when they may reach the
// leader by different routes (S7). The zero value is empty.
type UnknownProducers struct {
	lowest map[cluster.ProducerID]refusedBatch
}

type refusedBatch struct {
	epoch    cluster.ProducerEpoch
	sequence int32
	at       time.Time
}

// Check keeps an unknown producer's first batches in order; call it after Manager.Check. A non-zero sequence is
// accepted only as the retry of the lowest one rejected so far. Clients retry in order, so no earlier batch can then be
// in flight.
func (u *UnknownProducers) Check(m *Manager, b recordbatch.Batch, now time.Time) error {
	id := b.ProducerID()
	epoch := b.ProducerEpoch()
	sequence := b.BaseSequence()
	lowest, refused := u.lowest[id]
	known := m.producers[id].knowsSequence()
	if known || sequence <= 0 || (refused && epoch == lowest.epoch && sequence == lowest.sequence) {
		delete(u.lowest, id)
		return nil
	}
	if u.lowest == nil || (!refused && len(u.lowest) >= unknownProducersMax) {
		u.lowest = map[cluster.ProducerID]refusedBatch{}
	}
	if !refused || now.Sub(lowest.at) > refusedSequenceTTL || epoch > lowest.epoch ||
		(epoch == lowest.epoch && sequence < lowest.sequence) {
		u.lowest[id] = refusedBatch{epoch, sequence, now}
	}
	return fmt.Errorf("%w: producer %d is new here and starts at sequence %d", ErrSendAgain, id, sequence)
}

// OffsetAfterLastMarker returns the offset after the producer's last marker. Snapshots do not store this offset, so it
// is 0 until Update sees a marker.
func (m *Manager) OffsetAfterLastMarker(id cluster.ProducerID) cluster.Offset {
	if p := m.producers[id]; p != nil {
		return p.afterMarker
	}
	return 0
}
