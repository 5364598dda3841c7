package mirror

import (
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// SourceCleaner describes how a source compacts a topic. The zero value promises nothing.
type SourceCleaner struct {
	// KeepsMarkers says that a broker keeps a transaction's marker for delete.retention.ms after it has removed the
	// transaction's last batch. Kafka does from 3.1 on (KIP-534), and so does Strandline in a local log.
	KeepsMarkers bool
	// Tiered says that the topic is compacted in an object store. Strandline can remove the batches and the marker
	// together there, once the marker is older than delete.retention.ms.
	Tiered bool
}

// MarkerQuestion holds what is known about a transaction that is open here, and whose batches the source may have
// removed.
type MarkerQuestion struct {
	LastBatch cluster.Offset // the transaction's last offset here
	AskedAt   time.Time      // when that batch was requested; zero if unknown, as after a restart
	LogEnd    cluster.Offset
	// Served names the source's leader that has served the newest batches of the log. It is nil if that is unknown.
	Served *request.SourceLeader
	// Broker and Epoch name the source's present leader.
	Broker, Epoch int32
	Cleaner       SourceCleaner
	// DeleteRetention is the lower of the two clusters' values.
	DeleteRetention time.Duration
	// SyncedAt is when the copy began, or a later moment whose source end is copied.
	SyncedAt time.Time
}

// MarkerIsKept reports whether the source must still have the transaction's marker, if it has written one.
//
// Each replica compacts by itself, so only the leader that served a batch is known to have had it then. A transaction
// that was open at SyncedAt could not be compacted before that moment, and the batches of any other were served after
// it.
func (q MarkerQuestion) MarkerIsKept(now time.Time) bool {
	s := q.Served
	if s == nil || !q.Cleaner.KeepsMarkers || q.Epoch < 0 {
		return false
	}
	if s.Broker != q.Broker || s.Epoch != q.Epoch || q.LastBatch < s.From {
		return false
	}
	tiered := q.Cleaner.Tiered || s.Tiered
	if tiered && q.LogEnd < s.End {
		return false // the marker may be of any age
	}
	age := min(now.Sub(time.UnixMilli(s.SinceMs)), now.Sub(q.SyncedAt))
	if !tiered { // the tier counts from when the marker was written, which may be before the request
		age = min(age, now.Sub(q.AskedAt))
	}
	return age < q.DeleteRetention-q.DeleteRetention/10 // the margin is for clocks that are adjusted
}
