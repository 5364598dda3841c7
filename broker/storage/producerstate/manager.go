package producerstate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// RecentBatchesPerProducer is how many recent batches are kept per producer to detect duplicates: as many as an
// idempotent producer may have in flight.
const RecentBatchesPerProducer = 5

// Default limits.
const (
	DefaultExpiration   = 24 * time.Hour
	DefaultProducersMax = 100_000
)

// NoCoordinatorEpoch is the coordinator epoch of a producer that has ended no
// transaction.
const NoCoordinatorEpoch int32 = -1

// The reasons to refuse a batch.
var (
	// ErrOutOfOrderSequence: the sequence does not continue the producer's.
	ErrOutOfOrderSequence = errors.New("out of order sequence number")
	// ErrSequenceReused: an ended transaction, or other records, have this sequence. The producer needs a new epoch.
	ErrSequenceReused = errors.New("the sequence number was used before")
	// ErrInvalidProducerEpoch: a later instance of the producer has written.
	ErrInvalidProducerEpoch = errors.New("producer epoch is fenced")
	// ErrInvalidTxnState: a producer with an open transaction sent a non-transactional batch.
	ErrInvalidTxnState = errors.New("invalid transaction state")
	// ErrCoordinatorFenced: a marker of a former transaction coordinator.
	ErrCoordinatorFenced = errors.New("transaction coordinator epoch is fenced")
)

// Config holds the limits of a Manager.
type Config struct {
	// Expiration is how long a producer may write nothing before it is
	// forgotten (producer.id.expiration.ms); 0 means DefaultExpiration.
	Expiration time.Duration
	// ProducersMax is the maximum number of tracked producers. Beyond it, the longest-idle producer is evicted. Producers
	// with open transactions are never evicted, even if that exceeds the limit. 0 means DefaultProducersMax.
	ProducersMax int
}

func (c Config) withDefaults() Config {
	if c.Expiration <= 0 {
		c.Expiration = DefaultExpiration
	}
	if c.ProducersMax <= 0 {
		c.ProducersMax = DefaultProducersMax
	}
	return c
}

// CheckResult is the result of Check for an accepted batch.
type CheckResult struct {
	// Duplicate is true if the log already has the batch. Do not append it again: answer
	// with the original's offsets and timestamp.
	Duplicate              bool
	BaseOffset, LastOffset cluster.Offset
	// Timestamp is the original's highest timestamp in ms.
	Timestamp int64
}

// EndedTxn is a transaction that a marker has ended.
type EndedTxn struct {
	ProducerID cluster.ProducerID
	// First is the offset of the transaction's first batch, and Last that of its marker.
	First, Last cluster.Offset
	Aborted     bool
	// LastStableOffset is the log's last stable offset when the marker was
	// written: the first offset of another open transaction, else one past the
	// marker.
	LastStableOffset cluster.Offset
}

// AbortedTxn is an entry of the transaction index.
type AbortedTxn struct {
	ProducerID       cluster.ProducerID
	First, Last      cluster.Offset
	LastStableOffset cluster.Offset
}

// AbortedTxn returns the transaction index entry for e. Only aborted transactions belong in that index.
func (e EndedTxn) AbortedTxn() AbortedTxn {
	return AbortedTxn{ProducerID: e.ProducerID, First: e.First, Last: e.Last, LastStableOffset: e.LastStableOffset}
}

// Entry describes one producer, as DescribeProducers answers it.
type Entry struct {
	ProducerID       cluster.ProducerID
	ProducerEpoch    cluster.ProducerEpoch
	CoordinatorEpoch int32
	// LastSequence and LastOffset describe the producer's last data batch. They are
	// NoSequence and NoOffset if no batch is remembered.
	LastSequence int32
	LastOffset   cluster.Offset
	// LastTimestamp is the greatest timestamp in the producer's last batch, in ms.
	LastTimestamp int64
	// CurrentTxnFirst is the first offset of the producer's open transaction, or NoOffset.
	CurrentTxnFirst cluster.Offset
}

// Manager holds the producers of one partition.
type Manager struct {
	config    Config
	producers map[cluster.ProducerID]*producer
	idle      idleList // longest idle first
	open      []openTxn
	ended     []EndedTxn // markers at or above the high watermark, by First
}

type openTxn struct {
	first    cluster.Offset
	producer cluster.ProducerID
	since    time.Time
}

// New makes a manager that knows no producer.
func New(c Config) *Manager {
	return &Manager{config: c.withDefaults(), producers: map[cluster.ProducerID]*producer{}}
}

// Check validates a client's batch or a coordinator's transaction marker against the producer's epoch, sequence numbers
// and open transaction, and detects duplicates (S1, S2). It changes no state (S4) and ignores the batch's offsets. A
// batch without a producer id always passes. A duplicate and ErrSequenceReused are provisional: see CheckRepeat.
func (m *Manager) Check(b recordbatch.Batch) (CheckResult, error) {
	if !b.HasProducerID() {
		return CheckResult{}, nil
	}
	p := m.producers[b.ProducerID()]
	if b.IsControl() {
		return CheckResult{}, m.checkMarker(p, b)
	}
	if p == nil {
		return CheckResult{}, nil
	}
	// After an abort, librdkafka and kafkajs use the sequence numbers of unacknowledged batches again. To take the new
	// batch for a duplicate would acknowledge records that are stored nowhere.
	if b.IsTransactional() && p.endedTxnStored(b.ProducerEpoch(), b.BaseSequence()) {
		return CheckResult{}, p.endedTxnError(b)
	}
	if dup, ok := p.findDuplicate(b); ok {
		return dup.asDuplicate(), nil
	}
	if err := p.checkEpoch(b); err != nil {
		return CheckResult{}, err
	}
	if err := p.checkSequence(b); err != nil {
		return CheckResult{}, err
	}
	return CheckResult{}, p.checkTxn(b)
}

