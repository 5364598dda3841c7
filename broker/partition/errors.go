package partition

import (
	"errors"
	"fmt"
	"strings"

	"strandline/broker/storage/producerstate"
)

// Outcomes that broker/api maps to Kafka codes.
var (
	// ErrNotLeader: this replica does not lead the partition.
	ErrNotLeader = errors.New("not the leader of the partition")
	// ErrFencedLeaderEpoch: the request names an older leader epoch.
	ErrFencedLeaderEpoch = errors.New("fenced leader epoch")
	// ErrUnknownLeaderEpoch: the request names a leader epoch not seen yet.
	ErrUnknownLeaderEpoch = errors.New("unknown leader epoch")
	// ErrOffsetOutOfRange: below LogStartOffset or past the end.
	ErrOffsetOutOfRange = errors.New("offset out of range")
	// ErrPastEnd is ErrOffsetOutOfRange for an offset past this log's end, which a later leader may have.
	ErrPastEnd = fmt.Errorf("%w", ErrOffsetOutOfRange)
	// ErrMovedToTier: a follower asked for an offset that only the remote tier has.
	ErrMovedToTier = errors.New("offset moved to the remote tier")
	// ErrOffsetNotAvailable: the high watermark has not reached this leader's
	// first offset yet.
	ErrOffsetNotAvailable = errors.New("offset not available yet")
	// ErrUnsupportedTimestamp: an undefined special timestamp.
	ErrUnsupportedTimestamp = errors.New("unsupported special timestamp")
	// ErrCorruptBatch: length, CRC or framing of a produced batch is wrong.
	ErrCorruptBatch = errors.New("corrupt record batch")
	// ErrBadCompression: the records of a produced batch do not decompress, or
	// decompress with wrong offset deltas.
	ErrBadCompression = errors.New("invalid compressed batch")
	// ErrUnsupportedMagic: a message format that this log does not take.
	ErrUnsupportedMagic = errors.New("unsupported record batch format")
	// ErrUnsupportedCompression: an unknown codec.
	ErrUnsupportedCompression = errors.New("unsupported compression")
	// ErrMessageTooLarge: a batch is larger than max.message.bytes.
	ErrMessageTooLarge = errors.New("record batch larger than max.message.bytes")
	// ErrRecordListTooLarge: an append is larger than a segment.
	ErrRecordListTooLarge = errors.New("record batches larger than a segment")
	// ErrInvalidTimestamp: a timestamp is outside the topic's bounds.
	ErrInvalidTimestamp = errors.New("record timestamp out of bounds")
	// ErrInvalidRecord: a record or batch breaks a rule of the topic.
	ErrInvalidRecord = errors.New("invalid record")
	// ErrOutOfOrderSequence: a gap in an idempotent producer's sequence.
	ErrOutOfOrderSequence = errors.New("out of order sequence number")
	// ErrInvalidProducerEpoch: the producer was fenced by a newer one.
	ErrInvalidProducerEpoch = errors.New("fenced producer epoch")
	// ErrInvalidTxnState: a batch outside the transaction that its producer
	// has open.
	ErrInvalidTxnState = errors.New("invalid transaction state")
	// ErrUnverified: a batch would open a transaction that its coordinator has not confirmed. Nothing was appended, and
	// the caller may repeat the verification.
	ErrUnverified = errors.New("unverified transaction")
	// ErrTxnChanged: the transaction given to EndHangingTxn has ended, or has more records. Nothing was appended.
	ErrTxnChanged = errors.New("the transaction has changed")
	// ErrSendAgain: a batch may have arrived out of order, or its comparison with a stored one timed out. Nothing was appended.
	ErrSendAgain = producerstate.ErrSendAgain
	// ErrAbandonedConnection is ErrSendAgain for a batch whose producer has since used a newer connection.
	ErrAbandonedConnection = producerstate.ErrAbandonedConnection
	// ErrSequenceReused: a transactional batch has the sequence of an ended transaction, or of other records.
	ErrSequenceReused = producerstate.ErrSequenceReused
	// ErrCoordinatorFenced: a marker of a former transaction coordinator.
	ErrCoordinatorFenced = errors.New("fenced transaction coordinator")
	// ErrNotEnoughReplicas: the in-sync set is below min.insync.replicas, and
	// nothing was appended.
	ErrNotEnoughReplicas = errors.New("not enough in-sync replicas")
	// ErrNotEnoughReplicasAfterAppend: the ISR fell below min.insync.replicas after the append.
	ErrNotEnoughReplicasAfterAppend = errors.New("not enough in-sync replicas after the append")
	// ErrPolicyViolation: DeleteRecords was called on a topic whose cleanup.policy does not include delete.
	ErrPolicyViolation = errors.New("the topic's cleanup.policy does not delete")
	// ErrMirrorTopic: only a MirrorWriter may change the log of a mirror topic.
	ErrMirrorTopic = errors.New("a mirror topic is read-only until `strandline mirror promote`")
	// ErrAttachedTopic: the topic shows another cluster's objects, and nothing may change it.
	ErrAttachedTopic = errors.New(
		"an attached topic is read-only; `strandline tier attach --writable` on a new cluster takes writes")
	// ErrMirrorOverlap: a source's batch begins inside the log and ends after it, so the two logs differ.
	ErrMirrorOverlap = errors.New("the source's batch overlaps the end of the log")
	// ErrMirrorBacklog: a MirrorWriter's last two appends are not committed yet.
	ErrMirrorBacklog = errors.New("earlier appends are not committed yet")
	// ErrDiskFull: the log directory has no room; see DiskShortage.
	ErrDiskFull = errors.New("the disk is full")
	// ErrWritesBlocked: Config.Withheld forbids appends and deletions for now.
	ErrWritesBlocked = errors.New("the partition takes no writes")
	// ErrStorage: the log failed or is corrupt; the replica is offline.
	ErrStorage = errors.New("log storage failed")
	// ErrRemoteTimeout: a remote read outlived its context. The download continues into the
	// cache.
	ErrRemoteTimeout = errors.New("remote read still under way")
	// ErrRemote: the remote tier failed; retriable.
	ErrRemote = errors.New("remote tier failed")
	// ErrClosed: the replica is closed or being deleted.
	ErrClosed = errors.New("partition closed")
)

// RecordError names one refused record: its index in its batch and why.
type RecordError struct {
	BatchIndex int32
	Message    string
}

// InvalidRecordError lists the individual records that caused an append to be rejected. It wraps Reason, which is
// ErrInvalidRecord or ErrInvalidTimestamp.
type InvalidRecordError struct {
	Records []RecordError
	Reason  error
}

func (e *InvalidRecordError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d records refused", len(e.Records))
	if len(e.Records) > 0 {
		fmt.Fprintf(&b, ", first at index %d: %s", e.Records[0].BatchIndex, e.Records[0].Message)
	}
	return b.String()
}

func (e *InvalidRecordError) Unwrap() error { return e.Reason }
