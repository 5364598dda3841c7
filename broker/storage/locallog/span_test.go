package locallog

import (
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
)

func TestASpanIgnoresSegmentBoundaries(t *testing.T) {
	_, l, batches := segmented(t, disktest.NewCrash(1))
	batches = append(batches, appendBatch(t, l, 2), appendBatch(t, l, 3))
	l.SetStartOffset(batches[1].NextOffset())
	rng := rand.New(rand.NewPCG(1, 1))
	for first := range batches {
		last := first + rng.IntN(len(batches)-first)
		span, err := l.OpenSpan(batches[first].BaseOffset(), batches[last].NextOffset())
		require.NoError(t, err)
		got, err := io.ReadAll(iotest.HalfReader(io.NewSectionReader(span, 0, span.Bytes+1)))
		require.NoError(t, err)
		require.Equal(t, []byte(slices.Concat(batches[first:last+1]...)), got)
		require.False(t, span.InTransaction)
		span.Release()
	}
	require.NoError(t, l.Close(true))
}

func TestASpanKnowsOfAnAbortAfterItsEnd(t *testing.T) {
	l := openLog(t, config(disktest.NewCrash(1)))
	abort := beginTxn(t, l, 77)
	end := l.EndOffset()
	abort()
	span, err := l.OpenSpan(0, end)
	require.NoError(t, err)
	require.True(t, span.InTransaction)
	require.Len(t, span.Aborted, 1)
	span.Release()
	require.NoError(t, l.Close(true))
}
