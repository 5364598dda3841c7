package producerstate

import (
	"fmt"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// ErrAbandonedConnection is ErrSendAgain for a batch that came on an older connection than its producer's last one.
var ErrAbandonedConnection = fmt.Errorf("%w on a new connection", ErrSendAgain)

// Connection identifies the client's connection on which a batch came. The zero value is unknown.
type Connection struct {
	// Route is 0 for this broker's own clients. Otherwise it names the link from the broker that forwarded the batch.
	Route uint64
	// Number is higher for newer connections of one route.
	Number uint64
}

// isOlderThan is false if the order is unknown.
func (c Connection) isOlderThan(other Connection) bool {
	return c.Number != 0 && c.Route == other.Route && c.Number < other.Number
}

// CheckBehindRefusal judges a batch that has passed Check, but follows a refused batch on its connection. refused is
// the first sequence number of that one. The batch may be stored only if the sequence numbers prove that its producer's
// earlier batches are stored too (S8). librdkafka takes its success for theirs.
//
// In a transaction, a remembered batch with the refused sequence number proves nothing: it may have other records.
// refused is NoSequence if the earlier batch was appended, and only waits for its acknowledgement.
func (m *Manager) CheckBehindRefusal(b recordbatch.Batch, refused int32) error {
	p := m.producers[b.ProducerID()]
	if p.knowsSequence() && (!b.IsTransactional() || !p.remembers(b.ProducerEpoch(), refused)) {
		return nil
	}
	return behindRefusalError(b)
}

func behindRefusalError(b recordbatch.Batch) error {
	return fmt.Errorf(
		"%w: an earlier batch of producer %d was refused, and must come first",
		ErrSendAgain,
		b.ProducerID(),
	)
}

// IsOldestBatch reports whether no batch of the producer before the given offset is remembered. If the log then loses
// that offset, the producer may be unknown again.
func (m *Manager) IsOldestBatch(id cluster.ProducerID, base cluster.Offset) bool {
	p := m.producers[id]
	return p.knowsSequence() && p.batches[0].firstOffset() == base
}

// CheckConnection refuses a batch if its producer has been served on a newer connection in this epoch (S9). The batch
// may have been held up, and belong to a transaction that has ended.
func (m *Manager) CheckConnection(b recordbatch.Batch, c Connection) error {
	if p := m.producers[b.ProducerID()]; p != nil && p.epoch == b.ProducerEpoch() && c.isOlderThan(p.connection) {
		return fmt.Errorf("%w: producer %d has used a newer one", ErrAbandonedConnection, p.id)
	}
	return nil
}

// NoteConnection records the connection of a batch that was appended, or found to be a duplicate.
func (m *Manager) NoteConnection(id cluster.ProducerID, c Connection) {
	if p := m.producers[id]; p != nil && c.Number != 0 && !c.isOlderThan(p.connection) {
		p.connection, p.connectionStale = c, false
	}
}

// mayHaveLeft reports whether the producer's newest batch came by a way whose age cannot be compared with that of c:
// through another broker, or to another leader.
func (p *producer) mayHaveLeft(c Connection) bool {
	return c.Route != p.connection.Route || (c == p.connection && p.connectionStale)
}
