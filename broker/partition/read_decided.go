package partition

import (
	"errors"
	"fmt"
	"io"

	"strandline/internal/cluster"
)

// LogState is a snapshot of the log's offsets and leadership, for readers that tail the log.
type LogState struct {
	LeaderEpoch cluster.LeaderEpoch
	Leading     bool // this replica leads under LeaderEpoch
	// LogStartOffset <= HighWatermark <= LogEndOffset always holds, although the three may
	// have been read at different moments.
	LogStartOffset cluster.Offset
	HighWatermark  cluster.Offset
	LogEndOffset   cluster.Offset
	// CompactedTombstonesBelow is one past the highest offset of a tombstone or
	// transaction marker that compaction may have removed, or 0. A reader below
	// this offset may have missed a deletion.
	CompactedTombstonesBelow cluster.Offset
	// Cuts counts the truncations and restarts of the log since it was opened.
	Cuts int64
	// MaxMessageBytes is the topic's max.message.bytes.
	MaxMessageBytes int
	Offline         error // why the replica is offline, or nil
}

// LogState describes the log for a reader that follows it.
func (rd *reader) LogState() LogState {
	r, b := rd.role.Load(), rd.bounds()
	return LogState{
		LeaderEpoch:              r.LeaderEpoch,
		Leading:                  r.leading && rd.checkOnline() == nil,
		LogStartOffset:           b.start,
		HighWatermark:            b.highWatermark,
		LogEndOffset:             b.end,
		CompactedTombstonesBelow: rd.log.raw().CompactedTombstonesBelow(),
		Cuts:                     rd.log.changes.Load(),
		MaxMessageBytes:          int(rd.settings.Load().MaxMessageBytes),
		Offline:                  rd.checkOnline(),
	}
}

// ReadDecided appends whole local batches below the high watermark to dst, in any role. It
// starts with the batch that holds or follows from. It reads at most maxBytes, but at
// least one batch if there is any. It fails with ErrOffsetOutOfRange outside the log.
func (rd *reader) ReadDecided(dst []byte, from cluster.Offset, maxBytes int) ([]byte, error) {
	if err := rd.checkOnline(); err != nil {
		return dst, err
	}
	b := rd.bounds()
	if from < b.start || from > b.end {
		return dst, rd.offsetOutOfRangeError(from, b)
	}
	if from >= b.highWatermark {
		return dst, nil
	}
	if local := rd.log.LocalStartOffset(); from < local && from >= rd.remoteEnd() {
		from = local // the first segments are lost
	}
	slice, err := rd.log.Read(from, b.highWatermark, maxBytes, true)
	if err != nil {
		return dst, rd.handleLogError(err)
	}
	defer slice.Release()
	kept := len(dst)
	if dst, err = appendRegions(dst, slice.Regions); errors.Is(err, io.ErrUnexpectedEOF) {
		return dst, rd.wrap(ErrStorage, fmt.Errorf("decided records at %d: %w", from, err))
	}
	if err != nil {
		return dst, rd.handleLogError(err)
	}
	return dst, rd.verifyBatches(dst[kept:], from)
}
