package segment

import (
	"fmt"
	"strconv"
	"strings"

	"strandline/internal/cluster"
)

// Suffixes of a segment's files. All of a segment's files are named after its
// base offset; a snapshot is named after the offset at which it was taken.
const (
	LogSuffix       = ".log"
	IndexSuffix     = ".index"
	TimeIndexSuffix = ".timeindex"
	TxnIndexSuffix  = ".txnindex"
	SnapshotSuffix  = ".snapshot"

	// DeletedSuffix is appended to the name of a file that awaits deletion. CleanedSuffix and SwapSuffix mark the files
	// of a rewrite in progress.
	DeletedSuffix = ".deleted"
	CleanedSuffix = ".cleaned"
	SwapSuffix    = ".swap"
)

// LeaderEpochCheckpointName is the name of the file with the leader epochs of a log directory.
const LeaderEpochCheckpointName = "leader-epoch-checkpoint"

const nameDigits = 20

// Name returns a segment file's name: the offset, padded to 20 digits, and the suffix.
func Name(o cluster.Offset, suffix string) string {
	return fmt.Sprintf("%0*d%s", nameDigits, int64(o), suffix)
}

// ParseName splits a segment file's name into offset and suffix. It rejects names that end in .deleted, .cleaned or
// .swap.
func ParseName(name string) (o cluster.Offset, suffix string, ok bool) {
	if len(name) <= nameDigits {
		return 0, "", false
	}
	digits, suffix := name[:nameDigits], name[nameDigits:]
	if strings.TrimLeft(digits, "0123456789") != "" {
		return 0, "", false
	}
	switch suffix {
	case LogSuffix, IndexSuffix, TimeIndexSuffix, TxnIndexSuffix, SnapshotSuffix:
	default:
		return 0, "", false
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	return cluster.Offset(n), suffix, err == nil
}