// CheckFromCoordinator validates a data batch that a coordinator wrote on behalf of a producer, such as offsets
// committed in a transaction. These batches have no sequence numbers, so only the epoch and transaction state are
// checked.
func (m *Manager) CheckFromCoordinator(b recordbatch.Batch) error {
	if !b.HasProducerID() {
		return nil
	}
	p := m.producers[b.ProducerID()]
	if b.IsControl() {
		return m.checkMarker(p, b)
	}
	if p == nil {
		return nil
	}
	if err := p.checkEpoch(b); err != nil {
		return err
	}
	return p.checkTxn(b)
}

func (m *Manager) checkMarker(p *producer, b recordbatch.Batch) error {
	marker, ok, err := b.Marker()
	if err != nil || !ok || p == nil {
		return err
	}
	if err := p.checkEpoch(b); err != nil {
		return err
	}
	if marker.CoordinatorEpoch < p.coordinatorEpoch {
		return fmt.Errorf("%w: producer %d: %d, current %d",
			ErrCoordinatorFenced, p.id, marker.CoordinatorEpoch, p.coordinatorEpoch)
	}
	return nil
}

// Update applies an appended batch to the producer state, and returns the transaction that the batch ended, if any. It
// does not validate, because the leader already accepted the batch. An error means that a transaction marker cannot be
// decoded; the state is then unchanged.
func (m *Manager) Update(b recordbatch.Batch, now time.Time) (EndedTxn, bool, error) {
	if !b.HasProducerID() {
		return EndedTxn{}, false, nil
	}
	if b.IsControl() {
		return m.applyTxnMarker(b, now)
	}
	p := m.producer(b.ProducerID())
	p.setEpoch(b.ProducerEpoch())
	p.addBatch(batchMeta{
		lastSequence: b.LastSequence(),
		lastOffset:   b.LastOffset(),
		offsetDelta:  b.LastOffsetDelta(),
		timestamp:    b.MaxTimestamp(),
	})
	p.connectionStale = p.connection.Number != 0
	p.lastTimestamp = b.MaxTimestamp()
	if b.IsTransactional() && p.txnFirst == cluster.NoOffset {
		p.txnFirst = b.BaseOffset()
		m.openTxn(openTxn{first: p.txnFirst, producer: p.id, since: now})
	}
	m.touch(p, now)
	return EndedTxn{}, false, nil
}

func (m *Manager) applyTxnMarker(b recordbatch.Batch, now time.Time) (EndedTxn, bool, error) {
	marker, ok, err := b.Marker()
	if err != nil || !ok {
		return EndedTxn{}, false, err
	}
	p := m.producer(b.ProducerID())
	var ended EndedTxn
	had := p.txnFirst != cluster.NoOffset
	if had {
		ended = EndedTxn{
			ProducerID: p.id,
			First:      p.txnFirst,
			Last:       b.BaseOffset(),
			Aborted:    marker.Type == recordbatch.ControlAbort,
		}
		ended.LastStableOffset = m.stableOffsetExcluding(p.id, ended.Last+1)
		m.closeTxn(ended)
	}
	p.setEpoch(b.ProducerEpoch())
	p.coordinatorEpoch, p.afterMarker = marker.CoordinatorEpoch, b.NextOffset()
	p.lastTimestamp = b.MaxTimestamp()
	p.txnFirst = cluster.NoOffset
	m.touch(p, now)
	return ended, had, nil
}

// producer returns the state of the given producer, creating it if needed.
func (m *Manager) producer(id cluster.ProducerID) *producer {
	p := m.producers[id]
	if p == nil {
		p = newProducer(id)
		m.producers[id] = p
		m.idle.pushNewest(p)
	}
	return p
}

// touch marks a producer as the most recent writer, and evicts idle producers over the limit.
func (m *Manager) touch(p *producer, now time.Time) {
	if now.After(p.lastSeen) {
		p.lastSeen = now
	}
	m.idle.moveToNewest(p)
	for old := m.idle.oldest; len(m.producers) > m.config.ProducersMax && old != nil; {
		next := old.newer
		if old != p && old.txnFirst == cluster.NoOffset {
			m.removeProducer(old)
		}
		old = next
	}
}

func (m *Manager) removeProducer(p *producer) {
	delete(m.producers, p.id)
	m.idle.remove(p)
}

// SetExpiration changes Config.Expiration.
func (m *Manager) SetExpiration(d time.Duration) {
	m.config.Expiration = d
	m.config = m.config.withDefaults()
}

// Expire removes the producers that have been idle for Config.Expiration and have no open transaction (S3), and returns
// their number. Idle time is measured by the broker's monotonic clock, not by record timestamps.
func (m *Manager) Expire(now time.Time) int {
	count := 0
	for p := m.idle.oldest; p != nil; {
		next := p.newer
		if now.Sub(p.lastSeen) < m.config.Expiration {
			break
		}
		if p.txnFirst == cluster.NoOffset {
			m.removeProducer(p)
			count++
		}
		p = next
	}
	return count
}

// NextExpiry returns when Expire next forgets a producer, or zero.
func (m *Manager) NextExpiry() time.Time {
	for p := m.idle.oldest; p != nil; p = p.newer {
		if p.txnFirst == cluster.NoOffset {
			return p.lastSeen.Add(m.config.Expiration)
		}
	}
	return time.Time{}
}

// Len returns the number of known producers.
func (m *Manager) Len() int { return len(m.producers) }

// Entries describes the producers, by id.
func (m *Manager) Entries() []Entry {
	entries := make([]Entry, 0, len(m.producers))
	for _, p := range m.producers {
		entries = append(entries, p.entry())
	}
	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	return entries
}
