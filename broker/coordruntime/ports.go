package coordruntime

import (
	"iter"
	"time"

	"strandline/broker/partition"
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

// Partition is the runtime's interface to a hosted replica; *partition.Partition
// implements it. Its methods may be called from several goroutines at once.
type Partition interface {
	TopicPartition() cluster.TopicPartition
	// LogState describes the log. Its leadership may already be stale, so an
	// append checks again.
	LogState() partition.LogState
	// EpochAt returns the leader epoch of the record at an offset, false if the log has none there.
	EpochAt(o cluster.Offset) (cluster.LeaderEpoch, bool)
	// ReadDecided appends to dst whole batches below the high watermark, starting at the
	// offset from. It reads about maxBytes, and at least one batch if there is any.
	ReadDecided(dst []byte, from cluster.Offset, maxBytes int) ([]byte, error)
	// Append appends batches; see partition.Partition. The runtime sets FlushLater, so Append returns no PendingAck. The
	// runtime watches the high watermark instead to learn when the batch is committed.
	Append(req partition.AppendRequest) (partition.AppendResult, *partition.PendingAck, error)
	// BeginVerification returns the guard that the append of a transactional batch must carry.
	BeginVerification(w producerstate.TxnWrite) (producerstate.VerificationGuard, error)
	// FlushAppended runs any sync that FlushLater deferred.
	FlushAppended()
	// AddWaiter and RemoveWaiter: w is woken when the high watermark, the log
	// start offset or the role changes.
	AddWaiter(w *partition.Waiter)
	RemoveWaiter(w *partition.Waiter)
}

// Schema maps record keys to view keys. The view stores the latest record of each view key, sorted by that key. A
// Schema must accept keys written by a newer version or another program, because an error stops the view.
type Schema interface {
	// AppendViewKey appends the view key to dst.
	AppendViewKey(dst, recordKey []byte) ([]byte, error)
	// SetBytes returns the length of the prefix of viewKey that identifies its key set (a group of keys that Reader.Sets
	// can list without reading the entries), or 0 if the key belongs to no set. Changing the result changes the view's
	// stored format.
	SetBytes(viewKey []byte) int
}

// Record is one record to append. A nil Value is a tombstone. The runtime keeps
// the slices; the caller must not change them afterwards.
type Record struct{ Key, Value []byte }

// Entry is the latest record under a view key. It is never a tombstone. Its slices must
// not be changed; in a Scan they are valid until the next entry.
type Entry struct {
	ViewKey    []byte
	Key, Value []byte
	Offset     cluster.Offset // NoOffset until the record's batch is appended to the log
	Timestamp  int64          // the record's timestamp, in Unix milliseconds
}

// PendingRecord is a record of a transaction that has not been committed or aborted yet.
type PendingRecord struct {
	ProducerID cluster.ProducerID
	Entry      // Value nil: a tombstone
}

// Reader reads the view of one partition.
type Reader interface {
	// Get returns the latest record under a key, false if there is none or it was deleted.
	Get(viewKey []byte) (Entry, bool, error)
	// Scan yields the entries whose view key has the prefix, in the order of
	// view keys. An error ends it.
	Scan(prefix []byte) iter.Seq2[Entry, error]
	// ScanFrom is Scan without the entries whose view key sorts before from.
	ScanFrom(prefix, from []byte) iter.Seq2[Entry, error]
	// Sets yields, in order, the non-empty key sets (Schema.SetBytes) under a prefix. Each
	// slice is valid until the next one. An error ends the iteration.
	Sets(prefix []byte) iter.Seq2[[]byte, error]
	// Pending yields the records of open transactions under a view key prefix, ordered by producer id and offset. Called
	// within an event, it then also yields records that have not reached the view yet. An error ends the iteration.
	Pending(prefix []byte) iter.Seq2[PendingRecord, error]
}

// Machine is a coordinator's state machine for one partition that this broker leads. All
// calls come from the goroutine of its shard, one at a time, and none may block.
type Machine interface {
	// Load builds the machine's state from r, which covers the whole log. The machine may keep r and use it on the
	// shard's goroutine until Unload; r always reflects all events so far. If Load fails, the machine is discarded
	// without Unload, and a new one is tried later.
	Load(now time.Time, r Reader) error
	// Deadline returns when Tick must next be called, or zero for never. It is called after every event.
	Deadline() time.Time
	// Tick handles the timers that are due. It runs as an event, like a function passed to Runtime.Do.
	Tick(now time.Time, tx *Tx)
	// Unload ends the machine: leadership is lost, the runtime closes, or the view cannot be
	// read and a new shard must start. Every function given to Tx.AfterCommit has run by then.
	// The machine must now fail its waiting requests with err, which is ErrNotCoordinator or
	// ErrClosed.
	Unload(err error)
}
