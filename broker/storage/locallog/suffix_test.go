package locallog

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

func keepSuffix(l *Log, from cluster.Offset) error {
	rw, err := l.CopySuffix(from)
	if err == nil {
		err = rw.Prepare(0)
	}
	if err == nil {
		err = rw.Publish()
	}
	if err == nil {
		err = rw.Finish()
	}
	return err
}

// spanningTxns fills and seals one segment. Two transactions begin before the returned
// offset. The first is aborted after it, and the second stays open.
func spanningTxns(t *testing.T, l *Log) cluster.Offset {
	abort := beginTxn(t, l, 1)
	beginTxn(t, l, 2)
	middle := appendBatch(t, l, 3).NextOffset()
	appendBatch(t, l, 3)
	abort()
	_, err := l.Roll()
	require.NoError(t, err)
	appendBatch(t, l, 1)
	require.NoError(t, l.Flush(t.Context()))
	return middle
}

func TestSuffixSurvivesAPowerLossAtEveryCall(t *testing.T) {
	starts := map[cluster.Offset]int{}
	for i, failed := 0, true; failed; i++ {
		crash := disktest.NewCrash(uint64(i))
		fs := disktest.NewFault(crash, nil)
		cfg := config(fs)
		l := openLog(t, cfg)
		from := spanningTxns(t, l)
		all, kept := readAll(t, l, 0, 900), readAll(t, l, from, 900)
		calls := 0
		fs.SetInjector(func(op disktest.Op) error {
			if op.Kind.Mutates() {
				if calls++; calls > i {
					return fmt.Errorf("%s: %w", op.Name, syscall.EIO)
				}
			}
			return nil
		})
		if failed = keepSuffix(l, from) != nil; !failed {
			require.Equal(t, from, l.LocalStartOffset())
			requireBatches(t, kept, readAll(t, l, from, 900))
		}
		for seed := range uint64(8) {
			cfg.FS, cfg.RecoveryPoint = crash.Clone(rand.New(rand.NewPCG(seed, uint64(i)))),
				cluster.Offset(seed%2)*l.EndOffset()
			again := openLog(t, cfg)
			start, want := again.LocalStartOffset(), kept
			starts[start]++
			if start == 0 && failed {
				want = all
			}
			requireBatches(t, want, readAll(t, again, start, 900))
			aborted, err := again.CheckedAbortedTxns(from, again.EndOffset())
			require.NoError(t, err)
			require.Len(t, aborted, 1, "call %d", i)
			require.True(t, hasOpenTxn(again, 2), "call %d", i)
			require.False(t, again.Compacted())
		}
	}
	require.Len(t, starts, 2)
}

func TestSuffixIsOvertakenByATrim(t *testing.T) {
	l := openLog(t, config(disktest.NewCrash(1)))
	rw, err := l.CopySuffix(spanningTxns(t, l))
	require.NoError(t, err)
	_, _, err = l.DeleteSealedBelow(l.EndOffset())
	require.NoError(t, err)
	require.ErrorIs(t, rw.Prepare(0), ErrSourceChanged)
	require.NoError(t, rw.Abort())
}

func TestViewThatEndsInsideItsSegment(t *testing.T) {
	l := openLog(t, config(disktest.NewCrash(1)))
	middle := spanningTxns(t, l)
	view, err := l.Sealed(0)
	require.NoError(t, err)
	defer view.Release()
	require.NoError(t, view.EndAt(middle))
	require.NoError(t, l.TruncateTo(middle))
	require.Equal(t, l.Bytes(), view.Bytes)
	require.Equal(t, l.Producers().Snapshot(), view.ProducerSnapshot)
}
