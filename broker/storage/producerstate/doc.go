// Package producerstate tracks the idempotent and transactional producers that
// write to a partition: their epochs and last sequence numbers, so that a batch
// sent twice is stored once, and their open transactions, which bound what a
// read-committed consumer may see (KIP-98).
//
// It is pure: no file, no clock, no goroutine; time is passed in. It has the
// codec of Kafka's .snapshot files (SNAPSHOT.md). A Manager is not safe for
// concurrent use: the partition's one writer owns it.
//
// # Use
//
// The leader asks Check about a client's batch, and CheckRepeat if the client may have reused its numbers. It then
// assigns offsets, appends, and calls Update. A follower, and recovery, call Update alone, for every batch,
// those without a producer id included, in offset order. After truncation the
// owner makes a new manager, loads the latest snapshot at or below the end, and
// updates it with the batches from there.
//
// # Invariants
//
//   - S1 A batch that is among the last RecentBatchesPerProducer of its producer and epoch is
//     found to be a duplicate, unless its transaction has ended. Any transactional batch that
//     begins within such an ended batch is refused.
//   - S2 A batch that is not a duplicate and is accepted continues its
//     producer's sequence, or begins a later epoch at 0, or comes from a
//     producer that the partition does not know; the last with any sequence
//     number, because idle producers are forgotten (KIP-360). A marker alone does
//     not make a transactional producer known.
//   - S3 A producer with an open transaction is never forgotten.
//   - S4 Check changes nothing.
//   - S5 UnstableTxns.LastStableOffset stops at the first offset of a transaction that is open,
//     or whose marker is not below the high watermark.
//   - S6 Verifications.Check lets a batch open a transaction only if no marker that
//     could have ended it was appended since Begin.
//   - S7 UnknownProducers.Check accepts an unknown producer above sequence 0 only at the lowest
//     sequence that it has refused.
//   - S8 CheckBehindRefusal refuses an unknown producer, and a transactional batch whose refused
//     predecessor has a remembered sequence number.
//   - S9 CheckConnection refuses a batch from an older connection than the newest that was noted
//     for its producer and epoch. Snapshots do not store connections.
//   - S10 CheckRepeat finds no duplicate among batches with other records. As an exception to S1 and S2, it accepts
//     other records under the producer's newest sequence numbers, unless a transaction is open or the connection is an
//     older one. Both batches are then remembered. A transactional batch is also refused if the producer has written by
//     another route, or to another leader since this connection was last served.
//
// # Errors
//
// ErrOutOfOrderSequence, ErrSequenceReused, ErrInvalidProducerEpoch, ErrInvalidTxnState,
// ErrUnverified, ErrSendAgain and ErrCoordinatorFenced refuse a batch. Load returns errors that match
// ErrCorruptSnapshot; the owner then deletes the file and takes an older one.
package producerstate
