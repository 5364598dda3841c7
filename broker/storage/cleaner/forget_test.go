package cleaner

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/disk/disktest"
)

// manyTombstones is more than the key index holds in memory for one rewrite.
const manyTombstones = 1<<16 + 100

// TestDeletedKeyStaysDeletedAfterAnAbortedRewrite aborts a rewrite that drops many
// tombstones. One of their keys is then written and deleted again.
func TestDeletedKeyStaysDeletedAfterAnAbortedRewrite(t *testing.T) {
	for name, c := range map[string]struct {
		cause   error
		restart bool
	}{"overtaken": {locallog.ErrSourceChanged, false}, "stopped": {errors.New("stop"), true}} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, disktest.NewCrash(1))
			defer func() { b.close(false) }()
			l := limits()
			l.SegmentBytes, l.DirtyRatio = 1, 0 // nothing is joined, and every pass is due
			b.cfg.Settings.SegmentBytes = 64 << 20
			b.log.SetSettings(b.cfg.Settings)
			keys := func() int64 {
				index, err := b.index.Open(testTP)
				require.NoError(t, err)
				return index.Keys()
			}
			write := func(pairs ...string) {
				b.keyed(recordbatch.Options{}, pairs...)
				b.seal()
				b.compact(l)
			}
			var tombstones []string
			for i := range manyTombstones {
				tombstones = append(tombstones, fmt.Sprint(i), "-")
			}
			write(tombstones...)

			b.now = b.now.Add(l.DeleteRetention)
			b.onCommit = func() error { return c.cause }
			_, compactErr := b.c.Compact(context.Background(), b, l)
			if c.restart {
				require.ErrorIs(t, compactErr, c.cause)
				b.close(false)
				require.NoError(t, b.open())
			}
			b.onCommit = nil
			afterAbort := keys()

			write("7", "again")
			afterRetry := keys()
			write("7", "-")
			b.now = b.now.Add(l.DeleteRetention)
			write("other", "value")
			require.Equal(t, map[string]string{"other": "value"}, fold(recordsOf(t, b.batches(0))))
			require.Equal(t, []int64{manyTombstones, 1, 1}, []int64{afterAbort, afterRetry, keys()})
		})
	}
}
