//go:build steps

package serve

import (
	"context"
	"encoding/binary"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"strandline/broker/partition"
	"strandline/internal/cluster"
)

// stepHook returns a hook that blocks forever at a named step, so that a crash test can kill the process there.
// STRANDLINE_STEP=name:n selects the n-th occurrence of the step; the hook creates the file STRANDLINE_STEP_FILE on
// reaching it. With name:n:after, occurrences count only once the file $STRANDLINE_STEP_FILE.after exists.
func stepHook() func(step string) {
	name, count, ok := strings.Cut(os.Getenv("STRANDLINE_STEP"), ":")
	if !ok {
		return nil
	}
	count, armed := strings.CutSuffix(count, ":after")
	n, err := strconv.ParseInt(count, 10, 64)
	if err != nil {
		panic("STRANDLINE_STEP: want name:count")
	}
	file := os.Getenv("STRANDLINE_STEP_FILE")
	var seen atomic.Int64
	return func(step string) {
		if step != name {
			return
		}
		if armed {
			if _, err := os.Stat(file + ".after"); err != nil {
				return
			}
		}
		if seen.Add(1) != n {
			return
		}
		if err := os.WriteFile(file, []byte(step), 0o600); err != nil {
			panic(err)
		}
		select {}
	}
}

// withPlantedBug injects a deliberate bug into the remote log, to check that tests detect it.
// STRANDLINE_PLANT=seam-shift starts each read one offset too late; seam-drop omits a batch between two consecutive
// reads.
func withPlantedBug(r partition.RemoteLog) partition.RemoteLog {
	if r == nil {
		return nil
	}
	switch os.Getenv("STRANDLINE_PLANT") {
	case "seam-shift":
		return offsetShiftingLog{r}
	case "seam-drop":
		return batchDroppingLog{r, &sync.Mutex{}, map[cluster.TopicPartition]cluster.Offset{}}
	}
	return r
}

type offsetShiftingLog struct{ partition.RemoteLog }

func (s offsetShiftingLog) Read(
	ctx context.Context, tp cluster.TopicPartition, read partition.RemoteRead,
) (partition.RemoteSlice, error) {
	if end, ok := s.RemoteEndOffset(tp); ok && read.Offset+1 < end {
		read.Offset++
	}
	return s.RemoteLog.Read(ctx, tp, read)
}

// batchDroppingLog is a test bug: once per partition, it omits the first batch of a read
// that continues the previous read.
type batchDroppingLog struct {
	partition.RemoteLog
	mu   *sync.Mutex
	next map[cluster.TopicPartition]cluster.Offset // where the next read should start; NoOffset once a batch was dropped
}

func (d batchDroppingLog) Read(
	ctx context.Context, tp cluster.TopicPartition, read partition.RemoteRead,
) (partition.RemoteSlice, error) {
	slice, err := d.RemoteLog.Read(ctx, tp, read)
	if err != nil || len(slice.Regions) == 0 {
		return slice, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	next, seen := d.next[tp]
	if next == cluster.NoOffset {
		return slice, nil
	}
	d.next[tp] = slice.NextOffset
	first := firstBatchBytes(slice)
	if !seen || next != read.Offset || first == 0 || first >= int64(slice.Bytes) {
		return slice, nil
	}
	d.next[tp] = cluster.NoOffset
	slice.Bytes -= int(first)
	for first > 0 {
		r := &slice.Regions[0]
		cut := min(first, r.Bytes)
		r.Position += cut
		r.Bytes -= cut
		first -= cut
		if r.Bytes == 0 {
			r.Release()
			slice.Regions = slice.Regions[1:]
		}
	}
	return slice, nil
}

func firstBatchBytes(slice partition.RemoteSlice) int64 {
	var head [12]byte
	if n, _ := slice.Regions[0].ReadAt(head[:], 0); n < len(head) {
		return 0
	}
	return 12 + int64(binary.BigEndian.Uint32(head[8:]))
}
