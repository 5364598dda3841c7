package coordruntime

import (
	"errors"
	"time"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// Tx collects the records of one event. It is valid during the event only.
type Tx struct {
	s         *shard
	timestamp int64
	producer  Producer
	records   []Record
	pending   []PendingRecord // the event's records, if they are transactional
	bytes     int             // upper bound on the records' encoded size
	callbacks []func(error)
	err       error
}

// Producer is a transactional producer on whose behalf records are appended.
type Producer struct {
	ID    cluster.ProducerID
	Epoch cluster.ProducerEpoch
	Guard producerstate.VerificationGuard // from Runtime.BeginVerification
}

var noProducer = Producer{ID: cluster.NoProducerID, Epoch: cluster.NoProducerEpoch}

// recordOverheadMax bounds a record's overhead beyond its key and value.
const recordOverheadMax = 32

// errMixedProducers refuses an event whose records have different producers, and so would need several batches.
var errMixedProducers = errors.New("an event appends for one producer, or for none")

// Reader returns a reader that sees the view plus all records appended by this event and earlier events, committed or
// not.
func (tx *Tx) Reader() Reader { return tx.s.reader }

// Append appends records, in order, when the event ends.
func (tx *Tx) Append(records ...Record) {
	tx.add(noProducer, records)
	for _, r := range records {
		if err := tx.s.overlay.push(tx.s.view.schema, r, tx.timestamp); err != nil {
			tx.err = errors.Join(tx.err, err)
			return
		}
	}
}

// AppendTransactional appends records that take effect when the producer's transaction commits. Until then they are
// visible only through Reader.Pending. One event cannot append for several producers, or mix transactional and plain
// records.
func (tx *Tx) AppendTransactional(p Producer, records ...Record) {
	tx.add(p, records)
	for _, r := range records {
		viewKey, err := tx.s.view.schema.AppendViewKey(nil, r.Key)
		if err != nil {
			tx.err = errors.Join(tx.err, err)
			return
		}
		tx.pending = append(tx.pending, PendingRecord{
			p.ID, Entry{ViewKey: viewKey, Key: r.Key, Value: r.Value, Timestamp: tx.timestamp},
		})
	}
}

func (tx *Tx) add(p Producer, records []Record) {
	if len(records) == 0 {
		return
	}
	if len(tx.records) > 0 && tx.producer != p {
		tx.err = errors.Join(tx.err, errMixedProducers)
	}
	tx.producer = p
	tx.records = append(tx.records, records...)
	for _, r := range records {
		tx.bytes += len(r.Key) + len(r.Value) + recordOverheadMax
	}
}

// AfterCommit calls fn(nil) on the shard's goroutine once the records of this event and all earlier events are
// committed and in the view. If that becomes impossible, fn is called at once with ErrNotCoordinator, ErrClosed,
// ErrTooLarge or the append error. In the last two cases none of the event's records were appended, the reader shows
// the state before the event, and the caller must undo the event's changes to its machine. Successful callbacks run in
// registration order, and so do failed callbacks.
func (tx *Tx) AfterCommit(fn func(err error)) { tx.callbacks = append(tx.callbacks, fn) }

// QueueEvent queues a follow-up event that runs before any event that Do queues later. The new event succeeds or fails
// independently, although its records normally go into the same batch as this event's.
func (tx *Tx) QueueEvent(fn func(now time.Time, m Machine, tx *Tx)) {
	tx.s.todo = append(tx.s.todo, fn)
}

// ReserveBatchBytes counts extra bytes toward the event's size, so that it fails with ErrTooLarge if they would not fit
// the batch.
func (tx *Tx) ReserveBatchBytes(bytes int) { tx.bytes += bytes }

// reset clears the Tx for the next event.
func (tx *Tx) reset(timestamp int64) {
	clear(tx.records)
	clear(tx.callbacks)
	*tx = Tx{s: tx.s, timestamp: timestamp, producer: noProducer, records: tx.records[:0], callbacks: tx.callbacks[:0]}
}

// batchCollector collects the next batch from the events since the last append.
type batchCollector struct {
	codec     recordbatch.Codec
	producer  Producer
	builder   recordbatch.Builder
	bytes     int // upper bound on the batch's size
	callbacks []func(error)
}

func (b *batchCollector) add(tx *Tx) {
	if b.builder.Count() == 0 && len(tx.records) > 0 {
		b.producer, b.bytes = tx.producer, recordbatch.HeaderBytes
		options := recordbatch.Options{Codec: b.codec}
		if tx.producer != noProducer {
			options.Transactional = true
			options.Producer = &recordbatch.Producer{
				ID:           tx.producer.ID,
				Epoch:        tx.producer.Epoch,
				BaseSequence: recordbatch.NoSequence,
			}
		}
		b.builder.Reset(options)
	}
	for _, r := range tx.records {
		b.builder.Add(tx.timestamp, r.Key, r.Value)
	}
	b.bytes += tx.bytes
	b.callbacks = append(b.callbacks, tx.callbacks...)
}

// reset starts the next batch. The caller takes over the previous batch's
// callbacks.
func (b *batchCollector) reset() {
	if b.builder.UncompressedBytes() > retainedBufferBytesMax {
		b.builder = recordbatch.Builder{}
	}
	b.builder.Reset(recordbatch.Options{})
	b.producer = noProducer
	b.bytes = recordbatch.HeaderBytes
	b.callbacks = nil
}
